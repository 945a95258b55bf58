#!/bin/bash
# Starts a server in one of the ways in which people do that. Usage: launch.sh WAY COMMAND...
way=$1
shift
case $way in
plain) exec "$@" ;;
wrapped) "$@"; exit ;;
# The status of the server is lost.
piped) "$@" 2>&1 | cat ;;
# Like `--daemonize yes`: the command returns when the daemon is started.
daemonized) exec setsid --fork "$@" ;;
# The entry point of a container: start the daemon unless it runs, and stay in the foreground.
entry-point)
    kill -0 "$(cat pid 2> /dev/null)" 2> /dev/null || (setsid "$@" & echo $! > pid)
    exec sleep 600
    ;;
supervised) while :; do setsid --wait "$@"; sleep 0.1; done ;;
# This shell stops waiting if it sees that its child was stopped.
job-control) set -m; "$@"; exit ;;
# A container inside the node.
nested) exec unshare --pid --fork --mount-proc "$@" ;;
esac
