// The program of ./reproduce. It writes samples with one gap, and counts them before and after a clean restart.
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
	outOfOrderWindow = 10 * time.Minute
	lateness         = 30 * time.Second
	// The server's default: a tenth of the retention time.
	maxBlockDuration = 36 * time.Hour

	gapStart      = 4*time.Hour + 50*time.Minute
	gapEnd        = 6*time.Hour + 10*time.Minute
	controlGapEnd = 5*time.Hour + 50*time.Minute
	end           = 6*time.Hour + 30*time.Minute
)

var (
	isControl = flag.Bool("control", false, "end the gap at 05:50 instead of 06:10")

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
	options.OutOfOrderTimeWindow = outOfOrderWindow.Milliseconds()
	db, err := tsdb.Open("data", nil, nil, options, nil)
	exitOnError(err)
	return db
}

// write commits once a minute. The series `ordered` never gets an out-of-order sample.
func write(db *tsdb.DB, from, to time.Duration) {
	for now := from; now < to; now += time.Minute {
		appender := db.Appender(ctx)
		add := func(name string, at time.Duration) {
			_, err := appender.Append(0, labels.FromStrings("__name__", name), midnight.Add(at).UnixMilli(), 1)
			exitOnError(err)
		}
		add("ordered", now)
		add("unordered", now+lateness)
		add("unordered", now)
		exitOnError(appender.Commit())
		// The commit starts the same work in the background. This call waits for it.
		exitOnError(db.Compact(ctx))
	}
}

func countOrdered(db *tsdb.DB) (count int) {
	querier, err := db.Querier(math.MinInt64, math.MaxInt64)
	exitOnError(err)
	set := querier.Select(ctx, false, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", "ordered"))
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
	write(db, 0, gapStart)
	if *isControl {
		write(db, controlGapEnd, end)
	} else {
		write(db, gapEnd, end)
	}
	before := countOrdered(db)
	fmt.Printf("before the restart: %d samples\n", before)
	printBlocks(db)
	exitOnError(db.Close())

	db = open()
	after := countOrdered(db)
	fmt.Printf("after the restart: %d samples\n", after)
	exitOnError(db.Close())
	if after < before {
		fmt.Printf("BUG: a clean restart has lost %d in-order samples\n", before-after)
		os.Exit(1)
	}
	fmt.Println("OK: all samples are there")
}
