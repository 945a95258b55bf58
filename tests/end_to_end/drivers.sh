#!/usr/bin/env bash
# DRIVER SIGNAL [OPTION...]: starts three members of etcd for the driver `ssh` or `podman`, in a private network. Needs root.
# First a run gets the signal while it has killed, paused and cut off a member, and all must heal. Then
# `$RASHOMON test` runs with the options.
# shellcheck disable=SC2317 # functions are called by name
set -euo pipefail
source tools/benches/cluster.sh
enter_sandbox "$@"
driver=$1 signal=$2
shift 2
folder=$PWD/$work

# NAME OPTION...: from now on the program gets these options first.
wrap() {
    mkdir -p "$folder/bin"
    printf '#!/bin/sh\nexec %s %s "$@"\n' "$(command -v "$1")" "${*:2}" >"$folder/bin/$1"
    chmod +x "$folder/bin/$1"
    PATH=$folder/bin:$PATH
    hash -r
}

etcd_options() {
    echo "--name n$1 --initial-cluster n1=http://10.78.0.1:2380,n2=http://10.78.0.2:2380,n3=http://10.78.0.3:2380" \
        "--initial-advertise-peer-urls http://10.78.0.$1:2380 --listen-peer-urls http://0.0.0.0:2380" \
        "--advertise-client-urls http://10.78.0.$1:2379 --listen-client-urls http://0.0.0.0:2379" \
        "--heartbeat-interval 50 --election-timeout 500"
}

# Dropbear, because the package of OpenSSH would start a server on the machine.
start_ssh() {
    # The mount covers the folder. Linux removes a mount on /etc/passwd from all namespaces when that file is replaced,
    # as `useradd` of another test does. Then root would have its real home folder again, without our keys.
    mkdir /run/etc
    echo "root:x:0:0::$folder:/bin/sh" >/run/etc/passwd
    mount -t overlay -o lowerdir=/run/etc:/etc overlay /etc
    mkdir -m 700 "$folder/.ssh"
    ssh-keygen -q -t ed25519 -N '' -f "$folder/.ssh/id_ed25519"
    cp "$folder/.ssh/id_ed25519.pub" "$folder/.ssh/authorized_keys"
    dropbearkey -t ed25519 -f "$folder/host-key" >/dev/null 2>&1
    wrap ssh -F none -oStrictHostKeyChecking=no
    for n in 1 2 3; do
        ip netns exec "n$n" dropbear -s -r "$folder/host-key"
        echo "exec $(command -v etcd) $(etcd_options "$n") --data-dir $folder/data$n 2>>$folder/log$n" >"$folder/n$n"
        ip netns exec "n$n" setsid -f sh "$folder/n$n" >/dev/null
    done
    options=(--ssh "10.78.0.1,10.78.0.2,10.78.0.3" --ssh-start "sh ~/\$(ip netns identify)")
}

# The image only contains etcd, which is PID 1, has no capabilities, and is restarted if it dies.
start_podman() {
    for private in /sys/fs/cgroup /var/lib /dev/shm; do mount -t tmpfs tmpfs "$private"; done
    wrap podman --storage-driver vfs --runtime crun --cgroup-manager cgroupfs --events-backend none
    tar -C "$(dirname "$(command -v etcd)")" -ch etcd | podman import -q - localhost/etcd >/dev/null
    for n in 1 2 3; do
        # shellcheck disable=SC2046 # one word per option
        podman run -d --name "etcd$n" --restart always --cap-drop all --cgroups disabled --network "ns:/run/netns/n$n" \
            --ulimit host --log-driver k8s-file --log-opt "path=$folder/log$n" --volume /data \
            localhost/etcd /etcd $(etcd_options "$n") --data-dir /data/etcd >/dev/null
    done
    # A pause must also reach this process, which does not descend from PID 1.
    podman exec -d etcd2 /etcd gateway start --listen-addr 127.0.0.1:2390 >/dev/null
    paused=2
    options=(--podman "etcd1,etcd2,etcd3")
}

rules() { for n in 1 2 3; do ip netns exec "n$n" iptables -S INPUT; done; }
listens() { ip netns exec "n$1" ss -Hltn 'sport = :2379' | grep -q .; }
has_old_rules() { [ "$(rules)" = "$rules_before" ]; }
is_one_paused() { pgrep -x -r T etcd >/dev/null; }
is_broken() { ! listens 1 && [ "$(pgrep -c -x -r T etcd)" = "${paused:-1}" ] && [ "$(rules)" != "$rules_before" ]; }
is_healthy() { listens 1 && listens 2 && listens 3 && ! is_one_paused && has_old_rules; }

await() {
    local end=$((SECONDS + 60))
    until "$1"; do
        [ $SECONDS -lt $end ] || {
            echo "not $1 after 60 s: $(rules && ps -eo stat,comm && tail -n 3 "$folder"/log*)" >&2
            exit 255
        }
        sleep 0.1
    done
}

# AT_S,DURATION_S,FAULT,TARGET...: prints a schedule.
schedule() {
    for fault; do
        IFS=, read -r at duration name target <<<"$fault"
        printf '[[fault]]\nat = "%ss"\nduration = "%ss"\nname = "%s"\ntarget = "%s"\n' "$at" "$duration" "$name" "$target"
    done
}

make_hosts 3
"start_$driver"
# Rules of others, one of them like ours.
ip netns exec n3 iptables -A INPUT -s 10.78.0.99 -j DROP
ip netns exec n3 iptables -A INPUT -s 10.78.0.1 -m comment --comment rashomon-other -j ACCEPT
rules_before=$(rules)
await is_healthy
run=("$RASHOMON" test etcd --hosts "10.78.0.1:2379,10.78.0.2:2379,10.78.0.3:2379" "${options[@]}" --rate 50)

schedule 0,600,partition,n3 0,600,kill,n1 0,600,pause,n2 >"$folder/long.toml"
"${run[@]}" --schedule "$folder/long.toml" --time-limit 700s --out "$folder/out" >"$folder/log" 2>&1 &
await is_broken
# The network of this container outlives its processes, and must not keep the rules.
[ "$driver" != podman ] || podman kill etcd3 >/dev/null
kill "-$signal" $!
await has_old_rules
[ "$driver" != podman ] || podman start etcd3 >/dev/null
await is_healthy
kill -KILL $! 2>/dev/null || true

schedule 1,3,partition,n3 6,1,pause,n2 9,1,kill,n1 >"$folder/short.toml"
# On a busy machine, a fault may begin during an election. Then no client notices it, and the verdict is unknown.
for attempt in 1 2 3; do
    status=0
    "${run[@]}" --schedule "$folder/short.toml" --time-limit 11s "$@" || status=$?
    await is_healthy
    [ $status = 2 ] || break
done
starts=$(grep -c '"msg":"starting an etcd server"' "$folder/log1")
echo "starts of n1 without a kill: $((starts - 1 - attempt))"
exit "$status"
