#!/bin/sh
# Runs a program that replaces the files of PostgreSQL. An interrupted one leaves them unusable, so launch.py must know.

: > incomplete
sync .
"$@"
status=$?
if [ "$status" -lt 128 ]; then
    rm incomplete
    sync .
fi
exit "$status"
