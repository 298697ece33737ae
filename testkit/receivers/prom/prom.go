// Package prom implements receivers.Store with the Prometheus TSDB. It is separate from package
// receivers because of its large dependencies.
package prom

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/divvy-collector/divvy/testkit/receivers"
)

// A DB is a receivers.Store backed by the Prometheus TSDB, with exemplar storage. It rejects
// out-of-order samples, and its window is an hour.
type DB struct {
	db     *tsdb.DB
	app    storage.Appender         // of the request that is being written
	labels map[string]labels.Labels // by their text
}

// Open opens a database in dir.
func Open(dir string) (*DB, error) {
	o := tsdb.DefaultOptions()
	o.EnableExemplarStorage = true
	o.MaxExemplars = 100_000

	db, err := tsdb.Open(dir, nil, nil, o, nil)
	if err != nil {
		return nil, fmt.Errorf("open the database of a receiver: %w", err)
	}
	return &DB{db: db, labels: map[string]labels.Labels{}}, nil
}

// Close closes the database.
func (d *DB) Close() error { return d.db.Close() }

// A rejectionError pairs a TSDB error with its Cause.
type rejectionError struct {
	err   error
	cause receivers.Cause
}

func (r rejectionError) Error() string { return r.err.Error() }
func (r rejectionError) Unwrap() error { return r.cause }

// causes are the TSDB errors for which a receiver responds with 400.
var causes = []rejectionError{
	{storage.ErrOutOfOrderSample, receivers.OutOfOrder},
	{storage.ErrDuplicateSampleForTimestamp, receivers.Duplicate},
	{storage.ErrOutOfBounds, receivers.OutOfBounds},
	{storage.ErrTooOldSample, receivers.OutOfBounds},
	{storage.ErrOutOfOrderExemplar, receivers.LateExemplar},
}

// Append implements receivers.Store.
func (d *DB) Append(p receivers.Point) error {
	if d.app == nil {
		d.app = d.db.Appender(context.Background())
	}
	lset, err := d.parseLabels(p.Series)
	if err != nil {
		return err
	}

	switch {
	case p.Exemplar != "":
		var e labels.Labels
		e, err = d.parseLabels(p.Exemplar)
		if err != nil {
			return err
		}
		_, err = d.app.AppendExemplar(0, lset, exemplar.Exemplar{Labels: e, Value: p.V, Ts: p.T, HasTs: true})
		if !errors.Is(err, storage.ErrOutOfOrderExemplar) {
			err = nil // other exemplar errors are not reported to senders
		}
	case p.H != nil || p.FH != nil:
		_, err = d.app.AppendHistogram(0, lset, p.T, p.H, p.FH)
	default:
		_, err = d.app.Append(0, lset, p.T, p.V)
	}

	for _, c := range causes {
		if errors.Is(err, c.err) {
			return rejectionError{err, c.cause}
		}
	}
	return err
}

func (d *DB) parseLabels(text string) (labels.Labels, error) {
	if lset, known := d.labels[text]; known {
		return lset, nil
	}

	lset, err := parser.NewParser(parser.Options{}).ParseMetric(text)
	if err != nil {
		return lset, fmt.Errorf("parse labels: %w", err)
	}
	d.labels[text] = lset
	return lset, nil
}

// Commit implements receivers.Store.
func (d *DB) Commit() error {
	if d.app == nil {
		return nil
	}
	defer func() { d.app = nil }()
	return d.app.Commit()
}

// Rollback implements receivers.Store.
func (d *DB) Rollback() {
	if d.app != nil {
		d.app.Rollback()
	}
	d.app = nil
}

// Times returns the timestamps of all samples and histograms, in Unix ms, by series.
func (d *DB) Times() (map[string][]int64, error) {
	q, err := d.db.Querier(0, 1<<62)
	if err != nil {
		return nil, fmt.Errorf("read the database of a receiver: %w", err)
	}
	defer q.Close()

	times := map[string][]int64{}
	hasName := labels.MustNewMatcher(labels.MatchNotEqual, model.MetricNameLabel, "")
	set := q.Select(context.Background(), false, nil, hasName)
	var it chunkenc.Iterator
	for set.Next() {
		name := set.At().Labels().String()
		for it = set.At().Iterator(it); it.Next() != chunkenc.ValNone; {
			times[name] = append(times[name], it.AtT())
		}
		if err := it.Err(); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
	}
	return times, set.Err()
}
