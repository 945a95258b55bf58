// Sets in a file, with a thread for each connection. Each macro selects a bug, its half fix or its full fix.
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { BUG, HALF_FIX, FULL_FIX, UNUSED };
#ifndef SYNC
#define SYNC UNUSED
#endif
#ifndef LOCKING
#define LOCKING UNUSED
#endif
#ifndef REWRITE
#define REWRITE UNUSED
#endif

enum { MAX_RECORDS = 20000, SYNC_DELAY_US = 5000 };
static struct { char key[56]; long value; } records[MAX_RECORDS];
static int count, file;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void *sync_soon(void *unused) {
    usleep(SYNC_DELAY_US);
    fdatasync(file);
    return unused;
}

static void spawn(void *(*function)(void *), long argument) {
    pthread_t thread;
    pthread_create(&thread, NULL, function, (void *)argument);
    pthread_detach(thread);
}

static void append_to_file(int index) {
    if (pwrite(file, records + index, sizeof *records, index * sizeof *records) != sizeof *records) exit(1);
    if (SYNC == HALF_FIX) spawn(sync_soon, 0);
    if (SYNC == FULL_FIX) fdatasync(file);
}

// The bug truncates the only copy. The half fix writes a second copy, but removes the first one before the rename.
static void rewrite_file(void) {
    FILE *copy = fopen(REWRITE == BUG ? "sets" : "new", "w");
    fwrite(records, sizeof *records, count, copy);
    fclose(copy);
    if (REWRITE == HALF_FIX) unlink("sets");
    if (REWRITE != BUG) rename("new", "sets");
}

// The bug chooses the slot before it has the lock. The half fix chooses it with the lock, but then releases the lock.
static void add(const char *key, long value) {
    if (LOCKING != BUG) pthread_mutex_lock(&mutex);
    int index = count;
    if (LOCKING == HALF_FIX) pthread_mutex_unlock(&mutex);
    if (LOCKING == BUG || LOCKING == HALF_FIX) pthread_mutex_lock(&mutex);
    strcpy(records[index].key, key);
    records[index].value = value;
    count = index + 1;
    if (SYNC != UNUSED) append_to_file(index);
    if (REWRITE != UNUSED) rewrite_file();
    pthread_mutex_unlock(&mutex);
}

static void list(const char *key, char *text) {
    pthread_mutex_lock(&mutex);
    for (int index = 0, listed = 0; index < count; index++) {
        if (strcmp(records[index].key, key) == 0) text += sprintf(text, listed++ ? ",%ld" : "%ld", records[index].value);
    }
    pthread_mutex_unlock(&mutex);
}

static void *serve(void *argument) {
    int connection = (long)argument;
    FILE *input = fdopen(connection, "r");
    char request[256], header[256];
    while (fgets(request, sizeof request, input)) {
        while (fgets(header, sizeof header, input) && header[0] != '\r') {}
        char key[56] = "", values[MAX_RECORDS * 8] = "";
        long value;
        if (sscanf(request, "%*s /%55[^/ ]/%ld", key, &value) == 2) add(key, value);
        else list(key, values);
        dprintf(connection, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n[%s]", strlen(values) + 2, values);
    }
    fclose(input);
    return NULL;
}

int main(void) {
    signal(SIGPIPE, SIG_IGN);
    file = open("sets", O_RDWR | O_CREAT, 0644);
    count = read(file, records, sizeof records) / sizeof *records;
    if (fsync(file) || fsync(open(".", O_RDONLY))) return 1;
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    struct sockaddr_in address = {AF_INET, htons(8000)};
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (;;) spawn(serve, accept(listener, NULL, NULL));
}
