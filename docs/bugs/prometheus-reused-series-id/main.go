// The program of ./reproduce. It starts a database three times, and writes one new series after each start.
package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

const timestamp = 1_700_000_000_000

var (
	isControl = flag.Bool("control", false, "leave fast startup off at the last start")

	ctx     = context.Background()
	written = map[string]float64{}
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

func open(hasFastStartup bool) *tsdb.DB {
	options := tsdb.DefaultOptions()
	options.EnableMemorySnapshotOnShutdown = true
	options.EnableFastStartup = hasFastStartup
	db, err := tsdb.Open("data", nil, nil, options, nil)
	exitOnError(err)
	return db
}

func write(db *tsdb.DB, name string, value float64) {
	appender := db.Appender(ctx)
	id, err := appender.Append(0, labels.FromStrings("__name__", name), timestamp, value)
	exitOnError(err)
	exitOnError(appender.Commit())
	written[name] = value
	fmt.Printf("wrote %s = %v, which got the id %d\n", name, value, id)
}

// readAll asks for each series by its name, and returns its value.
func readAll(db *tsdb.DB) map[string]float64 {
	querier, err := db.Querier(math.MinInt64, math.MaxInt64)
	exitOnError(err)
	found := map[string]float64{}
	for name := range written {
		set := querier.Select(ctx, false, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", name))
		for set.Next() {
			samples := set.At().Iterator(nil)
			for samples.Next() != chunkenc.ValNone {
				_, found[name] = samples.At()
			}
			exitOnError(samples.Err())
		}
		exitOnError(set.Err())
	}
	exitOnError(querier.Close())
	return found
}

func main() {
	flag.Parse()
	db := open(true)
	write(db, "a", 1)
	exitOnError(db.Close())

	db = open(false)
	write(db, "b", 2)
	exitOnError(db.Close())

	db = open(!*isControl)
	write(db, "c", 3)
	found := readAll(db)
	exitOnError(db.Close())
	if !maps.Equal(found, written) {
		fmt.Printf("BUG: the queries returned %v instead of %v\n", found, written)
		os.Exit(1)
	}
	fmt.Println("OK: each query returned its own series")
}
