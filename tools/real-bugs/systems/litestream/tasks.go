// What an operator or the application may do while clients write. ../litestream.toml makes each a fault.

package main

import (
	"context"
	"log"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"
)

const (
	maxDowntime = 2 * time.Second
	maxReadTime = 4 * time.Second
	// Longer than the small retention periods.
	maxIdleTime = 12 * time.Second
)

func (a *app) tasks() map[string]func() error {
	return map[string]func() error{
		"restart":         func() error { return a.withoutDaemon(syscall.SIGTERM, stayDown) },
		"kill-litestream": func() error { return a.withoutDaemon(crashSignal, stayDown) },
		"reset":           func() error { return a.withoutDaemon(syscall.SIGTERM, a.reset) },
		"once":            func() error { return a.withoutDaemon(syscall.SIGTERM, a.replicateOnce) },
		"suspend":         func() error { return a.suspend("stop", "start", controlRequest{}) },
		"register": func() error {
			return a.suspend("unregister", "register", controlRequest{ReplicaURL: setting("REPLICA_URL")})
		},
		"lose-disk":        a.loseDisk,
		"roll-back":        a.rollBack,
		"restart-follower": a.restartFollower,
		"reconnect":        a.reconnect,
		"long-read":        longRead,
		"idle":             a.idle,
	}
}

var operatorTasks = map[string][]string{
	"restarts":  {"restart", "kill-litestream", "kill-litestream", "suspend", "register", "once", "restart-follower"},
	"disasters": {"lose-disk", "lose-disk", "reset", "roll-back", "idle"},
	"any":       slices.Sorted(maps.Keys((*app)(nil).tasks())),
}

// operate begins a task in the background, and returns its name.
func (a *app) operate() string {
	names := operatorTasks[setting("OPERATOR")]
	if len(names) == 0 || !a.maintenance.TryLock() {
		return "skipped"
	}
	name := oneOf(names...)
	go func() {
		defer a.maintenance.Unlock()
		log.Print("task: ", name)
		_ = a.tasks()[name]()
	}()
	return name
}

func stayDown() { time.Sleep(rand.N(maxDowntime)) }

// checkNow looks at the replica before another sync can repair it. A violation is in the log.
func (a *app) checkNow() {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_, _ = a.checkLatest(ctx)
}

func (a *app) withoutDaemon(signal syscall.Signal, action func()) error {
	if a.replicate("a shutdown", func() (uint64, error) { return 0, a.daemon.stop(signal) }) == nil {
		a.checkNow()
	}
	action()
	a.daemon.start()
	return nil
}

// A reset gives up the earlier points: https://litestream.io/reference/reset/
func (a *app) reset() {
	a.promises.beginEpoch()
	// An error only leaves files that the next start has to cope with.
	_ = command("reset", "-config", configPath, absolute(sourcePath)).Run()
}

func (a *app) replicateOnce() {
	flags := oneOf([]string{}, []string{"-force-snapshot"}, []string{"-force-snapshot", "-enforce-retention"})
	once := command(append([]string{"replicate", "-config", configPath, "-once"}, flags...)...)
	if a.replicate("replicate -once", func() (uint64, error) { return 0, once.Run() }) == nil {
		a.checkNow()
	}
}

// suspend takes the database from the running daemon, which includes a final sync, and gives it back.
func (a *app) suspend(end, resume string, arguments controlRequest) error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	err := a.replicate(end, func() (uint64, error) {
		_, err := control(ctx, end, controlRequest{})
		return 0, err
	})
	if err == nil {
		a.checkNow()
		stayDown()
		_, err = control(ctx, resume, arguments)
	}
	// After an error, only a restart makes sure that the database is replicated.
	if err != nil {
		_ = a.daemon.stop(syscall.SIGTERM)
		a.daemon.start()
	}
	return nil
}

func (a *app) restartFollower() error {
	if a.follower.process() != nil {
		_ = a.follower.stop(oneOf(syscall.SIGTERM, crashSignal))
		stayDown()
		a.follower.start()
	}
	return nil
}

func (a *app) reconnect() error {
	a.source.close()
	a.source.open()
	return nil
}

// longRead keeps checkpoints from finishing.
func longRead() error {
	db, err := connect("_pragma=busy_timeout(5000)")
	if err != nil {
		return err
	}
	defer db.Close()
	rows, err := db.Query("SELECT id FROM transactions")
	if err != nil {
		return err
	}
	defer rows.Close()
	rows.Next()
	time.Sleep(rand.N(maxReadTime))
	return nil
}

// idle returns at once, so that the next faults meet a database without writes.
func (a *app) idle() error {
	a.idleUntil.Store(time.Now().Add(rand.N(maxIdleTime)).UnixMicro())
	return nil
}
