// A read-only copy that a restore in follow mode keeps up to date.

package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/benbjohnson/litestream"
)

const (
	followArgument = "follow"
	followerFolder = "follower"
	followerPath   = followerFolder + "/copy.db"
	// A follower exits while the replica is empty.
	followerDelay = 1500 * time.Millisecond
	// A follower can't resume if retention has overtaken it, so an operator would then begin again.
	exitsBeforeRestore = 2
	// A follower that fails releases its lock a moment before it exits.
	exitTime = time.Second
)

type follower struct {
	service
	// The process that has applied a transaction from after its start, and so repaired what a crash has left.
	recovered atomic.Pointer[process]
}

func newFollower() *follower {
	f := &follower{}
	f.command = func() *exec.Cmd { return program(os.Args[0], followArgument) }
	f.prepare = func(exits int) {
		if exits > 0 && exits%exitsBeforeRestore == 0 {
			discard(followerFolder)
		}
		exitOn(os.MkdirAll(followerFolder, 0o700))
	}
	return f
}

// follow is `litestream restore -f`, but exits with success: errors are by design, and must not look like crashes.
// It needs a process of its own, because file locks don't work within one.
func follow() {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	interval, err := time.ParseDuration(setting("FOLLOW_INTERVAL"))
	exitOn(err)
	options := litestream.NewRestoreOptions()
	options.OutputPath, options.Follow, options.FollowInterval = followerPath, true, interval
	if err := litestream.NewReplicaWithClient(nil, replicaClient()).Restore(ctx, options); err != nil {
		log.Print("the follower ends: ", err)
	}
}

func (f *follower) read() (*contents, error) {
	return readFile(followerPath, "_pragma=busy_timeout(2000)")
}

func (f *follower) check() (any, error) {
	p := f.process()
	if p == nil {
		return "skipped", nil
	}
	wasRecovered := f.recovered.Load() == p
	found, err := f.read()
	if errors.Is(err, errDamaged) && wasRecovered {
		time.Sleep(exitTime)
		if p.isRunning() && f.process() == p {
			return nil, violation(ruleFollower, "%v", err)
		}
	}
	if err != nil {
		return "unavailable", nil
	}
	if found.head() > p.started.UnixMicro() {
		f.recovered.Store(p)
	}
	return found.head(), nil
}
