# shellcheck shell=sh disable=SC2154,SC2034,SC2046 # a part of agent.sh
# The server is the container $name of $engine. Signals come from outside, so its PID 1 can't ignore them.
server="the container $name"

inspect() { timeout 20 "$engine" container inspect --format "{{$1}}" "$name"; }
network_process() { pid=$(inspect .State.Pid) && echo "${pid#0}"; }

# Those of `exec` don't descend from the first process, but share its mounts. A virtual machine has the mounts of its runtime.
processes() {
    first=$(network_process) && [ -n "$first" ] || return
    runtime=/proc/$(awk '/^PPid:/ { print $2 }' "/proc/$first/status" 2>/dev/null)/ns/mnt
    with_descendants "$first" $(
        [ -e "$runtime" ] && ! is_same "$runtime" "/proc/$first/ns/mnt" || exit
        for other in /proc/[0-9]*; do ! is_same "$other/ns/mnt" "/proc/$first/ns/mnt" || echo "${other#/proc/}"; done
    )
}

check_kill() {
    [ "$(inspect .HostConfig.AutoRemove)" = false ] || fail "a kill would remove $server: create it without --rm"
}

# No restart policy applies after a kill by the engine.
kill_server() {
    timeout 20 "$engine" kill "$name" >/dev/null && paused='' && wait_until 5 is_dead
}

start_server() { timeout 60 "$engine" start "$name" >/dev/null; }
