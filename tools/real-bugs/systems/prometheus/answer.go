// Collects the times that a query returns, and checks all that needs no history.

package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

type answer struct {
	request queryRequest
	// By the number of the series.
	Times map[int64][]int64 `json:"times"`
	// The first problem of each kind. ../prometheus.toml has an invariant for each one.
	Problems map[string]string `json:"problems"`
	// The wall clock just after the querier was created, or 0 if it is not isolated.
	OpenedUs int64 `json:"opened_us"`
	// All earlier samples are in blocks, unless they were out of order.
	Persisted int64 `json:"persisted"`
	// How much older than the newest sample the others can be and certainly stay, or 0 without a limit.
	Retained       int64 `json:"retained"`
	AllowsDisorder bool  `json:"allows_disorder"`
	CoversLate     bool  `json:"covers_late"`
	IsComplete     bool  `json:"is_complete"`
}

func newAnswer(request queryRequest) *answer {
	return &answer{
		request:  request,
		Times:    map[int64][]int64{},
		Problems: map[string]string{},
		// Retention counts from the end of the newest block, which may be after the newest sample.
		Retained:       max(retention-blockRange, 0),
		AllowsDisorder: outOfOrderWindow > 0,
		CoversLate:     true,
		IsComplete:     true,
	}
}

func (a *answer) report(kind, format string, arguments ...any) {
	if _, exists := a.Problems[kind]; !exists {
		a.Problems[kind] = fmt.Sprintf(format, arguments...)
	}
}

func (a *answer) beginSeries(found, previous labels.Labels) (series int64, isValid bool) {
	series, isValid = numberOf(found)
	if !isValid || (len(a.request.Series) > 0 && !slices.Contains(a.request.Series, series)) {
		a.report("series", "the query has selected %.200s", found.String())
		return series, false
	}
	if _, isRepeated := a.Times[series]; isRepeated || labels.Compare(previous, found) >= 0 {
		a.report("series", "series %d is repeated or not sorted", series)
	}
	a.Times[series] = []int64{}
	return series, true
}

func (a *answer) add(series int64, found sample) {
	time := found.timestamp - origin
	if injectsZeros && found.number() == 0 {
		return
	}
	if time < a.request.From || time > a.request.To {
		a.report("order", "series %d has a sample at %d, outside of the query's range", series, time)
		return
	}
	a.Times[series] = append(a.Times[series], time)
	expected := sampleAt(series, time)
	if !found.hasValueOf(expected) {
		a.report("values", "series %d has %v at %d, instead of %v", series, found, time, expected)
	}
	// The read-only database has no option for start times.
	if storesStarts && a.request.Source != "read-only" && found.start != expected.start {
		a.report("starts", "series %d has the start %d at %d, instead of %d", series, found.start, time, expected.start)
	}
}

// addAll returns the timestamps of the first and the last sample.
func (a *answer) addAll(series int64, iterator chunkenc.Iterator) (first, last int64) {
	first = origin + a.request.From - 1
	last = first
	for count := 0; ; count++ {
		var valueType chunkenc.ValueType
		if a.request.Method == "seek" && count%3 != 2 {
			valueType = iterator.Seek(last + 1)
		} else {
			valueType = iterator.Next()
		}
		if valueType == chunkenc.ValNone {
			return first, last
		}
		found := currentSample(iterator, valueType)
		if count == 0 {
			first = found.timestamp
		} else if found.timestamp <= last {
			a.report("order", "series %d has a sample at %d after one at %d", series, found.timestamp-origin, last-origin)
			return first, last
		}
		last = found.timestamp
		a.add(series, found)
	}
}

func (a *answer) readSamples(querier storage.Querier, hints *storage.SelectHints) error {
	set := querier.Select(ctx, true, hints, matchersFor(a.request.Series)...)
	a.pause()
	var iterator chunkenc.Iterator
	for previous := labels.EmptyLabels(); set.Next(); {
		current := set.At()
		if series, isValid := a.beginSeries(current.Labels(), previous); isValid {
			iterator = current.Iterator(iterator)
			a.addAll(series, iterator)
			if err := iterator.Err(); err != nil {
				return err
			}
		}
		previous = current.Labels()
	}
	return set.Err()
}

func (a *answer) readChunks(querier storage.ChunkQuerier) error {
	set := querier.Select(ctx, true, nil, matchersFor(a.request.Series)...)
	a.pause()
	var err error
	for previous := labels.EmptyLabels(); set.Next() && err == nil; {
		current := set.At()
		if series, isValid := a.beginSeries(current.Labels(), previous); isValid {
			err = a.addChunks(series, current)
		}
		previous = current.Labels()
	}
	return errors.Join(err, set.Err())
}

func (a *answer) addChunks(series int64, source storage.ChunkSeries) error {
	chunks := source.Iterator(nil)
	for chunks.Next() {
		meta := chunks.At()
		iterator := meta.Chunk.Iterator(nil)
		first, last := a.addAll(series, iterator)
		if err := iterator.Err(); err != nil {
			return err
		}
		if meta.Chunk.NumSamples() > 0 && last >= origin+a.request.From && (first < meta.MinTime || last > meta.MaxTime) {
			a.report("order", "a chunk of series %d has samples outside of its range", series)
		}
	}
	// Chunks may overlap.
	slices.Sort(a.Times[series])
	a.Times[series] = slices.Compact(a.Times[series])
	return chunks.Err()
}

// checkLabels allows further labels, because those of deleted samples may stay.
func (a *answer) checkLabels(querier storage.LabelQuerier) error {
	var matchers []*labels.Matcher
	if len(a.request.Series) > 0 {
		matchers = matchersFor(a.request.Series)
	}
	names, _, namesErr := querier.LabelNames(ctx, nil, slices.Clone(matchers)...)
	values, _, valuesErr := querier.LabelValues(ctx, numberLabel, nil, matchers...)
	if err := errors.Join(namesErr, valuesErr); err != nil {
		return err
	}
	for _, list := range [][]string{names, values} {
		if !slices.IsSorted(list) || len(slices.Compact(slices.Clone(list))) < len(list) {
			a.report("labels", "%v is not sorted, or has duplicates", list)
		}
	}
	if len(matchers) > 0 {
		for _, value := range values {
			if !slices.ContainsFunc(a.request.Series, func(series int64) bool { return fmt.Sprint(series) == value }) {
				a.report("labels", "the label value %q does not match", value)
			}
		}
	}
	for _, series := range slices.Sorted(maps.Keys(a.Times)) {
		if len(a.Times[series]) == 0 {
			continue
		}
		labelsOf(series).Range(func(label labels.Label) {
			if !slices.Contains(names, label.Name) {
				a.report("label_names", "series %d has samples, but its label %s is not among %v", series, label.Name, names)
			}
			if label.Name == numberLabel && !slices.Contains(values, label.Value) {
				a.report("labels", "series %d has samples, but is not among the label values %v", series, values)
			}
		})
	}
	return nil
}

// checkExemplars allows missing ones, because their buffer is circular.
func (a *answer) checkExemplars(source storage.ExemplarQueryable) error {
	if maxExemplars == 0 {
		return nil
	}
	querier, err := source.ExemplarQuerier(ctx)
	if err != nil {
		return err
	}
	results, err := querier.Select(origin+a.request.From, origin+a.request.To, matchersFor(a.request.Series))
	for _, result := range results {
		series, isValid := numberOf(result.SeriesLabels)
		for _, found := range result.Exemplars {
			expected := exemplarAt(series, found.Ts)
			if !isValid || found.Value != expected.Value || !labels.Equal(found.Labels, expected.Labels) {
				a.report("values", "series %d has the exemplar %v", series, found)
			}
		}
	}
	return err
}
