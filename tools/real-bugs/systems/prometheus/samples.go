// The type and the value of a sample follow from its series and its time, so each query can check them without any state.

package main

import (
	"fmt"
	"math"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// traffic.py has the same two constants.
const (
	tick        = 100
	staleOffset = 87
)

const (
	// traffic.py leaves this distance free before each sample.
	startDistance = 5
	// The numbers of ticks after which histograms change. They are primes, so that the changes meet in all combinations.
	resetTicks, bucketTicks, schemaTicks = 37, 7, 53
	// Is less than a tick, so that one commit has several types for a series.
	typeDuration = 70
	maxBuckets   = 5
)

type sampleKind int

const (
	floatKind sampleKind = iota
	integerHistogramKind
	floatHistogramKind
	customBucketsKind
	floatCustomBucketsKind
	gaugeKind
	floatGaugeKind
	changingKind
)

var kinds = []sampleKind{
	floatKind, integerHistogramKind, changingKind, floatKind, floatHistogramKind, customBucketsKind,
	floatKind, changingKind, gaugeKind, floatCustomBucketsKind, floatGaugeKind,
}

// The timestamp of the clients' time 0.
var origin = integerSetting("ORIGIN")

type sample struct {
	start, timestamp int64
	// Only counts if both histograms are nil.
	float          float64
	histogram      *histogram.Histogram
	floatHistogram *histogram.FloatHistogram
}

func sampleAt(series, time int64) sample {
	s := sample{start: startAt(series, time), timestamp: origin + time}
	number := float64(time+1) + 1/float64(series+2)
	if time%tick == staleOffset {
		// A scraper marks all types with a float.
		s.float, s.start = math.Float64frombits(value.StaleNaN), 0
		if series%2 == 0 {
			return s
		}
		number = s.float
	}
	kind := kinds[series%int64(len(kinds))]
	if kind == changingKind {
		kind = sampleKind(time / typeDuration * time / tick % int64(changingKind))
	}
	switch kind {
	case floatKind:
		s.float = number
	case integerHistogramKind, customBucketsKind, gaugeKind:
		s.float, s.histogram = 0, newHistogram(kind, time, number)
	default:
		s.float, s.floatHistogram = 0, newHistogram(kind, time, number).ToFloat(nil)
	}
	return s
}

// startAt mixes start times that are unknown, constant, and close to their samples.
func startAt(series, time int64) int64 {
	switch phase := (series + time/tick/bucketTicks) % 3; {
	case phase == 0 && storesStarts:
		return origin + time - time%(resetTicks*tick) - startDistance
	case phase == 1 && (storesStarts || injectsZeros):
		return origin + time - startDistance
	}
	return 0
}

func newHistogram(kind sampleKind, time int64, sum float64) *histogram.Histogram {
	if value.IsStaleNaN(sum) {
		return &histogram.Histogram{Sum: sum}
	}
	ticks := time / tick
	level := ticks%resetTicks + 1
	length := ticks/bucketTicks%maxBuckets + 1
	variant := int32(ticks / schemaTicks % 2)
	h := &histogram.Histogram{Sum: sum}
	// Some buckets are empty and then vanish, which makes a chunk adjust the new histogram instead of its old ones.
	if ticks%3 == 0 {
		h.PositiveSpans = []histogram.Span{{Offset: 0, Length: uint32(length + 1)}}
		h.PositiveBuckets = []int64{0, level}
	} else {
		h.PositiveSpans = []histogram.Span{{Offset: 1, Length: uint32(length)}}
		h.PositiveBuckets = []int64{level}
	}
	h.Count = uint64(level)
	for index := int64(1); index < length; index++ {
		h.PositiveBuckets = append(h.PositiveBuckets, 1)
		h.Count += uint64(level + index)
	}
	if kind == customBucketsKind || kind == floatCustomBucketsKind {
		h.Schema = histogram.CustomBucketsSchema
		for index := range maxBuckets + 1 {
			h.CustomValues = append(h.CustomValues, float64(index)+float64(variant)/2)
		}
		return h
	}
	h.Schema, h.ZeroThreshold, h.ZeroCount = variant, 0.001, uint64(level)
	h.NegativeSpans, h.NegativeBuckets = []histogram.Span{{Offset: -1, Length: 1}}, []int64{level}
	h.Count += 2 * uint64(level)
	if kind == gaugeKind || kind == floatGaugeKind {
		h.CounterResetHint = histogram.GaugeType
	}
	return h
}

func currentSample(iterator chunkenc.Iterator, valueType chunkenc.ValueType) sample {
	s := sample{start: iterator.AtST()}
	switch valueType {
	case chunkenc.ValHistogram:
		s.timestamp, s.histogram = iterator.AtHistogram(nil)
	case chunkenc.ValFloatHistogram:
		s.timestamp, s.floatHistogram = iterator.AtFloatHistogram(nil)
	default:
		s.timestamp, s.float = iterator.At()
	}
	return s
}

// number is only zero in a sample that the database has added for a start time.
func (s sample) number() float64 {
	switch {
	case s.histogram != nil:
		return s.histogram.Sum
	case s.floatHistogram != nil:
		return s.floatHistogram.Sum
	}
	return s.float
}

// buckets drops the empty buckets that chunks may add.
func (s sample) buckets() *histogram.FloatHistogram {
	if s.histogram != nil {
		return s.histogram.ToFloat(nil).Compact(0)
	}
	return s.floatHistogram.Copy().Compact(0)
}

func (s sample) hasValueOf(other sample) bool {
	if math.Float64bits(s.number()) != math.Float64bits(other.number()) {
		return false
	}
	// A stale marker takes the type of its series.
	if value.IsStaleNaN(s.number()) {
		return true
	}
	if (s.histogram == nil) != (other.histogram == nil) || (s.floatHistogram == nil) != (other.floatHistogram == nil) {
		return false
	}
	if s.histogram == nil && s.floatHistogram == nil {
		return true
	}
	own, theirs := s.buckets(), other.buckets()
	return own.Equals(theirs) && (own.CounterResetHint == histogram.GaugeType) == (theirs.CounterResetHint == histogram.GaugeType)
}

func (s sample) String() string {
	if s.histogram == nil && s.floatHistogram == nil {
		return fmt.Sprint(s.float)
	}
	return fmt.Sprintf("%v (integers: %t, hint: %d)", s.buckets(), s.histogram != nil, s.buckets().CounterResetHint)
}
