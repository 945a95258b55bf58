// Restores with the library, because starting `litestream restore` each time would cost most of a run.

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/benbjohnson/litestream"
	_ "github.com/benbjohnson/litestream/s3"
	"github.com/superfly/ltx"
)

const (
	// Compactions and retention change the replica while a restore lists and reads it.
	restoreAttempts = 3
	restorePause    = 200 * time.Millisecond
)

var (
	errUnrestorable = errors.New("each attempt has failed")
	callFailure     = regexp.MustCompile(`operation error S3|connection reset|broken pipe|unexpected EOF|deadline exceeded|context canceled|timeout`)
	restores        atomic.Int64
	// Outside of the data folder, so that disk faults spare it. The time avoids what a crash has left.
	checkFolder = fmt.Sprintf("/tmp/checks-%d", time.Now().UnixMicro())
)

// The zero point is the latest one.
type point struct {
	txid uint64
	time time.Time
}

var replicaClient = sync.OnceValue(func() litestream.ReplicaClient {
	client, err := litestream.NewReplicaClientFromURL(setting("REPLICA_URL"))
	exitOn(err)
	return client
})

func restore(ctx context.Context, target point, path string) error {
	options := litestream.NewRestoreOptions()
	options.OutputPath, options.TXID, options.Timestamp = path, ltx.TXID(target.txid), target.time
	return litestream.NewReplicaWithClient(nil, replicaClient()).Restore(ctx, options)
}

func isUnavailable(err error) bool {
	return errors.Is(err, litestream.ErrTxNotAvailable) || errors.Is(err, litestream.ErrNoSnapshots)
}

// restoreAndRead returns errUnrestorable if the same error repeats although S3 works.
func restoreAndRead(ctx context.Context, target point) (*contents, error) {
	path := fmt.Sprintf("%s/check-%d", checkFolder, restores.Add(1))
	defer os.Remove(path)
	previous := ""
	for repeats := 1; ; repeats++ {
		err := restore(ctx, target, path)
		if err == nil {
			return readFile(path, "immutable=1")
		}
		if ctx.Err() != nil || callFailure.MatchString(err.Error()) || isUnavailable(err) && target != (point{}) {
			return nil, err
		}
		if err.Error() != previous {
			previous, repeats = err.Error(), 1
		}
		if repeats == restoreAttempts {
			return nil, fmt.Errorf("%w: %w", errUnrestorable, err)
		}
		time.Sleep(restorePause)
	}
}

// storedPoint returns the end of some compacted file or snapshot, which the latest restore may never read.
func storedPoint(ctx context.Context) (point, error) {
	files, err := replicaClient().LTXFiles(ctx, oneOf(1, 2, litestream.SnapshotLevel), 0, false)
	if err != nil {
		return point{}, err
	}
	var points []point
	for files.Next() {
		points = append(points, point{txid: uint64(files.Item().MaxTXID)})
	}
	if err := files.Close(); err != nil || len(points) == 0 {
		return point{}, err
	}
	return oneOf(points...), nil
}
