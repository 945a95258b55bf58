// The interface between the HTTP server and a store. Values are JSON, and a missing key has the empty string.
#pragma once

#include <stdbool.h>

typedef struct {
    // GET, PUT, POST (append to a list) or DELETE.
    char method[8];
    char key[128];
    char body[1024];
} Request;

extern bool repaired;

// Returns the value of the key after the request. The caller frees it.
char *changed_value(const char *old_value, const Request *request);
unsigned hash_key(const char *key);

// Each store defines these functions. The caller frees the result of `store_read`.
void store_start(void);
char *store_read(const char *key);
void store_change(const Request *request);
