// Opens the source, and replaces it by a restore.

package main

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"
)

const (
	// Exists once the source has its tables. From then on, a missing source is restored.
	createdPath   = "created"
	trashFolder   = "trash"
	stagingFolder = "staging"
	// Lets S3 finish the requests of a killed Litestream: only one may write to a replica.
	failoverTime = time.Second
)

func exists(path string) bool {
	_, err := os.Stat(path)
	if !errors.Is(err, fs.ErrNotExist) {
		exitOn(err)
	}
	return err == nil
}

func syncFile(path string) {
	file, err := os.Open(path)
	exitOn(err)
	defer file.Close()
	exitOn(file.Sync())
}

// discard removes a folder at once, also if the node crashes.
func discard(folder string) {
	trash := trashFolder + "-" + folder
	exitOn(os.RemoveAll(trash))
	if exists(folder) {
		exitOn(os.Rename(folder, trash))
		syncFile(".")
		exitOn(os.RemoveAll(trash))
	}
}

func (a *app) openSource() {
	exitOn(os.MkdirAll(liveFolder, 0o700))
	isCreated := exists(createdPath)
	isLost := isCreated && !exists(sourcePath)
	for isLost && command("restore", "-if-replica-exists", "-if-db-not-exists", "-integrity-check", setting("INTEGRITY_CHECK"), "-o", sourcePath, setting("REPLICA_URL")).Run() != nil {
		time.Sleep(restartDelay)
	}
	if isCreated && !exists(sourcePath) {
		a.checkSource(&contents{}, nil)
		exitOn(os.Remove(createdPath))
		syncFile(".")
		isCreated = false
	}
	// After a kill, SQLite shows a commit that a power loss could still undo.
	if exists(sourcePath + "-wal") {
		syncFile(sourcePath + "-wal")
	}
	a.source.open()
	if isCreated {
		exitOn(a.source.use(func(db *sql.DB) error {
			a.checkSource(readContents(db))
			return nil
		}))
		return
	}
	_, err := a.source.write("first")
	exitOn(err)
	syncFile(sourcePath + "-wal")
	syncFile(liveFolder)
	exitOn(os.WriteFile(createdPath, nil, 0o600))
	syncFile(".")
}

func (a *app) checkSource(found *contents, err error) {
	if errors.Is(err, errDamaged) {
		err = violation(ruleSource, "%v", err)
	}
	exitOn(err)
	if promised := a.promises.latest(); !found.has(promised.head) {
		_ = violation(ruleComplete, "the source ends with %d, and lacks %d from %s", found.head(), promised.head, promised.by)
	}
}

// loseDisk is the disaster that Litestream is for.
func (a *app) loseDisk() error {
	_ = a.daemon.stop(crashSignal)
	a.source.close()
	a.promises.beginEpoch()
	discard(liveFolder)
	time.Sleep(failoverTime)
	a.openSource()
	a.daemon.start()
	return nil
}

// rollBack goes on from an earlier point, as after a mistake of the application.
func (a *app) rollBack() error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	discard(stagingFolder)
	target, err := storedPoint(ctx)
	if err != nil || restore(ctx, target, stagingFolder+"/app.db") != nil {
		return nil
	}
	_ = a.daemon.stop(syscall.SIGTERM)
	a.source.close()
	a.promises.forget()
	discard(liveFolder)
	exitOn(os.Rename(stagingFolder, liveFolder))
	syncFile(".")
	a.openSource()
	a.daemon.start()
	return nil
}
