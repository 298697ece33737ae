package store

import (
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A metricsSplitter is the deliver.Splitter of metrics. A run is one resource. Receivers derive job
// and instance from the service attributes, so resources that differ in these share no series.
type metricsSplitter struct {
	hasTenants bool // a request has the records of only one origin
}

var errOrigin = errors.New("records with an origin are not joined in this queue")

// ListRuns implements deliver.Splitter.
func (s metricsSplitter) ListRuns(list []deliver.Run, rec queue.Record) ([]deliver.Run, error) {
	e, err := decodeEntry(rec)
	if err != nil {
		return list, err
	}
	if e.origin != "" && !s.hasTenants {
		return list, errOrigin
	}

	for instance, part := range e.ByInstance() {
		key := xxhash.Sum64String(string(e.origin) + "\xff" + instance)
		list = append(list, deliver.Run{Series: key, Weight: part.Items})
	}
	return list, nil
}

// Split implements deliver.Splitter.
func (metricsSplitter) Split(rec queue.Record, targets []int, n int) ([]queue.Record, error) {
	e, err := decodeEntry(rec)
	if err != nil {
		return nil, err
	}

	requests := make([]wire.Request, n)
	for _, part := range e.ByInstance() {
		r := &requests[targets[0]]
		targets = targets[1:]
		r.Signal = part.Signal
		r.Items += part.Items
		r.Body = append(r.Body, part.Body...)
	}

	recs := make([]queue.Record, n)
	for i, r := range requests {
		recs[i] = entry{Request: r, origin: e.origin}.encode(queue.Record{})
	}
	return recs, nil
}
