// A key-value store on Badger, with synced writes. It exits after an error of the database.
package main

import (
	"errors"
	"flag"
	"io"
	"log"
	"net/http"
	"strings"

	"github.com/dgraph-io/badger/v4"
)

// The manual recommends to rewrite a value log if half of it is garbage.
const discardRatio = 0.5

type server struct {
	db      *badger.DB
	padding string
}

func exitOn(err error) {
	if err != nil {
		log.Fatal("database error: ", err)
	}
}

// get returns the JSON text of a key, or "" if it has none.
func get(txn *badger.Txn, key []byte) string {
	item, err := txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return ""
	}
	exitOn(err)
	value, err := item.ValueCopy(nil)
	exitOn(err)
	return strings.TrimSpace(string(value))
}

func withElement(list, element string) string {
	if list == "" {
		return "[" + element + "]"
	}
	return strings.TrimSuffix(list, "]") + "," + element + "]"
}

func (s server) read(w http.ResponseWriter, r *http.Request) {
	txn := s.db.NewTransaction(false)
	defer txn.Discard()
	value := get(txn, []byte(r.URL.Path))
	if value == "" {
		w.WriteHeader(http.StatusNotFound)
	}
	io.WriteString(w, value)
}

func (s server) change(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	key, value := []byte(r.URL.Path), string(body)
	err = s.db.Update(func(txn *badger.Txn) error {
		switch r.Method {
		case http.MethodDelete:
			return txn.Delete(key)
		case http.MethodPost:
			value = withElement(get(txn, key), value)
		}
		return txn.Set(key, []byte(value+s.padding))
	})
	if errors.Is(err, badger.ErrConflict) {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	exitOn(err)
}

func (s server) collectGarbage() {
	// Most errors only say that there is nothing to do.
	log.Print("garbage collection: ", s.db.RunValueLogGC(discardRatio))
}

func (s server) check() {
	exitOn(s.db.VerifyChecksum())
	log.Print("the checksums are right")
}

func main() {
	options := badger.DefaultOptions(".").WithSyncWrites(true)
	address := flag.String("address", "", "address for clients")
	padding := flag.Int("padding", 0, "bytes that are stored with each value")
	flag.Int64Var(&options.MemTableSize, "memtable-bytes", options.MemTableSize, "MemTableSize")
	flag.Int64Var(&options.ValueThreshold, "value-threshold", options.ValueThreshold, "ValueThreshold")
	flag.Int64Var(&options.ValueLogFileSize, "value-log-bytes", options.ValueLogFileSize, "ValueLogFileSize")
	flag.IntVar(&options.NumLevelZeroTables, "level-zero-tables", options.NumLevelZeroTables, "NumLevelZeroTables")
	flag.Parse()

	db, err := badger.Open(options)
	exitOn(err)
	s := server{db, strings.Repeat(" ", *padding)}
	http.HandleFunc("GET /kv/", s.read)
	http.HandleFunc("/kv/", s.change)
	http.HandleFunc("/collect-garbage", func(http.ResponseWriter, *http.Request) { go s.collectGarbage() })
	http.HandleFunc("/check", func(http.ResponseWriter, *http.Request) { go s.check() })
	log.Fatal(http.ListenAndServe(*address, nil))
}
