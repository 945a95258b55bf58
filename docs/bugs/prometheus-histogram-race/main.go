// The program of ./reproduce. It queries out-of-order histograms while it commits them, and again after a clean restart.
package main

import (
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
)

const (
	dataFolder       = "data"
	outOfOrderWindow = time.Hour
	seriesCount      = 3200
	wideBuckets      = 1000
	pollInterval     = time.Millisecond
	readers          = 16
	rounds           = 10
	// They keep the commit busy between its changes to the head and its write to the WBL.
	fillerSamples = 30_000

	wideTime, narrowTime, newestTime = 1000, 2000, 3000
)

var (
	isControl = flag.Bool("control", false, "query only after the commit")

	ctx = context.Background()
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

func open() *tsdb.DB {
	options := tsdb.DefaultOptions()
	options.OutOfOrderTimeWindow = outOfOrderWindow.Milliseconds()
	db, err := tsdb.Open(dataFolder, nil, nil, options, nil)
	exitOnError(err)
	return db
}

// newHistogram has one observation in its first bucket. The other buckets are empty.
func newHistogram(buckets int) *histogram.Histogram {
	deltas := make([]int64, buckets)
	deltas[0] = 1
	if buckets > 1 {
		deltas[1] = -1
	}
	return &histogram.Histogram{Count: 1, Sum: 1, PositiveSpans: []histogram.Span{{Length: uint32(buckets)}}, PositiveBuckets: deltas}
}

// appendToAll adds one new histogram to each series.
func appendToAll(db *tsdb.DB, timestamp int64, buckets int) storage.Appender {
	appender := db.Appender(ctx)
	for number := range seriesCount {
		series := labels.FromStrings("__name__", "latency", "id", strconv.Itoa(number), "reader", strconv.Itoa(number%readers))
		_, err := appender.AppendHistogram(0, series, timestamp, newHistogram(buckets), nil)
		exitOnError(err)
	}
	return appender
}

// query only lists the series, which already encodes their out-of-order samples.
func query(db *tsdb.DB, reader int) {
	querier, err := db.Querier(math.MinInt64, math.MaxInt64)
	exitOnError(err)
	set := querier.Select(ctx, false, nil, labels.MustNewMatcher(labels.MatchEqual, "reader", strconv.Itoa(reader)))
	for set.Next() {
	}
	exitOnError(set.Err())
	exitOnError(querier.Close())
}

func write(db *tsdb.DB) {
	exitOnError(appendToAll(db, newestTime, 1).Commit())
	exitOnError(appendToAll(db, wideTime, wideBuckets).Commit())
	appender := appendToAll(db, narrowTime, 1)
	filler := labels.FromStrings("__name__", "filler")
	for timestamp := range int64(fillerSamples) {
		_, err := appender.AppendHistogram(0, filler, timestamp, nil, newHistogram(1).ToFloat(nil))
		exitOnError(err)
	}

	var queries sync.WaitGroup
	if !*isControl {
		for reader := range readers {
			queries.Go(func() {
				// The filler reaches the head after the other samples of the commit.
				for db.Head().NumNativeHistogramSeries() <= seriesCount {
					time.Sleep(pollInterval)
				}
				query(db, reader)
			})
		}
	}
	exitOnError(appender.Commit())
	queries.Wait()
	queryAll(db)
}

func queryAll(db *tsdb.DB) {
	for reader := range readers {
		query(db, reader)
	}
}

func checkAfterRestart(round int) {
	db := open()
	defer func() {
		if cause := recover(); cause != nil {
			fmt.Printf("BUG: after the clean restart of round %d, a query panics: %v\n", round, cause)
			os.Exit(1)
		}
	}()
	queryAll(db)
	exitOnError(db.Close())
}

func main() {
	flag.Parse()
	// With a thread for each goroutine, they also meet on one core.
	runtime.GOMAXPROCS(readers + 1)
	for round := 1; round <= rounds; round++ {
		exitOnError(os.RemoveAll(dataFolder))
		db := open()
		write(db)
		exitOnError(db.Close())
		checkAfterRestart(round)
	}
	fmt.Printf("OK: all queries have succeeded in %d rounds\n", rounds)
}
