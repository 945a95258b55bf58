// A read of a missing key takes the read lock twice. A writer that arrives in between waits for the first
// read lock and blocks the second one, so the server deadlocks.
// Modeled on https://github.com/kubernetes/kubernetes/pull/62464.
package main

import "sync"

var (
	mutex        sync.RWMutex
	values       = map[string]string{}
	defaultValue string
)

func readDefault() string {
	mutex.RLock()
	defer mutex.RUnlock()
	return defaultValue
}

func readValue(key string) string {
	mutex.RLock()
	defer mutex.RUnlock()
	if value := values[key]; value != "" {
		return value
	}
	if repaired {
		return defaultValue
	}
	// The race: a writer starts to wait for the lock now.
	return readDefault()
}

func changeValue(key string, c change) {
	mutex.Lock()
	defer mutex.Unlock()
	values[key] = c.applyTo(values[key])
}
