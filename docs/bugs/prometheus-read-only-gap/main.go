// The program of ./reproduce. It writes samples, and counts them with the normal and with the read-only database.
package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

const (
	dataFolder       = "data"
	outOfOrderWindow = 10 * time.Minute
	lateSampleAt     = 2*time.Hour + 30*time.Minute
	lateness         = 30 * time.Second
	// The first compaction is due just after 03:00.
	end = 3*time.Hour + 50*time.Minute
)

var (
	isControl = flag.Bool("control", false, "leave out the out-of-order sample")

	ctx      = context.Background()
	midnight = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

func commit(db *tsdb.DB, name string, at time.Duration) {
	appender := db.Appender(ctx)
	_, err := appender.Append(0, labels.FromStrings("__name__", name), midnight.Add(at).UnixMilli(), 1)
	exitOnError(err)
	exitOnError(appender.Commit())
}

func countOrdered(db storage.Queryable) (count int) {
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
	options := tsdb.DefaultOptions()
	options.OutOfOrderTimeWindow = outOfOrderWindow.Milliseconds()
	db, err := tsdb.Open(dataFolder, nil, nil, options, nil)
	exitOnError(err)
	for now := time.Duration(0); now < end; now += time.Minute {
		commit(db, "ordered", now)
		commit(db, "other", now)
		if now == lateSampleAt && !*isControl {
			commit(db, "other", now-lateness)
		}
	}
	// The commits start the same work in the background. This call waits for it.
	exitOnError(db.Compact(ctx))
	written := countOrdered(db)
	fmt.Printf("the database returns %d samples\n", written)
	printBlocks(db)
	exitOnError(db.Close())

	readOnly, err := tsdb.OpenDBReadOnly(dataFolder, "", nil)
	exitOnError(err)
	found := countOrdered(readOnly)
	exitOnError(readOnly.Close())
	if found < written {
		fmt.Printf("BUG: the read-only database returns only %d samples, and no error\n", found)
		os.Exit(1)
	}
	fmt.Println("OK: the read-only database returns all samples")
}
