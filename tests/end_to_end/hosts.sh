#!/usr/bin/env bash
# Runs `$RASHOMON test` with the arguments given against three members of etcd, each on a host of a private network, and with
# a command that partitions them as a user would: by iptables.
set -euo pipefail
source tools/benches/cluster.sh
enter_sandbox "$@"

# Says how many packets the rules dropped that it takes away.
export DROP='
    packets=$(iptables -nvxL INPUT | awk "/DROP/ { sum += \$1 } END { print sum + 0 }")
    iptables -F INPUT
    for host in $RASHOMON_DROP; do iptables -A INPUT -s "$host" -j DROP; done
    echo "had dropped $packets packets, drops those of [$RASHOMON_DROP]"'

make_hosts 3
# With the defaults, an election can take as long as a partition, and a member that returns causes another one.
export ETCD_PRE_VOTE=true ETCD_HEARTBEAT_INTERVAL=50 ETCD_ELECTION_TIMEOUT=500
start_etcd
for n in 1 2 3; do
    timeout 20 bash -c "until : </dev/tcp/10.78.0.$n/2379; do sleep 0.05; done" 2>/dev/null || {
        echo "n$n does not listen: $(tail "$work/etcd$n.log")" >&2
        exit 255
    }
done
"$RASHOMON" test etcd --hosts 10.78.0.1:2379,10.78.0.2:2379,10.78.0.3:2379 --nemesis partition \
    --partition-command 'ip netns exec "$RASHOMON_NODE" sh -ec "$DROP"' "$@"
