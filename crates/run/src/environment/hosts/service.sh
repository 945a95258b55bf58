# shellcheck shell=sh disable=SC2154,SC2034,SC2046 # a part of agent.sh
# The server is the unit $service of systemd.
server="the service $service"

processes() {
    cgroup=$(systemctl show --property ControlGroup "$service" | cut -d = -f 2- | sed 's/[\\.]/\\&/g')
    [ -z "$cgroup" ] || with_descendants $(in_cgroup ":$cgroup\(/\|$\)")
}

check_kill() { is_root || fail "a kill of $server needs root, or sudo without a password"; }

# `stop` cancels the restart that `Restart=` asks for.
kill_server() {
    systemctl kill --signal KILL "$service"
    paused=''
    timeout 20 systemctl stop "$service"
}

# Without `reset-failed`, systemd limits the number of starts. A server may only report that it is ready when its peers run.
start_server() {
    systemctl reset-failed "$service" 2>/dev/null
    systemctl start --no-block "$service"
}
