// Commits and deletes.

package main

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/metadata"
	"github.com/prometheus/prometheus/storage"
)

const metadataTicks = 10

var cachesReferences = isOn("CACHE_REFERENCES")

type commitRequest struct {
	Points   []point
	Rollback bool
	// How long the appender stays open after its last sample.
	PauseMs time.Duration `json:"pause_ms"`
}

type commitResponse struct {
	// Both are positions in `Points`.
	Rejected  []int `json:"rejected"`
	Overtaken []int `json:"overtaken"`
	HadRivals bool  `json:"had_rivals"`
	// The wall clock just before `Commit`.
	CommitUs int64 `json:"commit_us"`
}

// An appendFunc hides the difference between the two kinds of appenders.
type appendFunc func(storage.SeriesRef, labels.Labels, sample, storage.AppendV2Options) (storage.SeriesRef, error)

func (d *database) newAppender() (storage.AppenderTransaction, appendFunc) {
	// Only the second kind can store start times.
	if storesStarts || varyingSetting("APPENDER", "v1", "v2") == "v2" {
		appender := d.db.AppenderV2(ctx)
		return appender, func(ref storage.SeriesRef, names labels.Labels, s sample, extras storage.AppendV2Options) (storage.SeriesRef, error) {
			ref, err := appender.Append(ref, names, s.start, s.timestamp, s.float, s.histogram, s.floatHistogram, extras)
			// The sample was written, but not its exemplar.
			if partial := (*storage.AppendPartialError)(nil); errors.As(err, &partial) {
				return ref, nil
			}
			return ref, err
		}
	}
	appender := d.db.Appender(ctx)
	return appender, func(ref storage.SeriesRef, names labels.Labels, s sample, extras storage.AppendV2Options) (storage.SeriesRef, error) {
		return appendV1(appender, ref, names, s, extras)
	}
}

// appendV1 ignores the errors of zero samples, exemplars and metadata, as a scraper does.
func appendV1(appender storage.Appender, ref storage.SeriesRef, names labels.Labels, s sample, extras storage.AppendV2Options) (storage.SeriesRef, error) {
	var err error
	if s.histogram == nil && s.floatHistogram == nil {
		if s.start != 0 {
			appender.AppendSTZeroSample(ref, names, s.timestamp, s.start)
		}
		ref, err = appender.Append(ref, names, s.timestamp, s.float)
	} else {
		if s.start != 0 {
			appender.AppendHistogramSTZeroSample(ref, names, s.timestamp, s.start, s.histogram, s.floatHistogram)
		}
		ref, err = appender.AppendHistogram(ref, names, s.timestamp, s.histogram, s.floatHistogram)
	}
	if err != nil {
		return 0, err
	}
	for _, example := range extras.Exemplars {
		appender.AppendExemplar(ref, names, example)
	}
	if logsMetadata {
		appender.UpdateMetadata(ref, names, extras.Metadata)
	}
	return ref, nil
}

func exemplarAt(series, timestamp int64) exemplar.Exemplar {
	trace := labels.FromStrings("trace_id", strconv.FormatInt(series, 10))
	return exemplar.Exemplar{Labels: trace, Value: float64(timestamp - origin), Ts: timestamp, HasTs: true}
}

func extrasAt(series, time int64) (extras storage.AppendV2Options) {
	if maxExemplars > 0 && rand.N(2) == 0 {
		extras.Exemplars = []exemplar.Exemplar{exemplarAt(series, origin+time)}
	}
	if logsMetadata {
		extras.Metadata = metadata.Metadata{Type: "gauge", Help: strconv.FormatInt(time/tick/metadataTicks, 10)}
	}
	return extras
}

func isRejection(err error) bool {
	return errors.Is(err, storage.ErrOutOfOrderSample) || errors.Is(err, storage.ErrOutOfBounds) ||
		errors.Is(err, storage.ErrTooOldSample) || errors.Is(err, storage.ErrDuplicateSampleForTimestamp)
}

func (d *database) commit(request commitRequest) (commitResponse, error) {
	d.lifetime.RLock()
	defer d.lifetime.RUnlock()
	d.ingestion.RLock()
	defer d.ingestion.RUnlock()
	own := d.batches.begin(request.Points)
	response, err := d.appendAll(request)
	d.batches.end(own)
	response.Overtaken, response.HadRivals = own.overtaken, len(own.rivals) > 0
	return response, err
}

func (d *database) appendAll(request commitRequest) (commitResponse, error) {
	response := commitResponse{Rejected: []int{}}
	transaction, appendSample := d.newAppender()
	for index, p := range request.Points {
		series, time := p[0], p[1]
		var ref storage.SeriesRef
		if cached, exists := d.references.Load(series); exists && cachesReferences {
			ref = cached.(storage.SeriesRef)
		}
		ref, err := appendSample(ref, labelsOf(series), sampleAt(series, time), extrasAt(series, time))
		switch {
		case err == nil:
			d.references.Store(series, ref)
		case isRejection(err):
			response.Rejected = append(response.Rejected, index)
		default:
			return response, errors.Join(err, transaction.Rollback())
		}
	}
	time.Sleep(request.PauseMs * time.Millisecond)
	if request.Rollback {
		return response, transaction.Rollback()
	}
	response.CommitUs = time.Now().UnixMicro()
	return response, transaction.Commit()
}

// A selection includes both of its ends. Without series, it means all of them.
type selection struct {
	Series   []int64
	From, To int64
}

type eraseResponse struct {
	CoversLate bool `json:"covers_late"`
}

func (d *database) erase(request selection) (eraseResponse, error) {
	d.lifetime.RLock()
	defer d.lifetime.RUnlock()
	err := d.db.Delete(ctx, origin+request.From, origin+request.To, matchersFor(request.Series)...)
	return eraseResponse{CoversLate: outOfOrderWindow == 0 || isOn("LATE_DELETES")}, err
}
