// A key-value store on NutsDB, with synced transactions. It exits after an error of the database.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net/http"
	"slices"
	"strings"

	"github.com/nutsdb/nutsdb"
)

type server struct {
	db      *nutsdb.DB
	padding string
}

func exitOn(err error) {
	if err != nil {
		log.Fatal("database error: ", err)
	}
}

func (s server) transact(w http.ResponseWriter, r *http.Request) {
	var steps []step
	if err := json.NewDecoder(r.Body).Decode(&steps); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	execute := s.db.View
	if slices.ContainsFunc(steps, step.writes) {
		execute = s.db.Update
	}
	err := execute(func(tx *nutsdb.Tx) error {
		for index := range steps {
			if err := (transaction{tx, s.padding}).run(&steps[index]); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, errRejected) {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	exitOn(err)
	json.NewEncoder(w).Encode(steps)
}

func (s server) merge() {
	// The automatic merges of NutsDB also go on after an error.
	log.Print("merge: ", s.db.Merge())
}

func createBuckets(tx *nutsdb.Tx) error {
	for _, structure := range []uint16{nutsdb.DataStructureBTree, nutsdb.DataStructureList, nutsdb.DataStructureSet} {
		if !tx.ExistBucket(structure, bucket) {
			exitOn(tx.NewBucket(structure, bucket))
		}
	}
	return nil
}

func main() {
	options := nutsdb.DefaultOptions
	address := flag.String("address", "", "address for clients")
	padding := flag.Int("padding", 0, "bytes that are stored with each value")
	mmap := flag.Bool("mmap", false, "RWMode is MMap")
	keysOnly := flag.Bool("keys-only", false, "EntryIdxMode is HintKeyAndRAMIdxMode")
	flag.Int64Var(&options.SegmentSize, "segment-bytes", options.SegmentSize, "SegmentSize")
	flag.IntVar(&options.HintKeyAndRAMIdxCacheSize, "cached-values", 0, "HintKeyAndRAMIdxCacheSize")
	flag.DurationVar(&options.MergeInterval, "merge-interval", options.MergeInterval, "MergeInterval")
	flag.BoolVar(&options.EnableMergeV2, "merge-v2", options.EnableMergeV2, "EnableMergeV2")
	flag.BoolVar(&options.EnableHintFile, "hint-files", options.EnableHintFile, "EnableHintFile")
	flag.Parse()
	if *mmap {
		options.RWMode = nutsdb.MMap
	}
	if *keysOnly {
		options.EntryIdxMode = nutsdb.HintKeyAndRAMIdxMode
	}

	db, err := nutsdb.Open(options, nutsdb.WithDir("kv"), nutsdb.WithSyncEnable(true))
	exitOn(err)
	exitOn(db.Update(createBuckets))
	s := server{db, strings.Repeat(" ", *padding)}
	http.HandleFunc("POST /txn", s.transact)
	http.HandleFunc("/merge", func(http.ResponseWriter, *http.Request) { go s.merge() })
	log.Fatal(http.ListenAndServe(*address, nil))
}
