/* Crashes in the way that its argument names, mostly without a word in its log. */
#include <arpa/inet.h>
#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static int *volatile no_data;
static void (*volatile no_function)(void);

static void rotate_log(void) { *no_data = 1; }
static void render_list(void) { *no_data = strlen((char *)no_data); }
static void end_report(void) { abort(); }
static void give_up(void) { end_report(); }
static void call_hook(void) { no_function(); }
static void handle_crash(int number) { abort(); }
static void __attribute__((noinline)) must(int condition) { assert(condition); }
static void copy_entry(int is_read) {
    if (is_read) printf("%d", *no_data);
    *no_data = 1;
}
static void reject_record(const char *record) {
    fprintf(stderr, "fatal: bad checksum near %s\n", record);
    abort();
}
static void load_index(void) { exit(1); }
static void parse_number(void) { *no_data = atoi((char *)no_data); }

static void notify_peer(void) {
    int ends[2];
    if (pipe(ends) || close(ends[0]) || write(ends[1], "", 1)) perror("notify");
}

enum { PAGE_BYTES = 4096, HANDLED_TRAPS = 10 };
static char *volatile guard_page;
static void unlock_page(int number) { mprotect(guard_page, PAGE_BYTES, PROT_WRITE); }

/* Survives traps, as a garbage collector does. */
static void touch_guard_page(void) {
    guard_page = mmap(NULL, PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    signal(SIGSEGV, unlock_page);
    for (int trap = 0; trap < HANDLED_TRAPS; trap++) {
        *guard_page = 1;
        mprotect(guard_page, PAGE_BYTES, PROT_NONE);
    }
    signal(SIGSEGV, SIG_DFL);
}

static void *serve(void *bug) {
    if (!strcmp(bug, "traps")) touch_guard_page();
    if (!strcmp(bug, "assert")) must(no_data != NULL);
    if (!strncmp(bug, "copy", 4)) copy_entry(!strcmp(bug, "copy-read"));
    if (!strncmp(bug, "record-", 7)) reject_record((char *)bug + 7);
    if (!strcmp(bug, "exit")) load_index();
    if (!strcmp(bug, "parse")) parse_number();
    if (!strcmp(bug, "pipe")) notify_peer();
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
