// Tells the errors that a failing disk explains from those that nothing explains.

package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
)

// One failed write can cause any number of other errors, such as those of a closed file.
var hasDiskFailed atomic.Bool

// noteDiskError compares texts, because the library often only logs an error.
func noteDiskError(text string) {
	for _, code := range []syscall.Errno{syscall.EIO, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS} {
		if strings.Contains(text, code.Error()) {
			hasDiskFailed.Store(true)
		}
	}
}

func exitOn(err error) {
	if err != nil {
		log.Fatal("database error: ", err)
	}
}

func exitUnlessDiskFailed(cause string) {
	noteDiskError(cause)
	if !hasDiskFailed.Load() {
		log.Fatal("database error: ", cause)
	}
}

// exitOnPanic keeps net/http from going on after a panic, which may have left locks held.
func exitOnPanic() {
	if cause := recover(); cause != nil {
		fmt.Fprintf(os.Stderr, "panic: %v\n%s", cause, debug.Stack())
		os.Exit(2)
	}
}

// libraryLog watches the log, which is the only place where background work reports errors.
type libraryLog struct{}

func (libraryLog) Write(line []byte) (int, error) {
	noteDiskError(string(line))
	// Closing the database cancels its compactions.
	if bytes.Contains(line, []byte("compaction failed")) && !bytes.Contains(line, []byte("context canceled")) {
		exitUnlessDiskFailed(string(line))
	}
	// Out-of-order samples make this warning long, frequent and harmless.
	if bytes.Contains(line, []byte("Overlapping blocks found")) {
		return len(line), nil
	}
	return os.Stderr.Write(line)
}
