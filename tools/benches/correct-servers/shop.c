// Keeps sets of orders in Redis, with one command and one connection per request.
#include <netdb.h>

#include "http.h"

enum { TIMEOUT_S = 2 };

static FILE *connect_to_redis(void) {
    struct addrinfo *address;
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    if (getaddrinfo("redis", "6379", &hints, &address)) return NULL;
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    int has_failed = connect(connection, address->ai_addr, address->ai_addrlen);
    freeaddrinfo(address);
    if (!has_failed) return fdopen(connection, "r");
    close(connection);
    return NULL;
}

static int place_order(FILE *redis, const struct request *request) {
    dprintf(fileno(redis), "SADD %s %s\r\n", request->key, request->value);
    return fgetc(redis) == ':' ? OK : UNAVAILABLE;
}

static int list_orders(FILE *redis, const struct request *request, FILE *body) {
    dprintf(fileno(redis), "SMEMBERS %s\r\n", request->key);
    int count;
    if (fscanf(redis, "*%d", &count) != 1) return UNAVAILABLE;
    fputs("[", body);
    for (int index = 0; index < count; index++) {
        char order[32];
        if (fscanf(redis, " $%*d %31s", order) != 1 || fgetc(redis) != '\r') return UNAVAILABLE;
        fprintf(body, "%s\"%s\"", index ? "," : "", order);
    }
    fputs("]", body);
    return OK;
}

static int handle(const struct request *request, FILE *body) {
    FILE *redis = connect_to_redis();
    if (!redis) return UNAVAILABLE;
    int status = strcmp(request->method, "POST") == 0 ? place_order(redis, request) : list_orders(redis, request, body);
    fclose(redis);
    return status;
}

int main(void) {
    serve();
}
