// The program of ./reproduce. It deletes a series, and counts its samples before and after a clean restart.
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

// The first compaction is due just after 03:00.
const end = 3*time.Hour + 30*time.Minute

var (
	isControl = flag.Bool("control", false, "leave out CleanTombstones")

	ctx      = context.Background()
	midnight = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	matcher  = labels.MustNewMatcher(labels.MatchEqual, "__name__", "up")
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

func open() *tsdb.DB {
	db, err := tsdb.Open("data", nil, nil, tsdb.DefaultOptions(), nil)
	exitOnError(err)
	return db
}

func write(db *tsdb.DB) {
	for now := time.Duration(0); now < end; now += time.Minute {
		appender := db.Appender(ctx)
		_, err := appender.Append(0, labels.FromStrings("__name__", "up"), midnight.Add(now).UnixMilli(), 1)
		exitOnError(err)
		exitOnError(appender.Commit())
	}
	// The commits start the same work in the background. This call waits for it.
	exitOnError(db.Compact(ctx))
}

func countSamples(db *tsdb.DB) (count int) {
	querier, err := db.Querier(math.MinInt64, math.MaxInt64)
	exitOnError(err)
	set := querier.Select(ctx, false, nil, matcher)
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

func main() {
	flag.Parse()
	db := open()
	write(db)
	fmt.Printf("before the delete: samples %d, blocks %d\n", countSamples(db), len(db.Blocks()))
	exitOnError(db.Delete(ctx, math.MinInt64, math.MaxInt64, matcher))
	if !*isControl {
		exitOnError(db.CleanTombstones())
	}
	fmt.Printf("after the delete: samples %d, blocks %d\n", countSamples(db), len(db.Blocks()))
	exitOnError(db.Close())

	db = open()
	found := countSamples(db)
	exitOnError(db.Close())
	if found > 0 {
		fmt.Printf("BUG: %d deleted samples are back after a clean restart\n", found)
		os.Exit(1)
	}
	fmt.Println("OK: the samples stay deleted")
}
