// The program of ./reproduce. It lets the database merge three blocks, and one of them can't be deleted.
package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

const (
	// The server's default: a tenth of the retention time.
	maxBlockDuration = 36 * time.Hour
	// There are three blocks at this time, and the fourth one starts their merge.
	beforeMerge = 8 * time.Hour
	end         = 9*time.Hour + 30*time.Minute

	readOnlyMode = 0o555
)

var (
	isControl = flag.Bool("control", false, "leave the folder of the block writable")

	ctx      = context.Background()
	midnight = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

func open() *tsdb.DB {
	options := tsdb.DefaultOptions()
	options.MaxBlockDuration = maxBlockDuration.Milliseconds()
	db, err := tsdb.Open("data", nil, nil, options, nil)
	exitOnError(err)
	// The program calls `Compact` itself, to see its error.
	db.DisableCompactions()
	return db
}

func write(db *tsdb.DB, from, to time.Duration) {
	for now := from; now < to; now += time.Minute {
		appender := db.Appender(ctx)
		_, err := appender.Append(0, labels.FromStrings("__name__", "up"), midnight.Add(now).UnixMilli(), 1)
		exitOnError(err)
		exitOnError(appender.Commit())
	}
}

func countSamples(db *tsdb.DB) (count int) {
	querier, err := db.Querier(math.MinInt64, math.MaxInt64)
	exitOnError(err)
	set := querier.Select(ctx, false, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", "up"))
	for set.Next() {
		samples := set.At().Iterator(nil)
		for samples.Next() != chunkenc.ValNone {
			count++
		}
		exitOnError(samples.Err())
	}
	exitOnError(set.Err())
	exitOnError(querier.Close())
	return count
}

func printBlocks(db *tsdb.DB) {
	clock := func(timestamp int64) string { return time.UnixMilli(timestamp).UTC().Format("15:04") }
	for _, block := range db.BlockMetas() {
		fmt.Printf("  block from %s to %s, hints %v\n", clock(block.MinTime), clock(block.MaxTime), block.Compaction.Hints)
	}
}

func main() {
	flag.Parse()
	db := open()
	write(db, 0, beforeMerge)
	exitOnError(db.Compact(ctx))
	write(db, beforeMerge, end)
	before := countSamples(db)
	fmt.Printf("before the compaction: %d samples\n", before)
	printBlocks(db)

	if !*isControl {
		blocks := db.Blocks()
		exitOnError(os.Chmod(blocks[len(blocks)-1].Dir(), readOnlyMode))
	}
	fmt.Println("Compact returns:", db.Compact(ctx))
	exitOnError(db.Close())

	db = open()
	after := countSamples(db)
	fmt.Printf("after a restart: %d samples\n", after)
	printBlocks(db)
	exitOnError(db.Close())
	if after < before {
		fmt.Printf("BUG: the failed compaction has lost %d samples\n", before-after)
		os.Exit(1)
	}
	fmt.Println("OK: all samples are there")
}
