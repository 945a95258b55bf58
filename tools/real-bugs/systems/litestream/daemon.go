// `litestream replicate` and its control socket: https://litestream.io/reference/ipc/

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const configPath = "litestream.yml"

var controlClient = http.Client{Transport: &http.Transport{
	DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", setting("SOCKET")) },
}}

type controlRequest struct {
	Path       string `json:"path"`
	Wait       bool   `json:"wait,omitempty"`
	ReplicaURL string `json:"replica_url,omitempty"`
}

type controlResponse struct {
	Status string `json:"status"`
	TXID   uint64 `json:"replicated_txid"`
}

func newDaemon() *service {
	return &service{
		command: func() *exec.Cmd { return command("replicate", "-config", configPath) },
		prepare: func(int) { _ = os.Remove(setting("SOCKET")) },
	}
}

func absolute(path string) string {
	path, err := filepath.Abs(path)
	exitOn(err)
	return path
}

func control(ctx context.Context, action string, arguments controlRequest) (result controlResponse, err error) {
	arguments.Path = absolute(sourcePath)
	body, _ := json.Marshal(arguments)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/"+action, bytes.NewReader(body))
	if err != nil {
		return result, err
	}
	response, err := controlClient.Do(request)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return result, err
	}
	if response.StatusCode != http.StatusOK {
		return result, fmt.Errorf("%s: %s", action, body)
	}
	return result, json.Unmarshal(body, &result)
}

// replicate runs an action whose success means that all earlier transactions are in the replica.
func (a *app) replicate(name string, action func() (txid uint64, err error)) error {
	epoch := a.promises.epoch()
	head, headErr := a.source.head()
	txid, err := action()
	if err == nil && headErr == nil {
		a.promises.add(epoch, mark{head: head, txid: txid, by: name})
	}
	return err
}

func (a *app) sync(ctx context.Context) (result controlResponse, err error) {
	switch setting("SYNCS") {
	case "none":
		return controlResponse{Status: "skipped"}, nil
	case "local":
		return control(ctx, "sync", controlRequest{})
	}
	err = a.replicate("sync -wait", func() (uint64, error) {
		result, err = control(ctx, "sync", controlRequest{Wait: true})
		return result.TXID, err
	})
	return result, err
}

// checkpoint only acts while Litestream runs, because the manual advises against manual checkpoints without it.
func (a *app) checkpoint() (string, error) {
	const startTime = 2 * time.Second
	mode := setting("CHECKPOINTS")
	if mode == "none" || !a.maintenance.TryLock() {
		return "skipped", nil
	}
	defer a.maintenance.Unlock()
	if p := a.daemon.process(); p == nil || !p.isRunning() || time.Since(p.started) < startTime {
		return "skipped", nil
	}
	if mode == "any" {
		mode = oneOf("passive", "full", "restart", "truncate")
	}
	// The stronger modes wait for the read lock of Litestream, and block writers meanwhile.
	db, err := connect("_pragma=busy_timeout(200)")
	if err != nil {
		return "", err
	}
	defer db.Close()
	_, err = db.Exec("PRAGMA wal_checkpoint(" + mode + ")")
	return mode, err
}
