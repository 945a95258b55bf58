// A background compaction checks that a record is live, copies it, and points the index to the copy.
// That undoes a write or delete that came after the check.
// Modeled on the race between merges and deletes in https://github.com/basho/bitcask/pull/148.
package main

import "sync"

const recordsPerSegment = 16

type record struct{ key, value string }

var (
	mutex         sync.RWMutex
	index         = map[string]*record{}
	activeSegment []*record
)

func moveIfLive(original *record) {
	mutex.RLock()
	isLive := index[original.key] == original
	mutex.RUnlock()
	if !isLive {
		return
	}
	moved := *original
	// The race: a request changes the key now.
	mutex.Lock()
	defer mutex.Unlock()
	if repaired && index[original.key] != original {
		return
	}
	index[original.key] = &moved
}

func compact(segment []*record) {
	for _, original := range segment {
		moveIfLive(original)
	}
	metrics.add("compactions", 1)
}

func readLocked(key string) string {
	if current := index[key]; current != nil {
		return current.value
	}
	return ""
}

func readValue(key string) string {
	mutex.RLock()
	defer mutex.RUnlock()
	return readLocked(key)
}

func changeValue(key string, c change) {
	mutex.Lock()
	defer mutex.Unlock()
	value := c.applyTo(readLocked(key))
	index[key] = &record{key, value}
	activeSegment = append(activeSegment, index[key])
	if len(activeSegment) == recordsPerSegment {
		go compact(activeSegment)
		activeSegment = nil
	}
}
