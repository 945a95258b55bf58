// A small HTTP server with one thread per connection. Requests have the form `METHOD /KEY` or `METHOD /KEY/VALUE`.
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PORT = 8000, MAX_LINE = 256, OK = 200, NOT_FOUND = 404, UNAVAILABLE = 503 };

struct request {
    char method[8], key[32], value[31];
};

// Writes the body of the response, and returns its status.
static int handle(const struct request *request, FILE *body);

static int read_request(FILE *input, struct request *request) {
    char line[MAX_LINE];
    *request = (struct request){0};
    if (!fgets(line, sizeof line, input)) return 0;
    if (sscanf(line, "%7s /%31[^/ ]/%30s", request->method, request->key, request->value) < 2) return 0;
    while (fgets(line, sizeof line, input)) {
        if (line[0] == '\r') return 1;
    }
    return 0;
}

static void *serve_connection(void *argument) {
    int connection = (long)argument;
    FILE *input = fdopen(connection, "r");
    struct request request;
    while (read_request(input, &request)) {
        char *text;
        size_t length;
        FILE *body = open_memstream(&text, &length);
        int status = handle(&request, body);
        fclose(body);
        dprintf(connection, "HTTP/1.1 %d -\r\nContent-Length: %zu\r\n\r\n%s", status, length, text);
        free(text);
    }
    fclose(input);
    return NULL;
}

static void fail(const char *action) {
    perror(action);
    _exit(1);
}

static void serve(void) {
    signal(SIGPIPE, SIG_IGN);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int enabled = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &enabled, sizeof enabled);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, SOMAXCONN)) fail("listen");
    for (;;) {
        long connection = accept(listener, NULL, NULL);
        if (connection < 0) continue;
        pthread_t thread;
        if (pthread_create(&thread, NULL, serve_connection, (void *)connection)) fail("start a thread");
        pthread_detach(thread);
    }
}
