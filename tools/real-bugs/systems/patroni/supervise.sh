#!/bin/sh
# The service manager of a member. It starts Patroni again if a fault of maintain.py has ended it, and passes on any other exit.

export PATH="$POSTGRES_PROGRAMS:$PATH"

# Patroni gets the signal, too.
trap 'wait; exit 0' TERM

while true; do
    rm -f restart-requested
    python3 -BS "$1" &
    echo $! > patroni.pid
    wait $!
    status=$?
    [ -e restart-requested ] || exit "$status"
done
