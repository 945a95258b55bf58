/* Crashes in the way that its argument names, without a word in its log. */
#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int *volatile no_data;
static void (*volatile no_function)(void);

static void rotate_log(void) { *no_data = 1; }
static void render_list(void) { *no_data = strlen((char *)no_data); }
static void end_report(void) { abort(); }
static void give_up(void) { end_report(); }
static void call_hook(void) { no_function(); }
static void handle_crash(int number) { abort(); }

static void *serve(void *bug) {
    if (!strcmp(bug, "handler")) signal(SIGSEGV, handle_crash);
    if (!strcmp(bug, "library")) render_list();
    if (!strcmp(bug, "abort")) give_up();
    if (!strcmp(bug, "call")) call_hook();
    rotate_log();
    return NULL;
}

/* Responds to reads with an empty set. */
static void wait_for_write(void) {
    const char *response = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n[]";
    struct sockaddr_in address = {AF_INET, htons(8000)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 64)) exit(1);
    for (char request[1024];;) {
        int connection = accept(listener, NULL, NULL);
        if (read(connection, request, sizeof request) > 0 && *request == 'P') return;
        send(connection, response, strlen(response), MSG_NOSIGNAL);
        close(connection);
    }
}

int main(int count, char **arguments) {
    wait_for_write();
    pthread_t thread;
    pthread_create(&thread, NULL, serve, arguments[1]);
    pthread_join(thread, NULL);
}
