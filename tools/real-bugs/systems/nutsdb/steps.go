package main

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nutsdb/nutsdb"
)

// Plain values, lists and sets each have a bucket with this name.
const bucket = "values"

var errRejected = errors.New("rolled back")

// A step has a function, a key or range, and a value, such as ["append", "x", 3].
type step [3]any

func (s step) writes() bool {
	return s[0] != "r" && s[0] != "read" && s[0] != "range"
}

type transaction struct {
	*nutsdb.Tx
	padding string
}

// found exits on all errors except those that mean that nothing is stored.
func found(err error) bool {
	switch err {
	case nutsdb.ErrKeyNotFound, nutsdb.ErrRangeScan, nutsdb.ErrListNotFound, nutsdb.ErrEmptyList, nutsdb.ErrSetNotExist:
		return false
	case nutsdb.ErrBucket, nutsdb.ErrBucketNotFound: // A bucket of lists or sets is still empty.
		return false
	}
	exitOn(err)
	return true
}

func (t transaction) encode(value any) []byte {
	text, err := json.Marshal(value)
	exitOn(err)
	return append(text, t.padding...)
}

// decode returns a damaged value as text, so that the checker sees it.
func (t transaction) decode(stored []byte) (value any) {
	end := len(stored) - len(t.padding)
	if end < 0 || string(stored[end:]) != t.padding || json.Unmarshal(stored[:end], &value) != nil {
		return fmt.Sprintf("damaged: %.20q", stored)
	}
	return value
}

func (t transaction) get(key []byte) any {
	if stored, err := t.Get(bucket, key); found(err) {
		return t.decode(stored)
	}
	return nil
}

// getAnyType returns the list, the set or the plain value of a key.
func (t transaction) getAnyType(key []byte) any {
	stored, err := t.LRange(bucket, key, 0, -1)
	if !found(err) {
		stored, err = t.SMembers(bucket, key)
	}
	if !found(err) {
		return t.get(key)
	}
	elements := []any{}
	for _, element := range stored {
		elements = append(elements, t.decode(element))
	}
	return elements
}

func (t transaction) getRange(bounds []any) map[string]any {
	start, end := bounds[0].(string), bounds[1].(string)
	rows := map[string]any{}
	if keys, values, err := t.RangeScanEntries(bucket, []byte(start), []byte(end), true, true); found(err) {
		for index, key := range keys {
			rows[string(key)] = t.decode(values[index])
		}
	}
	// The ranges of NutsDB include their end.
	delete(rows, end)
	return rows
}

func (t transaction) put(key []byte, value any) {
	exitOn(t.Put(bucket, key, t.encode(value), nutsdb.Persistent))
}

// run fills in the value of a read.
func (t transaction) run(s *step) error {
	key, value := fmt.Append(nil, s[1]), s[2]
	switch s[0] {
	case "r":
		s[2] = t.get(key)
	case "read":
		s[2] = t.getAnyType(key)
	case "range":
		s[2] = t.getRange(s[1].([]any))
	case "w":
		if value != nil {
			t.put(key, value)
		} else if !found(t.Delete(bucket, key)) {
			// `range-txn` must not delete a missing row.
			return errRejected
		}
	case "put":
		t.put(key, value)
	case "delete":
		found(t.Delete(bucket, key))
	case "delete-range":
		for row := range t.getRange(s[1].([]any)) {
			exitOn(t.Delete(bucket, []byte(row)))
		}
	case "append":
		list, _ := t.get(key).([]any)
		t.put(key, append(list, value))
	case "push":
		return t.RPush(bucket, key, t.encode(value))
	case "add":
		return t.SAdd(bucket, key, t.encode(value))
	default:
		return errRejected
	}
	return nil
}
