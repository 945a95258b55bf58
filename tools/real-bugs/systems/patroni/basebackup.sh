#!/bin/sh
exec "${0%/*}/copy.sh" pg_basebackup "$@"
