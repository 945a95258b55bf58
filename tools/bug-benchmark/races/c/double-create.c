// The first two writes of a key both create its row. The second row hides the first one, so writes are lost.
// Modeled on https://github.com/prometheus/prometheus/pull/18292.
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "server.h"

typedef struct Row {
    struct Row *next;
    char *key;
    pthread_mutex_t value_lock;
    char *value;
} Row;

static pthread_rwlock_t table_lock = PTHREAD_RWLOCK_INITIALIZER;
static Row *rows;

static Row *find_row_locked(const char *key) {
    Row *row = rows;
    while (row && strcmp(row->key, key) != 0) row = row->next;
    return row;
}

static Row *find_row(const char *key) {
    pthread_rwlock_rdlock(&table_lock);
    Row *row = find_row_locked(key);
    pthread_rwlock_unlock(&table_lock);
    return row;
}

static Row *find_or_create_row(const char *key) {
    Row *row = find_row(key);
    if (row) return row;
    // The race: another thread creates the row now.
    pthread_rwlock_wrlock(&table_lock);
    if (repaired) row = find_row_locked(key);
    if (!row) {
        row = malloc(sizeof *row);
        *row = (Row){rows, strdup(key), PTHREAD_MUTEX_INITIALIZER, strdup("")};
        rows = row;
    }
    pthread_rwlock_unlock(&table_lock);
    return row;
}

void store_start(void) {}

char *store_read(const char *key) {
    Row *row = find_row(key);
    if (!row) return strdup("");
    pthread_mutex_lock(&row->value_lock);
    char *value = strdup(row->value);
    pthread_mutex_unlock(&row->value_lock);
    return value;
}

void store_change(const Request *request) {
    Row *row = find_or_create_row(request->key);
    pthread_mutex_lock(&row->value_lock);
    char *old_value = row->value;
    row->value = changed_value(old_value, request);
    pthread_mutex_unlock(&row->value_lock);
    free(old_value);
}
