# shellcheck shell=sh disable=SC2154,SC2034,SC2046,SC2086 # a part of agent.sh
# The server is all containers of the pod $name with the ID $uid.
server="the pod $name"

# PATTERN: the processes of the pod, except those with these names. Some names of cgroups have `_` for `-`.
pod_processes() {
    for pid in $(in_cgroup "pod$(echo "$uid" | tr - .)"); do
        grep -qsvxE "$1" "/proc/$pid/comm" && echo "$pid"
    done
}

# `pause` holds the network of the pod, and `conmon` belongs to the runtime.
network_process() { pod_processes conmon | sort -n | head -n 1; }
processes() { with_descendants $(pod_processes 'conmon|pause'); }
is_replaced() { [ -z "$(network_process)" ]; }
# The kubelet waits up to 5 minutes before it restarts a container that has failed often.
start_s() { echo 330; }

# The kubelet would restart a dead container at once. So its processes stop now, and die when the fault ends.
kill_server() { stop_processes; }
are_gone() { ! processes | grep -qxF "$paused"; }

start_server() {
    [ -n "$paused" ] || return 0
    kill -s KILL $paused 2>/dev/null
    wait_until 10 are_gone
    paused=''
}
