/* Stores sets in a mapped file. It is correct, and exits after a disk error, unless its argument names another behavior. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, MAX_RECORDS = 8192, TEXT_BYTES = 32 };

/* The count has a page of its own. */
static struct file {
    union { int count; char page[PAGE_BYTES]; };
    struct { char key[TEXT_BYTES], value[TEXT_BYTES]; } records[MAX_RECORDS];
} *file;
static const char *behavior;
static int *volatile no_data;
static char *volatile guard_page;

static int is(const char *name) { return !strcmp(behavior, name); }
static void exit_quietly(int number) { _exit(1); }
static void unlock_page(int number) { mprotect(guard_page, PAGE_BYTES, PROT_WRITE); }

static void handle_disk_error(void) {
    perror("sync");
    if (is("handles-segfault")) signal(SIGSEGV, exit_quietly);
    if (is("segfaults") || is("handles-segfault")) *no_data = 1;
    if (is("reports-undefined")) fputs("store.c:7:3: runtime error: division by zero\n", stderr);
    if (is("aborts")) abort();
    if (is("survives-trap")) {
        guard_page = mmap(NULL, PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        signal(SIGSEGV, unlock_page);
        *guard_page = 1;
    }
    exit(1);
}

static void save(void) {
    if (msync(file, sizeof *file, MS_SYNC)) handle_disk_error();
}

static void add(const char *key, const char *value) {
    strncpy(file->records[file->count].key, key, TEXT_BYTES - 1);
    strncpy(file->records[file->count].value, value, TEXT_BYTES - 1);
    /* Without this sync, the count can reach the disk before its record. */
    if (!is("syncs-once")) save();
    file->count++;
    save();
}

static void load(void) {
    int descriptor = open("sets", O_RDWR | O_CREAT, 0644);
    int is_new = lseek(descriptor, 0, SEEK_END) == 0;
    if (is_new && (ftruncate(descriptor, sizeof *file) || fsync(descriptor) || fsync(open(".", O_RDONLY)))) exit(1);
    file = mmap(NULL, sizeof *file, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    /* This gets SIGBUS if the file was truncated. */
    if (file->records[MAX_RECORDS - 1].key[0]) exit(1);
    for (int index = 0; index < file->count; index++) {
        if (!file->records[index].key[0]) {
            fputs("a record is missing\n", stderr);
            abort();
        }
        if (is("garbles")) strcpy(file->records[index].value, "\x01\x7f");
    }
    save();
}

static void respond(FILE *in, int connection) {
    char line[256], method[16], key[TEXT_BYTES], value[TEXT_BYTES] = "", *body;
    size_t length = 0, size;
    if (!fgets(line, sizeof line, in) || sscanf(line, "%15s /%31s", method, key) != 2) return;
    while (fgets(line, sizeof line, in) && *line != '\r') sscanf(line, "content-length: %zu", &length);
    if (length >= TEXT_BYTES || fread(value, 1, length, in) != length) return;
    if (length) add(key, value);

    FILE *out = open_memstream(&body, &size);
    for (int index = 0, listed = 0; index < file->count; index++)
        if (!strcmp(file->records[index].key, key)) fprintf(out, listed++ ? ",%s" : "%s", file->records[index].value);
    fclose(out);
    dprintf(connection, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n[%s]", size + 2, body);
    free(body);
}

int main(int count, char **arguments) {
    behavior = arguments[1];
    signal(SIGPIPE, SIG_IGN);
    load();
    struct sockaddr_in address = {AF_INET, htons(8000)};
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 64)) exit(1);
    for (;;) {
        int connection = accept(listener, NULL, NULL);
        FILE *in = fdopen(connection, "r");
        respond(in, connection);
        fclose(in);
    }
}
