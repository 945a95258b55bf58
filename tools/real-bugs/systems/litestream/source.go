// The database that the application writes, and Litestream replicates.

package main

import (
	"database/sql"
	"errors"
	"sync"
	"time"
)

const (
	liveFolder = "live"
	sourcePath = liveFolder + "/app.db"
)

var errClosed = errors.New("the database is closed")

type source struct {
	// Held during a whole transaction, so nobody misses a commit that Litestream has already read from the WAL.
	mutex sync.Mutex
	db    *sql.DB
	// A commit has failed, and may be in the WAL all the same.
	uncertain bool
}

func connect(pragmas string) (*sql.DB, error) {
	db, err := sql.Open("sqlite", "file:"+sourcePath+"?_txlock=immediate&"+pragmas)
	if err == nil {
		db.SetMaxOpenConns(1)
	}
	return db, err
}

func (s *source) open() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	db, err := connect("_pragma=busy_timeout(5000)")
	exitOn(err)
	s.db = db
	_, err = db.Exec(setting("PRAGMAS"))
	exitOn(err)
}

func (s *source) close() {
	_ = s.use(func(db *sql.DB) error {
		s.db = nil
		return db.Close()
	})
}

func (s *source) use(action func(*sql.DB) error) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.db == nil {
		return errClosed
	}
	return action(s.db)
}

func (s *source) head() (id int64, err error) {
	err = s.use(func(db *sql.DB) error {
		return db.QueryRow("SELECT coalesce(max(id), 0) FROM transactions").Scan(&id)
	})
	return id, err
}

// lacks is only true if the transaction is certainly not in the database.
func (s *source) lacks(id int64) bool {
	err := s.use(func(db *sql.DB) error {
		if s.uncertain || id == 0 {
			return nil
		}
		return db.QueryRow("SELECT id FROM transactions WHERE id = ?", id).Scan(&id)
	})
	return errors.Is(err, sql.ErrNoRows)
}

func (s *source) write(kind string) (id int64, err error) {
	err = s.use(func(db *sql.DB) error {
		tx, err := db.Begin()
		if err != nil {
			return err
		}
		defer tx.Rollback()
		id = time.Now().UnixMicro()
		if err := changes[kind](tx); err != nil {
			return err
		}
		if _, err := tx.Exec("INSERT INTO transactions VALUES (?)", id); err != nil {
			return err
		}
		err = tx.Commit()
		s.uncertain = s.uncertain || err != nil
		return err
	})
	if errors.Is(err, errRolledBack) {
		return 0, nil
	}
	return id, err
}
