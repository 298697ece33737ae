package remotewrite

import (
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// A splitter is the deliver.Splitter of remote write.
type splitter struct{}

// ListRuns returns a run for each sample. Metadata is one run, so it keeps its order.
func (splitter) ListRuns(list []deliver.Run, rec queue.Record) ([]deliver.Run, error) {
	if rec.Kind&^kindTenant == wire.KindMetadata1 {
		return append(list, deliver.Run{}), nil
	}

	_, r, err := openRecord(rec)
	if err != nil {
		return list, err
	}
	err = r.VisitSeries(func(key uint64) { list = append(list, deliver.Run{Series: key, Weight: 1}) })
	return list, err
}

// Split implements deliver.Splitter.
func (splitter) Split(rec queue.Record, targets []int, n int) ([]queue.Record, error) {
	tenant, r, err := openRecord(rec)
	if err != nil {
		return nil, err
	}

	parts, err := r.Split(targets, n)
	for i := range parts {
		parts[i] = addTenant(string(tenant), parts[i])
	}
	return parts, err
}
