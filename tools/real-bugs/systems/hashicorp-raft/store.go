package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// A command without a method changes nothing.
type command struct{ Method, Key, Value string }

type state struct {
	AppliedIndex uint64
	// Each key has a JSON text.
	Values map[string]string
}

// store is the replicated state machine.
type store struct {
	mutex sync.Mutex
	state state
	// Closed and replaced after each change.
	changed chan struct{}
}

func newStore() *store {
	return &store{state: state{Values: map[string]string{}}, changed: make(chan struct{})}
}

func (s *store) update(change func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	change()
	close(s.changed)
	s.changed = make(chan struct{})
}

// readAfter waits until the entry with this index is applied. It returns "" if the key has no value.
func (s *store) readAfter(ctx context.Context, index uint64, key string) (string, error) {
	for {
		s.mutex.Lock()
		applied, value, changed := s.state.AppliedIndex, s.state.Values[key], s.changed
		s.mutex.Unlock()
		if applied >= index {
			return value, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

func withElement(list, element string) string {
	if list == "" {
		return "[" + element + "]"
	}
	return strings.TrimSuffix(list, "]") + "," + element + "]"
}

func (s *store) Apply(entry *raft.Log) any {
	var c command
	exitOn(json.Unmarshal(entry.Data, &c))
	s.update(func() {
		s.state.AppliedIndex = entry.Index
		switch c.Method {
		case http.MethodPut:
			s.state.Values[c.Key] = c.Value
		case http.MethodPost:
			s.state.Values[c.Key] = withElement(s.state.Values[c.Key], c.Value)
		case http.MethodDelete:
			delete(s.state.Values, c.Key)
		}
	})
	return nil
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	// The library never calls this during Apply or Restore.
	data, err := json.Marshal(s.state)
	return snapshot(data), err
}

func (s *store) Restore(source io.ReadCloser) error {
	var restored state
	if err := json.NewDecoder(source).Decode(&restored); err != nil {
		return err
	}
	s.update(func() { s.state = restored })
	return nil
}

type snapshot []byte

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (snapshot) Release() {}
