// The program of ./reproduce. It kills one copy of itself in a large commit, and another one while that repairs the WAL.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/wlog"
)

const (
	dataFolder     = "data"
	segment        = dataFolder + "/wal/00000000"
	renamedSegment = segment + ".repair"
	// A process creates this file when it has nothing left to do.
	doneFile = "done"

	scrapeInterval = 15 * time.Second
	scrapes        = 400
	scrapedSeries  = 1000
	largeSeries    = 10_000
	labelBytes     = 1000
	// The scrapes fill less than this, and the large commit more.
	killAtBytes = 6_000_000

	maxAttempts  = 20
	pollInterval = 100 * time.Microsecond
	timeout      = time.Minute
)

var (
	isControl = flag.Bool("control", false, "kill the second process after its repair")
	role      = flag.String("role", "", "be a process that is killed: `write` or `open`")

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
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	db, err := tsdb.Open(dataFolder, logger, nil, tsdb.DefaultOptions(), nil)
	exitOnError(err)
	return db
}

func commit(db *tsdb.DB, scrape int, name string, seriesCount int, padding string) {
	timestamp := midnight.Add(time.Duration(scrape) * scrapeInterval).UnixMilli()
	appender := db.Appender(ctx)
	for number := range seriesCount {
		_, err := appender.Append(0, labels.FromStrings("__name__", name, "id", strconv.Itoa(number)+padding), timestamp, 1)
		exitOnError(err)
	}
	exitOnError(appender.Commit())
}

func play(role string) {
	db := open()
	if role == "write" {
		for scrape := range scrapes {
			commit(db, scrape, "scraped", scrapedSeries, "")
		}
		commit(db, scrapes, "large", largeSeries, strings.Repeat("x", labelBytes))
	}
	exitOnError(os.WriteFile(doneFile, nil, 0o600))
	time.Sleep(timeout)
}

// size returns 0 for a missing file.
func size(path string) int64 {
	file, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return file.Size()
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// runAndKill kills the process as soon as that is due, and at the latest when it is done.
func runAndKill(role string, isDue func() bool) {
	exitOnError(os.RemoveAll(doneFile))
	child := exec.Command(os.Args[0], "--role", role)
	child.Stderr = os.Stderr
	exitOnError(child.Start())
	for deadline := time.Now().Add(timeout); !isDue() && !exists(doneFile); time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			exitOnError(errors.Join(errors.New("the process has not finished"), child.Process.Kill()))
		}
	}
	exitOnError(child.Process.Kill())
	_, err := child.Process.Wait()
	exitOnError(err)
}

func isTorn() bool {
	file, err := os.Open(segment)
	exitOnError(err)
	defer file.Close()
	records := wlog.NewReader(file)
	for records.Next() {
	}
	return records.Err() != nil && strings.Contains(records.Err().Error(), "last record is torn")
}

// killTwice says whether both kills have hit their moments.
func killTwice() bool {
	exitOnError(os.RemoveAll(dataFolder))
	runAndKill("write", func() bool { return size(segment) > killAtBytes })
	if !isTorn() {
		return false
	}
	fmt.Printf("kill 1 has torn the last record: the segment has %d bytes\n", size(segment))
	runAndKill("open", func() bool { return !*isControl && exists(renamedSegment) })
	fmt.Printf("kill 2: the segment has %d bytes, and %s has %d\n", size(segment), renamedSegment, size(renamedSegment))
	return *isControl || exists(renamedSegment)
}

func countScraped(db *tsdb.DB) (count int) {
	querier, err := db.Querier(math.MinInt64, math.MaxInt64)
	exitOnError(err)
	set := querier.Select(ctx, false, nil, labels.MustNewMatcher(labels.MatchEqual, "__name__", "scraped"))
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
	if *role != "" {
		play(*role)
		return
	}
	for attempt := 1; !killTwice(); attempt++ {
		if attempt == maxAttempts {
			exitOnError(errors.New("the kills have missed their moments"))
		}
	}

	db := open()
	found := countScraped(db)
	exitOnError(db.Close())
	const committed = scrapes * scrapedSeries
	if found < committed {
		fmt.Printf("BUG: the database opens, but has only %d of %d committed samples\n", found, committed)
		os.Exit(1)
	}
	fmt.Println("OK: all samples are there")
}
