// The program of ./reproduce. A proxy closes one connection while a River client starts.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

const (
	// The proxy recognizes the statements of Start by these texts.
	firstStatement  = "SELECT 1"
	listenStatement = `LISTEN "public.river_control"`
	// Ten times the default FetchPollInterval.
	patience = 10 * time.Second
	timeout  = time.Minute
)

var (
	socket    = flag.String("socket", "", "path of the Unix socket of PostgreSQL")
	isControl = flag.Bool("control", false, "close the connection at the first statement of Start")

	// Whether the proxy still has to close a connection.
	isArmed atomic.Bool
)

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

// startProxy returns the address of the proxy.
func startProxy(statement string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	exitOnError(err)
	go func() {
		for {
			client, err := listener.Accept()
			exitOnError(err)
			go forward(client, statement)
		}
	}()
	return listener.Addr().String()
}

func forward(client net.Conn, statement string) {
	defer client.Close()
	server, err := net.Dial("unix", *socket)
	exitOnError(err)
	defer server.Close()
	go func() {
		io.Copy(client, server)
		client.Close()
	}()
	buffer := make([]byte, 1<<16)
	for {
		length, err := client.Read(buffer)
		if err != nil {
			return
		}
		if bytes.Contains(buffer[:length], []byte(statement)) && isArmed.Swap(false) {
			fmt.Printf("the proxy closes the connection at %s\n", statement)
			return
		}
		server.Write(buffer[:length])
	}
}

type jobArgs struct{}

func (jobArgs) Kind() string { return "job" }

func main() {
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	statement := listenStatement
	if *isControl {
		statement = firstStatement
	}
	pool, err := pgxpool.New(ctx, "postgres://postgres@"+startProxy(statement)+"?sslmode=disable")
	exitOnError(err)
	driver := riverpgxv5.New(pool)
	migrator, err := rivermigrate.New(driver, nil)
	exitOnError(err)
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	exitOnError(err)

	worked := make(chan struct{})
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[jobArgs]) error {
		close(worked)
		return nil
	}))
	client, err := river.NewClient(driver, &river.Config{
		Queues:  map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 1}},
		Workers: workers,
	})
	exitOnError(err)

	isArmed.Store(true)
	err = client.Start(ctx)
	fmt.Println("Start returns", err)
	if isArmed.Load() {
		exitOnError(errors.New("the proxy did not see the statement"))
	}
	// This does nothing if the client regards itself as started.
	exitOnError(client.Start(ctx))
	fmt.Println("a second Start returns <nil>")

	inserted, err := client.Insert(ctx, jobArgs{}, nil)
	exitOnError(err)
	select {
	case <-worked:
		fmt.Println("OK: the client has worked the job")
	case <-client.Stopped():
		exitOnError(errors.New("the client has stopped"))
	case <-time.After(patience):
		job, err := client.JobGet(ctx, inserted.Job.ID)
		exitOnError(err)
		fmt.Printf("BUG: the client is running, but after %v the job is %s and has had %d attempts\n", patience, job.State, job.Attempt)
		os.Exit(1)
	}
}
