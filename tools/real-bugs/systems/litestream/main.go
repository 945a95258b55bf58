// An application on SQLite that runs Litestream beside it, and checks what can be restored.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Shorter than the deadline of clients.
const requestTimeout = 6 * time.Second

type app struct {
	source   *source
	promises *promises
	daemon   *service
	follower *follower
	// Held by whoever stops Litestream, or needs it to run.
	maintenance sync.Mutex
	// In microseconds.
	idleUntil, lastRestore atomic.Int64
}

func setting(name string) string {
	value, exists := os.LookupEnv(name)
	if !exists {
		log.Fatal("missing environment variable ", name)
	}
	return value
}

func exitOn(err error) {
	if err != nil {
		log.Fatal("application error: ", err)
	}
}

// violation logs a line that ../litestream.toml lists in `fail_on_log`, and the evidence below it.
func violation(rule, format string, values ...any) error {
	log.Printf("violation: %s\nevidence: %s", rule, fmt.Sprintf(format, values...))
	return errors.New(rule)
}

func handle(pattern string, operation func(context.Context, *http.Request) (any, error)) {
	http.HandleFunc(pattern, func(response http.ResponseWriter, request *http.Request) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		result, err := operation(ctx, request)
		if err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
			return
		}
		_ = json.NewEncoder(response).Encode(result)
	})
}

func (a *app) route() {
	handle("POST /write/{kind}", func(_ context.Context, request *http.Request) (any, error) {
		if time.Now().UnixMicro() < a.idleUntil.Load() {
			return "skipped", nil
		}
		return a.source.write(request.PathValue("kind"))
	})
	handle("POST /operate", func(context.Context, *http.Request) (any, error) { return a.operate(), nil })
	handle("POST /checkpoint", func(context.Context, *http.Request) (any, error) { return a.checkpoint() })
	handle("POST /sync", func(ctx context.Context, _ *http.Request) (any, error) { return a.sync(ctx) })
	handle("GET /restore", func(ctx context.Context, _ *http.Request) (any, error) {
		if !a.isRestoreDue() {
			return "skipped", nil
		}
		return a.checkLatest(ctx)
	})
	for _, kind := range []string{"txid", "time", "stored"} {
		handle("POST /restore-"+kind, func(ctx context.Context, _ *http.Request) (any, error) { return a.checkPoint(ctx, kind) })
	}
	handle("POST /read-follower", func(context.Context, *http.Request) (any, error) { return a.follower.check() })
	handle("GET /lag/replica", func(ctx context.Context, _ *http.Request) (any, error) {
		return a.lag(func() (*contents, error) { return checkRestore(ctx, point{}) })
	})
	handle("GET /lag/follower", func(context.Context, *http.Request) (any, error) { return a.lag(a.follower.read) })
	for name, task := range a.tasks() {
		handle("POST /tasks/"+name, func(context.Context, *http.Request) (any, error) {
			a.maintenance.Lock()
			defer a.maintenance.Unlock()
			return name, task()
		})
	}
}

// lag says how a copy differs from the source, and is empty if it does not.
func (a *app) lag(read func() (*contents, error)) (string, error) {
	head, err := a.source.head()
	if err != nil {
		return "", err
	}
	found, err := read()
	if err != nil {
		return err.Error(), nil
	}
	if found.head() != head {
		return fmt.Sprintf("its last transaction is %d instead of %d", found.head(), head), nil
	}
	return "", nil
}

func main() {
	if slices.Contains(os.Args[1:], followArgument) {
		follow()
		return
	}
	// The library logs each step of a restore. SetDefault also redirects the package log.
	slog.SetDefault(slog.New(slog.DiscardHandler))
	log.SetOutput(os.Stderr)
	log.SetFlags(0)
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)

	a := &app{source: &source{}, promises: loadPromises(), daemon: newDaemon(), follower: newFollower()}
	exitOn(os.MkdirAll(checkFolder, 0o700))
	a.openSource()
	a.daemon.start()
	if setting("FOLLOW") == "true" {
		time.AfterFunc(followerDelay, func() {
			a.maintenance.Lock()
			defer a.maintenance.Unlock()
			a.follower.start()
		})
	}
	a.route()
	go func() { exitOn(http.ListenAndServe(setting("ADDRESS"), nil)) }()

	<-stop
	a.maintenance.Lock()
	_ = a.follower.stop(syscall.SIGTERM)
	// The order of `replicate -exec`: the application ends first.
	head, err := a.source.head()
	a.source.close()
	if a.daemon.stop(syscall.SIGTERM) == nil && err == nil {
		a.promises.add(a.promises.epoch(), mark{head: head, by: "a shutdown"})
	}
}
