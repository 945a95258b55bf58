#!/bin/sh
# Works like the entry point of the official PostgreSQL image: creates the database at the first start, and runs the server as `postgres`.
set -e
[ "$1" = postgres ] || exec "$@"

if [ "$(id -u)" = 0 ]; then
    if chown -R postgres:postgres "$PGDATA" 2>/dev/null; then
        exec setpriv --reuid=postgres --regid=postgres --clear-groups "$0" "$@"
    fi
    # The container has only one user id. In a new user namespace, this user is `postgres`.
    exec unshare --map-user=postgres --map-group=postgres "$0" "$@"
fi

chmod 700 "$PGDATA"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    : "${POSTGRES_PASSWORD:?is not set}" "${POSTGRES_USER:=postgres}" "${POSTGRES_DB:=$POSTGRES_USER}"
    sql() { postgres --single -j -c exit_on_error=on "$1" >/dev/null; }
    # shellcheck disable=SC2086
    initdb --username="$POSTGRES_USER" --auth=trust --locale=C --encoding=UTF8 --no-instructions $POSTGRES_INITDB_ARGS \
        --set listen_addresses='*'
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "ALTER USER \"$POSTGRES_USER\" PASSWORD '$POSTGRES_PASSWORD'" | sql postgres
    [ "$POSTGRES_DB" = postgres ] || echo "CREATE DATABASE \"$POSTGRES_DB\"" | sql postgres
    for script in /docker-entrypoint-initdb.d/*.sql; do
        [ ! -e "$script" ] || sql "$POSTGRES_DB" <"$script"
    done
    # Otherwise a power loss could undo the change.
    sync "$PGDATA/pg_hba.conf"
fi
exec "$@"
