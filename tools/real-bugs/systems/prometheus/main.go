// A server around the time series database of Prometheus. traffic.py chooses its requests, and rules.py checks the responses.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/prometheus/prometheus/tsdb"
)

const (
	dataFolder      = "db"
	zeroedFileError = "invalid magic number 0"
)

// A client that gives up must not cancel its request halfway.
var ctx = context.Background()

type database struct {
	// Each use of `db` holds a read lock, so that it can be closed and opened again.
	lifetime sync.RWMutex
	db       *tsdb.DB
	// Each appender holds a read lock.
	ingestion sync.RWMutex
	batches   openBatches
	// From the numbers of series to their last `storage.SeriesRef`.
	references sync.Map
}

func (d *database) open() {
	db, err := tsdb.Open(dataFolder, logger, nil, newOptions(), nil)
	if err != nil && strings.HasSuffix(err.Error(), zeroedFileError) && strings.Contains(err.Error(), "chunks_head") {
		log.Print("discarding the head: ", err)
		discardHead()
		db, err = tsdb.Open(dataFolder, logger, nil, newOptions(), nil)
	}
	exitOn(err)
	d.db = db
	d.references.Clear()
}

// discardHead is the manual's last resort. Unless the power has failed, rules.py reports the lost samples.
func discardHead() {
	// The damaged folder goes last, so that the next start continues after a crash.
	for _, pattern := range []string{"chunk_snapshot.*", "wbl", "wal", "chunks_head"} {
		paths, err := filepath.Glob(filepath.Join(dataFolder, pattern))
		exitOn(err)
		for _, path := range paths {
			exitOn(os.RemoveAll(path))
		}
	}
}

func handle[Request, Response any](pattern string, handler func(Request) (Response, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		defer exitOnPanic()
		var request Request
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		response, err := handler(request)
		if err != nil {
			exitUnlessDiskFailed(r.URL.Path + ": " + err.Error())
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		body, err := json.Marshal(response)
		exitOn(err)
		w.Write(body)
	})
}

func main() {
	log.SetFlags(0)
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	d := &database{}
	logOptions()
	d.open()
	handle("POST /commit", d.commit)
	handle("POST /erase", d.erase)
	handle("POST /query", d.query)
	handle("POST /maintain", d.maintain)
	go func() { log.Fatal(http.ListenAndServe(setting("ADDRESS"), nil)) }()

	<-stop
	d.lifetime.Lock()
	exitOn(d.db.Close())
}
