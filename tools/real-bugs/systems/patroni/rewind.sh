#!/bin/sh
case $1 in
    --help | --version) exec pg_rewind "$@" ;;
    *) exec "${0%/*}/copy.sh" pg_rewind "$@" ;;
esac
