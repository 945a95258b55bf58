// The kinds of transactions. Each only touches some pages, so later ones rarely hide a page that was lost.

package main

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"hash/crc32"
	random "math/rand/v2"
	"strconv"
	"time"
)

const (
	keys         = 300
	maxItemBytes = 1500
	bulkItems    = 30
	// Long enough for Litestream to meet an open transaction.
	slowTransaction = 150 * time.Millisecond
)

var errRolledBack = errors.New("rolled back")

var changes = map[string]func(*sql.Tx) error{
	"first": fill,
	"put":   func(tx *sql.Tx) error { return putItems(tx, 1) },
	// With a small cache, this one and the next write to the WAL before their end.
	"bulk": putSlowly,
	"rollback": func(tx *sql.Tx) error {
		if err := putSlowly(tx); err != nil {
			return err
		}
		return errRolledBack
	},
	// With auto_vacuum, the file shrinks.
	"delete": func(tx *sql.Tx) error {
		first := random.IntN(keys)
		if _, err := tx.Exec("DELETE FROM items WHERE key BETWEEN ? AND ?", first, first+random.IntN(keys/3)); err != nil {
			return err
		}
		_, err := tx.Exec("PRAGMA incremental_vacuum")
		return err
	},
	"index": func(tx *sql.Tx) error {
		_, err := tx.Exec(oneOf("CREATE INDEX IF NOT EXISTS checksums ON items (checksum)", "DROP INDEX IF EXISTS checksums"))
		return err
	},
}

func oneOf[T any](choices ...T) T { return choices[random.IntN(len(choices))] }

// fill creates the tables, and an item that never changes.
func fill(tx *sql.Tx) error {
	size, err := strconv.Atoi(setting("COLD_BYTES"))
	if err != nil {
		return err
	}
	if _, err := tx.Exec(schema); err != nil {
		return err
	}
	return put(tx, -1, size)
}

func putSlowly(tx *sql.Tx) error {
	defer time.Sleep(random.N(slowTransaction))
	return putItems(tx, 1+random.IntN(bulkItems))
}

func putItems(tx *sql.Tx, count int) error {
	for range count {
		if err := put(tx, random.IntN(keys), 1+random.IntN(maxItemBytes)); err != nil {
			return err
		}
	}
	return nil
}

func put(tx *sql.Tx, key, size int) error {
	body := make([]byte, size)
	_, _ = rand.Read(body)
	if _, err := tx.Exec("DELETE FROM items WHERE key = ?", key); err != nil {
		return err
	}
	_, err := tx.Exec("INSERT INTO items VALUES (?, ?, ?)", key, crc32.ChecksumIEEE(body), body)
	return err
}
