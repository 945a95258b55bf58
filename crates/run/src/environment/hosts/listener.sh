# shellcheck shell=sh disable=SC2154,SC2034,SC2046,SC2086 # a part of agent.sh
# The server is the processes that listen on $port, with their descendants. The command $start starts it.
server="the server on port $port"

processes() { require ss && with_descendants $(ss -ltnp "sport = :$port" | grep -o 'pid=[0-9]*' | cut -d = -f 2); }

check_kill() { require setsid; }

kill_server() {
    stop_processes || return
    kill -s KILL $paused 2>/dev/null
    paused=''
    wait_until 10 is_dead || fail "$server still runs: if systemd restarts it, use --service"
}

# As the user who has logged in, so that the files of the server keep their owner.
start_server() {
    is_running || setsid -f ${SUDO_USER:+sudo -n -u "$SUDO_USER"} sh -c "$start" >/dev/null 2>&1
}
