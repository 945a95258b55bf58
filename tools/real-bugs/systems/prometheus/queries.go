// Queries of the running database and of its copies.

package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
)

const shardCount = 3

type queryRequest struct {
	selection
	// `live`, `snapshot` or `read-only`.
	Source string
	// `next`, `seek`, `chunks` or `shards`.
	Method string
	// How long the querier stays open, before and after it selects series.
	PauseMs time.Duration `json:"pause_ms"`
}

func (d *database) query(request queryRequest) (*answer, error) {
	found := newAnswer(request)
	switch request.Source {
	case "snapshot":
		found.CoversLate = outOfOrderWindow == 0 || isOn("LATE_SNAPSHOTS")
		return found, d.readSnapshot(found)
	case "read-only":
		return found, d.whileClosed(func() error { return readClosed(found) })
	}
	d.lifetime.RLock()
	defer d.lifetime.RUnlock()
	for _, block := range d.db.BlockMetas() {
		// Other blocks may lack some of the samples in their range.
		if block.Compaction.Level == 1 && len(block.Compaction.Hints) == 0 {
			found.Persisted = max(found.Persisted, block.MaxTime-origin)
		}
	}
	return found, errors.Join(found.read(d.db), found.checkExemplars(d.db))
}

// readSnapshot restores a backup.
func (d *database) readSnapshot(found *answer) error {
	folder, err := os.MkdirTemp(".", "snapshot-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	d.lifetime.RLock()
	err = d.db.Snapshot(folder, true)
	d.lifetime.RUnlock()
	if err != nil {
		return err
	}
	restored, err := tsdb.Open(folder, logger, nil, newOptions(), nil)
	if err != nil {
		return fmt.Errorf("opening a snapshot: %w", err)
	}
	restored.DisableCompactions()
	return errors.Join(found.read(restored), restored.Close())
}

func readClosed(found *answer) error {
	db, err := tsdb.OpenDBReadOnly(dataFolder, ".", logger)
	if err != nil {
		return err
	}
	blocks, err := db.Blocks()
	if err != nil {
		return errors.Join(err, db.Close())
	}
	for _, block := range blocks {
		// Next to a block of out-of-order, stale or selected samples, version 0.317.1 skips a part of the WAL.
		if len(block.Meta().Compaction.Hints) > 0 {
			found.IsComplete = isOn("STRICT_READ_ONLY")
		}
	}
	return errors.Join(found.read(db), db.Close())
}

func (a *answer) read(source storage.SampleAndChunkQueryable) error {
	from, to := origin+a.request.From, origin+a.request.To
	if a.request.Method == "chunks" {
		querier, err := source.ChunkQuerier(from, to)
		if err != nil {
			return err
		}
		a.noteOpening()
		return errors.Join(a.readChunks(querier), a.checkLabels(querier), querier.Close())
	}
	querier, err := source.Querier(from, to)
	if err != nil {
		return err
	}
	a.noteOpening()
	// The read-only database has no option for sharding.
	if a.request.Method == "shards" && isSharded && a.request.Source != "read-only" {
		for shard := range uint64(shardCount) {
			hints := &storage.SelectHints{Start: from, End: to, ShardIndex: shard, ShardCount: shardCount}
			err = errors.Join(err, a.readSamples(querier, hints))
		}
	} else {
		err = a.readSamples(querier, nil)
	}
	return errors.Join(err, a.checkLabels(querier), querier.Close())
}

func (a *answer) noteOpening() {
	if isIsolated && a.request.Source == "live" {
		a.OpenedUs = time.Now().UnixMicro()
	}
	a.pause()
}

func (a *answer) pause() {
	time.Sleep(a.request.PauseMs * time.Millisecond)
}
