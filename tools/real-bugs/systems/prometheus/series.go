// Clients name a series by a number, from which its labels follow.

package main

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	numberLabel = "series"
	metricCount = 3
)

var paddingBytes = integerSetting("LABEL_BYTES")

// From numbers to `labels.Labels`, because long ones are slow to make.
var knownLabels sync.Map

func labelsOf(series int64) labels.Labels {
	known, exists := knownLabels.Load(series)
	if !exists {
		known = newLabels(series)
		knownLabels.Store(series, known)
	}
	return known.(labels.Labels)
}

func newLabels(series int64) labels.Labels {
	pairs := []string{"__name__", "metric_" + strconv.FormatInt(series%metricCount, 10), numberLabel, strconv.FormatInt(series, 10)}
	if series%2 == 1 {
		pairs = append(pairs, "odd", "yes")
	}
	if paddingBytes > 0 {
		pairs = append(pairs, "padding", padding(series))
	}
	return labels.FromStrings(pairs...)
}

// padding is random, so that it also fills a compressed log.
func padding(series int64) string {
	random := rand.New(rand.NewPCG(uint64(series), 0))
	letters := make([]byte, paddingBytes)
	for index := range letters {
		letters[index] = byte('a' + random.IntN('z'-'a'))
	}
	return string(letters)
}

// numberOf also says whether these are exactly the labels of that series.
func numberOf(found labels.Labels) (int64, bool) {
	series, err := strconv.ParseInt(found.Get(numberLabel), 10, 64)
	return series, err == nil && labels.Equal(found, labelsOf(series))
}

// matchersFor selects these series, or all if there are none. Redundant matchers vary the use of the index.
func matchersFor(series []int64) []*labels.Matcher {
	var names []string
	for _, number := range series {
		names = append(names, strconv.FormatInt(number, 10))
	}
	required := labels.MustNewMatcher(labels.MatchRegexp, numberLabel, strings.Join(names, "|"))
	redundant := []*labels.Matcher{
		labels.MustNewMatcher(labels.MatchRegexp, "__name__", "metric_.*"),
		labels.MustNewMatcher(labels.MatchNotRegexp, "odd", "n.+"),
		labels.MustNewMatcher(labels.MatchNotEqual, numberLabel, ""),
		labels.MustNewMatcher(labels.MatchEqual, "missing", ""),
	}
	switch len(series) {
	case 0:
		required = labels.MustNewMatcher(labels.MatchRegexp, numberLabel, ".+")
	case 1:
		required = labels.MustNewMatcher(labels.MatchEqual, numberLabel, names[0])
		redundant = append(redundant, labels.MustNewMatcher(labels.MatchEqual, "odd", labelsOf(series[0]).Get("odd")))
	}
	return append(slices.DeleteFunc(redundant, func(*labels.Matcher) bool { return rand.N(3) > 0 }), required)
}
