// Tracks concurrent appenders of one series, for which the manual promises less.

package main

import (
	"slices"
	"sync"
)

// A point is the number of a series and a time.
type point [2]int64

type batch struct {
	points []point
	// The points for which a concurrent batch has a newer one. `Commit` may refuse them without an error.
	overtaken []int
	// The concurrent batches with a common series.
	rivals []*batch
	done   chan struct{}
}

type openBatches struct {
	mutex   sync.Mutex
	batches []*batch
}

func (b *batch) compareWith(other *batch) {
	isRival := false
	for index, own := range b.points {
		for _, theirs := range other.points {
			if own[0] != theirs[0] {
				continue
			}
			isRival = true
			if own[1] <= theirs[1] && !slices.Contains(b.overtaken, index) {
				b.overtaken = append(b.overtaken, index)
			}
		}
	}
	if isRival {
		b.rivals = append(b.rivals, other)
	}
}

func (o *openBatches) begin(points []point) *batch {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	added := &batch{points: points, overtaken: []int{}, done: make(chan struct{})}
	for _, other := range o.batches {
		added.compareWith(other)
		other.compareWith(added)
	}
	o.batches = append(o.batches, added)
	return added
}

// end waits for the rivals, because isolation hides all samples of a series that follow an unfinished commit.
func (o *openBatches) end(finished *batch) {
	o.mutex.Lock()
	o.batches = slices.DeleteFunc(o.batches, func(other *batch) bool { return other == finished })
	o.mutex.Unlock()
	close(finished.done)
	for _, rival := range finished.rivals {
		<-rival.done
	}
}
