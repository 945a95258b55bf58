// Restarts a cluster of one node, and exports a snapshot as soon as the library accepts the request.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/lni/dragonboat/v3"
	"github.com/lni/dragonboat/v3/config"
	sm "github.com/lni/dragonboat/v3/statemachine"
)

const (
	clusterID      = 1
	nodeID         = 1
	restarts       = 5 // the export races with the first tick
	rttMillisecond = 100
	retryInterval  = 5 * time.Millisecond
	timeout        = 30 * time.Second
)

// check panics, so that an unexpected error exits with 2.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// stateless is a state machine that ignores all commands.
type stateless struct{}

func (stateless) Update([]byte) (sm.Result, error) { return sm.Result{}, nil }
func (stateless) Lookup(any) (any, error)          { return nil, nil }
func (stateless) Close() error                     { return nil }

func (stateless) SaveSnapshot(io.Writer, sm.ISnapshotFileCollection, <-chan struct{}) error {
	return nil
}

func (stateless) RecoverFromSnapshot(io.Reader, []sm.SnapshotFile, <-chan struct{}) error {
	return nil
}

func freeAddress() string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	check(listener.Close())
	return listener.Addr().String()
}

func start(address string, initialMembers map[uint64]string) *dragonboat.NodeHost {
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{NodeHostDir: "raft", RaftAddress: address, RTTMillisecond: rttMillisecond})
	check(err)
	create := func(_, _ uint64) sm.IStateMachine { return stateless{} }
	check(host.StartCluster(initialMembers, false, create, config.Config{ClusterID: clusterID, NodeID: nodeID, HeartbeatRTT: 1, ElectionRTT: 10}))
	return host
}

// retry repeats a request while the library calls its error temporary.
func retry(request func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := request(ctx)
	for dragonboat.IsTempError(err) && ctx.Err() == nil {
		time.Sleep(retryInterval)
		err = request(ctx)
	}
	check(err)
}

func write(host *dragonboat.NodeHost) {
	retry(func(ctx context.Context) error {
		_, err := host.SyncPropose(ctx, host.GetNoOPSession(clusterID), []byte("command"))
		return err
	})
}

func read(host *dragonboat.NodeHost) {
	retry(func(ctx context.Context) error {
		_, err := host.SyncRead(ctx, clusterID, nil)
		return err
	})
}

func export(host *dragonboat.NodeHost) {
	folder, err := os.MkdirTemp(".", "export-")
	check(err)
	retry(func(ctx context.Context) error {
		_, err := host.SyncRequestSnapshot(ctx, clusterID, dragonboat.SnapshotOption{Exported: true, ExportPath: folder})
		return err
	})
}

func main() {
	isControl := flag.Bool("control", false, "read before each export")
	flag.Parse()

	address := freeAddress()
	host := start(address, map[uint64]string{nodeID: address})
	write(host)
	host.Stop()
	for restart := 1; restart <= restarts; restart++ {
		fmt.Println("restart", restart)
		host = start(address, nil)
		if *isControl {
			read(host)
		}
		export(host)
		host.Stop()
	}
	fmt.Printf("OK: the node exported a snapshot after each of %d restarts\n", restarts)
}
