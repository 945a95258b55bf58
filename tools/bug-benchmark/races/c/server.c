// An HTTP server with a thread for each connection. Its sessions and metrics take locks that are unrelated to the races.
#define _GNU_SOURCE
#include "server.h"

#include <err.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SLOTS 64

typedef struct {
    pthread_mutex_t lock;
    long value;
} Counter;

bool repaired;

static struct {
    Counter in_flight, reads, changes, hits, misses, bytes_received, bytes_sent;
    Counter requests_by_session[SLOTS], requests_by_key[SLOTS];
} metrics;

static void count(Counter *counter, long amount) {
    pthread_mutex_lock(&counter->lock);
    counter->value += amount;
    pthread_mutex_unlock(&counter->lock);
}

unsigned hash_key(const char *key) {
    unsigned hash = 0;
    for (; *key; key++) hash = hash * 31 + *key;
    return hash;
}

char *changed_value(const char *old_value, const Request *request) {
    if (strcmp(request->method, "DELETE") == 0) return strdup("");
    if (strcmp(request->method, "PUT") == 0) return strdup(request->body);
    int old_length = strlen(old_value);
    char *list = malloc(old_length + strlen(request->body) + sizeof "[]");
    if (old_length == 0) {
        sprintf(list, "[%s]", request->body);
    } else {
        sprintf(list, "%.*s,%s]", old_length - 1, old_value, request->body);
    }
    return list;
}

static bool read_request(FILE *input, Request *request) {
    char line[1024];
    size_t length = 0;
    if (!fgets(line, sizeof line, input)) return false;
    if (sscanf(line, "%7s %127s", request->method, request->key) != 2) return false;
    while (strcmp(line, "\r\n") != 0) {
        if (!fgets(line, sizeof line, input)) return false;
        if (strcasestr(line, "content-length:") == line) sscanf(line, "%*[^:]: %zu", &length);
    }
    if (length >= sizeof request->body) return false;
    request->body[length] = '\0';
    return fread(request->body, 1, length, input) == length;
}

static void respond(int connection, int status, const char *body) {
    count(&metrics.bytes_sent, strlen(body));
    dprintf(connection, "HTTP/1.1 %d -\r\nContent-Length: %zu\r\n\r\n%s", status, strlen(body), body);
}

static void handle(int connection, const Request *request) {
    count(&metrics.in_flight, 1);
    count(&metrics.requests_by_session[connection % SLOTS], 1);
    count(&metrics.requests_by_key[hash_key(request->key) % SLOTS], 1);
    count(&metrics.bytes_received, strlen(request->body));
    if (strcmp(request->method, "GET") == 0) {
        count(&metrics.reads, 1);
        char *value = store_read(request->key);
        count(*value ? &metrics.hits : &metrics.misses, 1);
        respond(connection, *value ? 200 : 404, value);
        free(value);
    } else {
        count(&metrics.changes, 1);
        store_change(request);
        respond(connection, 200, "");
    }
    count(&metrics.in_flight, -1);
}

static void *serve_connection(void *argument) {
    int connection = (intptr_t)argument;
    int enabled = 1;
    setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &enabled, sizeof enabled);
    FILE *input = fdopen(connection, "r");
    Request request;
    while (read_request(input, &request)) handle(connection, &request);
    fclose(input);
    return NULL;
}

int main(void) {
    if (!getenv("PORT") || !getenv("REPAIRED")) errx(1, "set PORT and REPAIRED");
    repaired = strcmp(getenv("REPAIRED"), "true") == 0;
    signal(SIGPIPE, SIG_IGN);
    store_start();
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(getenv("PORT")))};
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0) err(1, "bind");
    if (listen(listener, SOMAXCONN) != 0) err(1, "listen");
    while (true) {
        intptr_t connection = accept(listener, NULL, NULL);
        if (connection < 0) continue;
        pthread_t thread;
        if (pthread_create(&thread, NULL, serve_connection, (void *)connection) != 0) errx(1, "could not start a thread");
        pthread_detach(thread);
    }
}
