// The schema has checksums, so a database with pages from different transactions shows that by itself.

package main

import (
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"
)

// The id of a transaction is the time of its start in microseconds.
const schema = `
CREATE TABLE IF NOT EXISTS totals (checksums INTEGER, ids INTEGER);
CREATE TABLE IF NOT EXISTS transactions (id INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS items (key INTEGER PRIMARY KEY, checksum INTEGER, body BLOB);
CREATE TRIGGER IF NOT EXISTS added AFTER INSERT ON items BEGIN UPDATE totals SET checksums = checksums + new.checksum; END;
CREATE TRIGGER IF NOT EXISTS removed AFTER DELETE ON items BEGIN UPDATE totals SET checksums = checksums - old.checksum; END;
CREATE TRIGGER IF NOT EXISTS logged AFTER INSERT ON transactions BEGIN UPDATE totals SET ids = (ids | new.id) - (ids & new.id); END;
INSERT INTO totals SELECT 0, 0 WHERE NOT EXISTS (SELECT * FROM totals);`

var errDamaged = errors.New("damaged")

// contents has the transactions of an intact database, in their order.
type contents struct{ ids []int64 }

func (c *contents) head() int64 {
	if len(c.ids) == 0 {
		return 0
	}
	return c.ids[len(c.ids)-1]
}

func (c *contents) has(id int64) bool { return id == 0 || slices.Contains(c.ids, id) }

func readFile(path, options string) (*contents, error) {
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro&"+options)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	return readContents(db)
}

// readContents returns errDamaged unless the database is exactly what one transaction has left.
func readContents(db *sql.DB) (*contents, error) {
	tx, err := db.Begin()
	if err != nil {
		return nil, classify(err)
	}
	defer tx.Rollback()
	found, err := verify(tx)
	return found, classify(err)
}

func classify(err error) error {
	const primaryCode = 0xff
	damage := []int{codes.SQLITE_CORRUPT, codes.SQLITE_NOTADB, codes.SQLITE_ERROR}
	var cause *sqlite.Error
	if errors.As(err, &cause) && slices.Contains(damage, cause.Code()&primaryCode) || errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("%w: %v", errDamaged, err)
	}
	return err
}

func verify(tx *sql.Tx) (*contents, error) {
	var report string
	if err := tx.QueryRow("PRAGMA integrity_check(1)").Scan(&report); err != nil {
		return nil, err
	}
	if report != "ok" {
		return nil, fmt.Errorf("%w: %q", errDamaged, report)
	}
	var checksums, ids, id int64
	if err := tx.QueryRow("SELECT checksums, ids FROM totals").Scan(&checksums, &ids); err != nil {
		return nil, err
	}
	var body sql.RawBytes
	if err := eachRow(tx, "SELECT body FROM items", &body, func() { checksums -= int64(crc32.ChecksumIEEE(body)) }); err != nil {
		return nil, err
	}
	found := &contents{}
	err := eachRow(tx, "SELECT id FROM transactions ORDER BY id", &id, func() {
		ids ^= id
		found.ids = append(found.ids, id)
	})
	if err == nil && (checksums != 0 || ids != 0) {
		return nil, fmt.Errorf("%w: the rows don't match their totals after transaction %d", errDamaged, found.head())
	}
	return found, err
}

func eachRow(tx *sql.Tx, query string, column any, visit func()) error {
	rows, err := tx.Query(query)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(column); err != nil {
			return err
		}
		visit()
	}
	return rows.Err()
}
