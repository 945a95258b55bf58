# shellcheck shell=sh disable=SC2154,SC2046,SC2086 # Rashomon sets variables; lists are split on purpose
# The agent injects faults on the machine of one node. It reads one request per line, and ends each response with a line
# that starts with `rashomon-ok` or `rashomon-failed`. It ends its faults when its input ends or is silent for $lease_s.
#
# A second script defines `processes`, `kill_server` and `start_server`, and may replace the next four functions.

network_process() { echo $$; }
check_kill() { :; }
is_replaced() { false; }
start_s() { echo 60; }

PATH=$PATH:/usr/sbin:/sbin
paused='' killed='' rules='' wanted=''
# The network namespace that has the rules.
held=/proc/$$/fd/8

fail() {
    echo "$*" >&2
    return 1
}

require() {
    for program; do command -v "$program" >/dev/null || fail "$program is not installed" || return; done
}

# SECONDS COMMAND...
wait_until() {
    end=$(($(date +%s) + $1))
    shift
    until "$@"; do
        [ "$(date +%s)" -le "$end" ] || return
        sleep 0.05
    done
}

# Parents come first, so that none of them sees a child stop.
with_descendants() {
    grep -s '^PPid:' /proc/[0-9]*/status | awk -F '[/:\t]+' -v roots="$*" '
        { children[$6] = children[$6] " " $3; parent[$3] = $6 }
        function list(pid,  more, count, i) {
            print pid
            count = split(children[pid], more, " ")
            for (i = 1; i <= count; i++) list(more[i])
        }
        END {
            for (i = split(roots, given, " "); i > 0; i--) is_root[given[i]] = 1
            for (pid in is_root) if (pid in parent && !(parent[pid] in is_root)) list(pid)
        }'
}

in_cgroup() { grep -ls "$1" /proc/[0-9]*/cgroup | cut -d / -f 3; }
# shellcheck disable=SC3013 # dash and BusyBox have it
is_same() { [ "$1" -ef "$2" ]; }
is_root() { [ "$(id -u)" = 0 ]; }
is_running() { [ -n "$(processes)" ]; }
is_dead() { ! is_running; }
is_stopped() { ! grep -qs '^State:.[RS]' $(printf '/proc/%s/task/*/status ' $paused); }

# Sets $found.
find_server() {
    found=$(processes)
    [ -n "$found" ] || is_root || echo "this user is not root, and can't use sudo without a password" >&2
    [ -n "$found" ] || fail "found no process of $server" || return
    ! echo "$found" | grep -qx $$ || fail "$server includes the connection of Rashomon"
}

# Another round finds the children that were started in the meantime.
stop_processes() {
    for _ in 1 2 3; do
        find_server || return
        all=$(printf '%s\n' $paused $found | awk '!listed[$0]++')
        [ "$all" != "$paused" ] || break
        paused=$all
        kill -s STOP $found 2>/dev/null
    done
    wait_until 5 is_stopped || fail "the processes of $server did not stop"
}

# ADDRESS OPTION: adds (-I), finds (-C) or deletes (-D) a rule. The comment makes it differ from all rules of others.
rule() {
    case $1 in *:*) tool=ip6tables ;; *) tool=iptables ;; esac
    enter="nsenter -n$held"
    ! is_same "$held" /proc/$$/ns/net || enter=''
    $enter $tool -w 10 "$2" INPUT -s "$1" -m comment --comment "$id" -j DROP
}

# ADDRESS...: new rules come before old ones go, so that no packet passes in between.
replace_rules() {
    old=$rules
    for address; do
        rule "$address" -I || return
        rules="$rules $address"
    done
    for address in $old; do
        rule "$address" -D 2>/dev/null || ! rule "$address" -C 2>/dev/null || fail "can't delete the rule for $address" || return
    done
    rules=$*
}

# A restarted container may have a new network namespace. The old one may also outlive all processes, and keep its rules.
update_rules() {
    [ -n "$wanted" ] || { replace_rules && exec 8<&-; return; }
    network=$(network_process) || return
    if [ -n "$network" ] && ! is_same "/proc/$network/ns/net" "$held"; then
        replace_rules && command exec 8<"/proc/$network/ns/net" || return
    fi
    [ ! -e "$held" ] || replace_rules $wanted
}

on_check() {
    require timeout awk && find_server || return
    for fault; do
        case $fault in
        kill) check_kill ;;
        pause) kill -0 $(echo "$found" | head -n 1) || fail "a pause needs root, or sudo without a password" ;;
        partition)
            # No packet comes from this address, which is reserved for documentation.
            require iptables nsenter && on_drop 192.0.2.255 && on_drop ||
                fail "a partition needs iptables, and root or sudo without a password"
            ;;
        esac || return
    done
}

on_addresses() {
    network=$(network_process) || return
    [ -n "$network" ] || return 0
    result=$(
        awk '/32 host LOCAL/ && last !~ /^127\./ { print last } { last = $2 }' "/proc/$network/net/fib_trie"
        awk '$4 == "00" { print $1 }' "/proc/$network/net/if_inet6" 2>/dev/null | sed 's/..../&:/g; s/:$//'
    )
}

on_drop() {
    wanted=$*
    result="drops ${wanted:-nothing}"
    update_rules
}

on_pause() {
    stop_processes && result="paused the processes $paused"
}

on_resume() {
    [ -z "$paused" ] || kill -s CONT $(echo "$paused" | sed '1!G;h;$!d') 2>/dev/null
    paused='' result=resumed
}

on_kill() {
    find_server || return
    killed=1 result="killed $server"
    kill_server
}

on_start() {
    [ -z "$killed" ] || start_server || return
    wait_until "$(start_s)" is_running || fail "$server did not start within $(start_s) s" || return
    killed='' result="started $server"
    update_rules
}

heal() {
    trap : INT TERM
    on_drop
    [ -z "$killed" ] || on_start
    on_resume
}

# No `exec` may redirect an output: containerd ends the connection when one is closed.
serve() {
    trap : HUP PIPE
    trap exit INT TERM
    trap 'heal </dev/null >/dev/null 2>&1' EXIT
    echo rashomon-ok
    # shellcheck disable=SC2016 # for the inner shell: not every `read` has a timeout
    while request=$(timeout "$lease_s" sh -c 'read -r line && echo "$line"'); do
        [ -n "$request" ] || continue
        ! is_replaced || exit
        result=''
        if on_$request </dev/null 2>&1; then echo rashomon-ok $result; else echo rashomon-failed; fi
    done
}
