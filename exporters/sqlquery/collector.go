package sqlquery

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A Collector queries a database whenever it is collected. It is safe for concurrent use.
type Collector struct {
	DB      *sql.DB
	Set     *Set
	Timeout time.Duration // for all queries together
	Target  string        // label of up and scrape_duration_seconds; empty: both are omitted
	Log     *slog.Logger

	mu          sync.Mutex
	cacheExpiry time.Time
	cached      []prometheus.Metric // the last result; nil: none
}

// Describe sends no descriptors, because the metrics depend on the query results.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the query results as metrics. Failed queries are logged and skipped.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	start := time.Now()
	list := c.loadCached(start)
	up := 1.0
	if list == nil {
		ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
		defer cancel()
		if err := c.DB.PingContext(ctx); err != nil {
			c.Log.Error("cannot connect to the database", "err", err)
			up = 0
		} else {
			list = c.runQueries(ctx)
			c.storeCached(start, list)
		}
	}

	for _, m := range list {
		out <- m
	}

	if c.Target != "" {
		sendGauge := func(name, help string, value float64) {
			desc := prometheus.NewDesc(name, help, nil, prometheus.Labels{"target": c.Target})
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value)
		}
		sendGauge("up", "Whether the database can be reached.", up)
		sendGauge("scrape_duration_seconds", "How long the queries took.", time.Since(start).Seconds())
	}
}

// loadCached returns the cached result, or nil if it has expired.
func (c *Collector) loadCached(now time.Time) []prometheus.Metric {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Before(c.cacheExpiry) {
		return c.cached
	}
	return nil
}

func (c *Collector) storeCached(now time.Time, list []prometheus.Metric) {
	if c.Set.Interval <= 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cacheExpiry = now.Add(time.Duration(c.Set.Interval))
	c.cached = list
}

// runQueries runs each distinct query once, and returns the resulting metrics.
func (c *Collector) runQueries(ctx context.Context) []prometheus.Metric {
	queries := map[string][]*Metric{}
	for i := range c.Set.Metrics {
		m := &c.Set.Metrics[i]
		queries[m.Text] = append(queries[m.Text], m)
	}

	var all supervise.Parallel
	var mu sync.Mutex
	var list []prometheus.Metric
	for text, metrics := range queries {
		all.Go(func() {
			err := forEachRow(ctx, c.DB, text, func(r row) error {
				mu.Lock()
				defer mu.Unlock()

				var errs []error
				for _, m := range metrics {
					errs = append(errs, m.convertRow(r, func(m prometheus.Metric) { list = append(list, m) }))
				}
				return errors.Join(errs...)
			})
			if err != nil {
				c.Log.Error("a query failed or returned an unusable result", "metric", metrics[0].Name, "err", err)
			}
		})
	}
	all.Wait()
	return list
}

// forEachRow calls f with each row that a query returns, until f fails.
func forEachRow(ctx context.Context, db *sql.DB, text string, f func(row) error) error {
	result, err := db.QueryContext(ctx, text)
	if err != nil {
		return err
	}
	defer result.Close()

	names, err := result.Columns()
	if err != nil {
		return err
	}

	for result.Next() {
		values := make([]any, len(names))
		pointers := make([]any, len(names))
		for i := range values {
			pointers[i] = &values[i]
		}
		if err := result.Scan(pointers...); err != nil {
			return err
		}

		r := row{}
		for i, name := range names {
			r[name] = values[i]
		}
		if err := f(r); err != nil {
			return err
		}
	}
	return result.Err()
}

// toFloat converts a value of any type that drivers use for numbers.
func toFloat(v any) (float64, error) {
	switch v := v.(type) {
	case int64:
		return float64(v), nil
	case float64:
		return v, nil
	case bool:
		if v {
			return 1, nil
		}
		return 0, nil
	default:
		return strconv.ParseFloat(formatValue(v), 64)
	}
}

// formatValue formats a column value as a label value.
func formatValue(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case []byte:
		return string(v)
	case time.Time:
		return v.Format(time.RFC3339Nano)
	default:
		return fmt.Sprint(v)
	}
}
