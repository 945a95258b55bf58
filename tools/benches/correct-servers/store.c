// Lists in a log, which serve as sets or as queues. It syncs each change before the response, and exits after a disk error.
#include <fcntl.h>

#include "http.h"

enum { MAX_RECORDS = 200000, ADD = '+', REMOVE = '-' };

// 64 bytes, so that no record crosses a sector.
static struct record {
    char action, key[32], value[31];
} records[MAX_RECORDS];
static char is_removed[MAX_RECORDS];
static int count;
static int file;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

// The index of the first value of the key at or after `start`, or `count`.
static int find(const char *key, int start) {
    for (int index = start; index < count; index++) {
        if (records[index].action == ADD && !is_removed[index] && strcmp(records[index].key, key) == 0) return index;
    }
    return count;
}

static void apply_next_record(void) {
    if (records[count].action == REMOVE) is_removed[find(records[count].key, 0)] = 1;
    count++;
}

static void commit(char action, const struct request *request) {
    if (count == MAX_RECORDS) fail("the log is full");
    struct record *record = &records[count];
    record->action = action;
    strcpy(record->key, request->key);
    strcpy(record->value, request->value);
    if (pwrite(file, record, sizeof *record, count * sizeof *record) != sizeof *record) fail("write the log");
    if (fdatasync(file)) fail("sync the log");
    apply_next_record();
}

static int dequeue(const struct request *request, FILE *body) {
    int oldest = find(request->key, 0);
    if (oldest == count) return NOT_FOUND;
    commit(REMOVE, request);
    fputs(records[oldest].value, body);
    return OK;
}

static void list(const struct request *request, int drains, FILE *body) {
    const char *separator = "";
    fputs("[", body);
    for (int index = find(request->key, 0); index < count; index = find(request->key, index + 1)) {
        if (drains) commit(REMOVE, request);
        fprintf(body, "%s%s", separator, records[index].value);
        separator = ",";
    }
    fputs("]", body);
}

static int handle(const struct request *request, FILE *body) {
    int status = OK;
    pthread_mutex_lock(&mutex);
    if (strcmp(request->method, "POST") == 0) commit(ADD, request);
    else if (strcmp(request->method, "PATCH") == 0) status = dequeue(request, body);
    else list(request, strcmp(request->method, "DELETE") == 0, body);
    pthread_mutex_unlock(&mutex);
    return status;
}

int main(void) {
    file = open("log", O_RDWR | O_CREAT, 0644);
    ssize_t size = read(file, records, sizeof records);
    if (size < 0) fail("read the log");
    // After a power loss, the last record may be incomplete or all zeros.
    while (count < size / (ssize_t)sizeof *records && records[count].action) apply_next_record();
    // After a failed sync, the page cache may have records that the disk lacks. Only another write makes them durable.
    ssize_t length = count * sizeof *records;
    if (pwrite(file, records, length, 0) != length || ftruncate(file, length)) fail("repair the log");
    if (fsync(file) || fsync(open(".", O_RDONLY))) fail("sync the log");
    serve();
}
