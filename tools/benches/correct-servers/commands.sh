# The test commands of commands.toml. The argument is the name of a function.
set -eu
acknowledged=$RASHOMON_SCRATCH/acknowledged
exec 3<> "/dev/tcp/${RASHOMON_ADDRESS/://}"

# Sets `body`. Fails without a successful response.
request() {
    printf '%s /values%s HTTP/1.1\r\n\r\n' "$1" "${2:-}" >&3
    read -r -t 5 -u 3 _ status _
    read -r -u 3 _ length
    read -r -u 3
    read -r -u 3 -N "${length%$'\r'}" body
    [ "$status" = 200 ]
}

add_values() {
    for _ in 1 2 3; do
        value=1$SRANDOM$SRANDOM
        request POST "/$value"
        echo "$value" >> "$acknowledged"
        sleep 0.5
    done
}

check_values() {
    request GET
    while read -r value; do
        [[ $body = *$value* ]] || { echo "$value is lost"; exit 1; }
    done < "$acknowledged"
}

"$1"
