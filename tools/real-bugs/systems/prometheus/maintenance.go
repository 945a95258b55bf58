// What an operator, or a program that embeds the library, can do while it serves clients.

package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
)

type maintenanceRequest struct {
	Task string
}

func (d *database) maintain(request maintenanceRequest) (struct{}, error) {
	return struct{}{}, d.runTask(request.Task)
}

func (d *database) runTask(task string) error {
	if task == "reopen" {
		return d.whileClosed(func() error { return nil })
	}
	d.lifetime.RLock()
	defer d.lifetime.RUnlock()
	switch task {
	case "compact":
		return d.db.Compact(ctx)
	case "compact-head":
		return d.compactHead()
	case "compact-out-of-order":
		return d.db.CompactOOOHead(ctx)
	case "compact-stale":
		return d.db.CompactStaleHead()
	case "compact-selected":
		return d.db.CompactSelectedSeries(d.someReferences())
	case "clean-tombstones":
		return d.db.CleanTombstones()
	case "map-chunks":
		// The database does this by itself, but too rarely for a short run.
		d.db.ForceHeadMMap()
		return nil
	case "reload-config":
		return d.db.ApplyConfig(newConfig())
	}
	return fmt.Errorf("unknown task %q", task)
}

// whileClosed is a clean restart that saves the start of a process.
func (d *database) whileClosed(work func() error) error {
	d.lifetime.Lock()
	defer d.lifetime.Unlock()
	d.checkCounters()
	exitOn(d.db.Close())
	defer d.open()
	return work()
}

// checkCounters only looks for negative numbers, because a compaction may change the counters between two calls.
func (d *database) checkCounters() {
	head := d.db.Head()
	if max(head.NumSeries(), head.NumStaleSeries()) > math.MaxInt64 {
		exitOn(fmt.Errorf("the head counts %d series and %d stale ones", int64(head.NumSeries()), int64(head.NumStaleSeries())))
	}
}

// compactHead persists the oldest range of the head early. Unlike `Compact`, that call does not promise to wait for appenders.
func (d *database) compactHead() error {
	d.ingestion.Lock()
	defer d.ingestion.Unlock()
	head := d.db.Head()
	from, newest := head.MinTime(), head.MaxTime()
	if from > newest {
		return nil
	}
	rangeEnd := from + blockRange - (from%blockRange+blockRange)%blockRange
	return d.db.CompactHead(tsdb.NewRangeHead(head, from, min(newest, rangeEnd-1)))
}

func (d *database) someReferences() []storage.SeriesRef {
	var references []storage.SeriesRef
	for _, reference := range d.references.Range {
		references = append(references, reference.(storage.SeriesRef))
	}
	slices.Sort(references)
	return slices.DeleteFunc(references, func(storage.SeriesRef) bool { return rand.N(2) == 0 })
}
