// The steps of ./reproduce. No fault is involved.
package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/akrylysov/pogreb"
)

// With this many keys, some buckets overflow, whatever the random seed of the hash function is.
const keyCount = 20000

// check panics, so that an unexpected error exits with 2.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func key(number int) []byte {
	return fmt.Appendf(nil, "key-%05d", number)
}

func deleteEvenKeys(db *pogreb.DB) {
	for number := 0; number < keyCount; number += 2 {
		check(db.Delete(key(number)))
	}
}

func updateOddKeys(db *pogreb.DB) {
	for number := 1; number < keyCount; number += 2 {
		check(db.Put(key(number), []byte("new")))
	}
}

func main() {
	isControl := len(os.Args) > 1
	pogreb.SetLogger(log.New(io.Discard, "", 0))
	db, err := pogreb.Open("db", nil)
	check(err)

	for number := range keyCount {
		check(db.Put(key(number), []byte("old")))
	}
	if isControl {
		updateOddKeys(db)
		deleteEvenKeys(db)
	} else {
		deleteEvenKeys(db)
		updateOddKeys(db)
	}

	survivors := 0
	for number := 1; number < keyCount; number += 2 {
		check(db.Delete(key(number)))
		value, err := db.Get(key(number))
		check(err)
		if value != nil {
			survivors++
		}
	}
	check(db.Close())

	if survivors > 0 {
		fmt.Printf("BUG: %d of %d keys still have a value after Delete\n", survivors, keyCount/2)
		os.Exit(1)
	}
	fmt.Printf("OK: all %d deleted keys are gone\n", keyCount/2)
}
