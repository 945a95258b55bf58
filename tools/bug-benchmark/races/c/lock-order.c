// A read locks a shard and then the LRU list. A delete takes the same locks in the opposite order, so they can deadlock.
// Modeled on https://github.com/elastic/elasticsearch/issues/99326.
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "server.h"

#define SHARDS 16

typedef struct Item {
    LIST_ENTRY(Item) shard_link, lru_link;
    bool is_in_lru;
    char *key;
    char *value;
} Item;

typedef struct {
    pthread_mutex_t lock;
    LIST_HEAD(, Item) items;
} ItemList;

static ItemList shards[SHARDS];
// The items that have been read, with the most recent one first.
static ItemList lru;

static Item *find_item(ItemList *shard, const char *key) {
    Item *item = LIST_FIRST(&shard->items);
    while (item && strcmp(item->key, key) != 0) item = LIST_NEXT(item, shard_link);
    return item;
}

static void delete_item(ItemList *shard, const char *key) {
    pthread_mutex_t *first = repaired ? &shard->lock : &lru.lock;
    pthread_mutex_t *second = repaired ? &lru.lock : &shard->lock;
    pthread_mutex_lock(first);
    // The race: a read locks the shard now.
    pthread_mutex_lock(second);
    Item *item = find_item(shard, key);
    if (item) {
        LIST_REMOVE(item, shard_link);
        if (item->is_in_lru) LIST_REMOVE(item, lru_link);
        free(item->key);
        free(item->value);
        free(item);
    }
    pthread_mutex_unlock(second);
    pthread_mutex_unlock(first);
}

static void write_item(ItemList *shard, const Request *request) {
    pthread_mutex_lock(&shard->lock);
    Item *item = find_item(shard, request->key);
    if (!item) {
        item = malloc(sizeof *item);
        *item = (Item){.key = strdup(request->key), .value = strdup("")};
        LIST_INSERT_HEAD(&shard->items, item, shard_link);
    }
    char *old_value = item->value;
    item->value = changed_value(old_value, request);
    pthread_mutex_unlock(&shard->lock);
    free(old_value);
}

void store_start(void) {
    pthread_mutex_init(&lru.lock, NULL);
    for (int index = 0; index < SHARDS; index++) pthread_mutex_init(&shards[index].lock, NULL);
}

char *store_read(const char *key) {
    ItemList *shard = &shards[hash_key(key) % SHARDS];
    pthread_mutex_lock(&shard->lock);
    Item *item = find_item(shard, key);
    if (item) {
        pthread_mutex_lock(&lru.lock);
        if (item->is_in_lru) LIST_REMOVE(item, lru_link);
        LIST_INSERT_HEAD(&lru.items, item, lru_link);
        item->is_in_lru = true;
        pthread_mutex_unlock(&lru.lock);
    }
    char *value = strdup(item ? item->value : "");
    pthread_mutex_unlock(&shard->lock);
    return value;
}

void store_change(const Request *request) {
    ItemList *shard = &shards[hash_key(request->key) % SHARDS];
    if (strcmp(request->method, "DELETE") == 0) {
        delete_item(shard, request->key);
    } else {
        write_item(shard, request);
    }
}
