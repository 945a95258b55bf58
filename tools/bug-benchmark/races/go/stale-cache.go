// After a cache miss, a read loads the value and then caches it. A write or delete in between has nothing to
// invalidate yet, so later reads get the old value.
// Modeled on the "stale sets" in Nishtala et al., Scaling Memcache at Facebook, NSDI 2013.
package main

import "sync"

type cacheEntry struct {
	value         string
	isValid       bool
	invalidations int
}

var (
	cacheMutex    sync.Mutex
	cache         = map[string]cacheEntry{}
	databaseMutex sync.RWMutex
	database      = map[string]string{}
)

func loadAndCache(key string, invalidations int) string {
	databaseMutex.RLock()
	value := database[key]
	databaseMutex.RUnlock()
	// The race: another request changes the key now.
	cacheMutex.Lock()
	defer cacheMutex.Unlock()
	if repaired && cache[key].invalidations != invalidations {
		return value
	}
	cache[key] = cacheEntry{value: value, isValid: true, invalidations: invalidations}
	return value
}

func readValue(key string) string {
	cacheMutex.Lock()
	entry := cache[key]
	cacheMutex.Unlock()
	if entry.isValid {
		return entry.value
	}
	metrics.add("cache_misses", 1)
	return loadAndCache(key, entry.invalidations)
}

func changeValue(key string, c change) {
	cacheMutex.Lock()
	defer cacheMutex.Unlock()
	databaseMutex.Lock()
	defer databaseMutex.Unlock()
	database[key] = c.applyTo(database[key])
	cache[key] = cacheEntry{invalidations: cache[key].invalidations + 1}
}
