// What Litestream has reported as replicated.

package main

import (
	"encoding/binary"
	"os"
	"sync"
	"time"
)

const (
	promisedPath = "promised"
	// Retention has usually removed older points.
	recentMarks = 8
)

// A mark says that the replica has the transaction `head`, at the latest in `txid` if that is known.
type mark struct {
	head int64
	txid uint64
	time time.Time
	by   string
}

// An epoch ends when the source may go back in time: with a restart, or when a restore replaces it.
type promises struct {
	mutex        sync.Mutex
	file         *os.File
	newest       mark
	points       []mark
	currentEpoch int
}

func loadPromises() *promises {
	file, err := os.OpenFile(promisedPath, os.O_RDWR|os.O_CREATE, 0o600)
	exitOn(err)
	p := &promises{file: file}
	// Otherwise a power loss may undo a replicated commit, and the replica rightly follows.
	if setting("SYNCHRONOUS") == "full" && binary.Read(file, binary.BigEndian, &p.newest.head) == nil {
		p.newest.by = "a sync before the restart"
	}
	return p
}

func (p *promises) epoch() int {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.currentEpoch
}

// latest has no time if nothing was synced in this epoch.
func (p *promises) latest() mark {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.newest
}

func (p *promises) recentPoint() (mark, bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if len(p.points) == 0 {
		return mark{}, false
	}
	return oneOf(p.points[max(0, len(p.points)-recentMarks):]...), true
}

func (p *promises) add(epoch int, m mark) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if epoch != p.currentEpoch || m.head < p.newest.head {
		return
	}
	m.time = time.Now()
	p.newest = m
	if m.txid != 0 {
		p.points = append(p.points, m)
	}
	// No sync, which could hide a missing one of Litestream. An older value only demands less.
	_ = p.save()
}

func (p *promises) save() error {
	_, err := p.file.WriteAt(binary.BigEndian.AppendUint64(nil, uint64(p.newest.head)), 0)
	return err
}

func (p *promises) beginEpoch() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.currentEpoch++
	p.points = nil
	p.newest.time = time.Time{}
}

// forget comes before the application gives up replicated transactions on purpose.
func (p *promises) forget() {
	p.beginEpoch()
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.newest = mark{}
	exitOn(p.save())
	exitOn(p.file.Sync())
}
