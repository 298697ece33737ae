package sqlquery

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

// A fakeDatabase has a result for each query text. The first row holds the column names.
type fakeDatabase struct {
	results    map[string][][]driver.Value
	queryCount atomic.Int32
}

func (d *fakeDatabase) Connect(context.Context) (driver.Conn, error) {
	if d.results == nil {
		return nil, errors.New("nobody there")
	}
	return fakeConn{d}, nil
}
func (d *fakeDatabase) Driver() driver.Driver { return nil }

type fakeConn struct{ *fakeDatabase }

func (fakeConn) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (fakeConn) Begin() (driver.Tx, error)           { return nil, errors.ErrUnsupported }
func (fakeConn) Close() error                        { return nil }

func (c fakeConn) QueryContext(_ context.Context, text string, _ []driver.NamedValue) (driver.Rows, error) {
	c.queryCount.Add(1)
	rows, ok := c.results[text]
	if !ok {
		return nil, errors.New("there is no such table")
	}
	return &fakeRows{rows}, nil
}

type fakeRows struct{ rows [][]driver.Value }

func (r *fakeRows) Columns() []string {
	var names []string
	for _, name := range r.rows[0] {
		names = append(names, name.(string))
	}
	return names
}
func (r *fakeRows) Close() error { return nil }
func (r *fakeRows) Next(out []driver.Value) error {
	if len(r.rows) < 2 {
		return io.EOF
	}
	copy(out, r.rows[1])
	r.rows = append([][]driver.Value{r.rows[0]}, r.rows[2:]...)
	return nil
}

func newTestCollector(t *testing.T, d *fakeDatabase, text string) *Collector {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(d)
	t.Cleanup(func() { db.Close() })
	return &Collector{DB: db, Set: s, Timeout: time.Minute, Log: slog.New(slog.NewTextHandler(t.Output(), nil))}
}

func expectMetrics(t *testing.T, c prometheus.Collector, want string, names ...string) {
	t.Helper()
	if err := testutil.CollectAndCompare(c, strings.NewReader(want), names...); err != nil {
		t.Error(err)
	}
}

// Columns become labels and values. A NULL label is empty, and a NULL value is skipped.
func TestColumnsBecomeMetrics(t *testing.T) {
	d := &fakeDatabase{results: map[string][][]driver.Value{
		"orders": {{"country", "open", "paid"}, {"de", int64(1), []byte("2.5")}, {nil, nil, 3.0}},
		"rows":   {{"x"}, {int64(7)}},
	}}
	c := newTestCollector(t, d, `
collector_name: shop
metrics:
  - {metric_name: orders, type: gauge, help: h, key_labels: [country], value_label: state, values: [open, paid], query_ref: o}
  - {metric_name: paid_total, type: Counter, help: h, key_labels: [country], values: [paid], static_labels: {a: b}, query_ref: o}
  - {metric_name: one, type: gauge, help: h, static_value: 1, query: rows}
  - {metric_name: lost, type: gauge, help: h, values: [x], query: no such table}
queries:
  - {query_name: o, query: orders}
`)
	expectMetrics(t, c, `
# HELP one h
# TYPE one gauge
one 1
# HELP orders h
# TYPE orders gauge
orders{country="",state="paid"} 3
orders{country="de",state="open"} 1
orders{country="de",state="paid"} 2.5
# HELP paid_total h
# TYPE paid_total counter
paid_total{a="b",country=""} 3
paid_total{a="b",country="de"} 2.5
`)
	if n := d.queryCount.Load(); n != 3 {
		t.Errorf("%d queries for four metrics; want 3", n)
	}
}

func TestUnreachableDatabaseIsDown(t *testing.T) {
	c := newTestCollector(t, &fakeDatabase{}, "metrics: [{metric_name: m, type: gauge, help: h, values: [x], query: q}]")
	c.Target = "shop"
	expectMetrics(t, c, "# HELP up Whether the database can be reached.\n# TYPE up gauge\nup{target=\"shop\"} 0\n", "up", "m")
}

// The database is queried at most once per min_interval.
func TestResultsAreCached(t *testing.T) {
	d := &fakeDatabase{results: map[string][][]driver.Value{"q": {{"x"}, {int64(7)}}}}
	c := newTestCollector(t, d, "min_interval: 1h\nmetrics: [{metric_name: m, type: gauge, help: h, values: [x], query: q}]")
	for range 3 {
		expectMetrics(t, c, "# HELP m h\n# TYPE m gauge\nm 7\n")
	}
	if n := d.queryCount.Load(); n != 1 {
		t.Errorf("queried %d times; want once", n)
	}
}

func TestParseReportsErrors(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", text, err, want)
		}
	}
	metric := func(more string) string { return "metrics: [{metric_name: m, help: h, " + more + "}]" }
	f("metrics: []", "there are no metrics")
	f("metrix: []", "field metrix not found")
	f("{", "read queries")
	f(metric("type: gauge, values: [x]"), "set one of query and query_ref")
	f(metric("type: gauge, values: [x], query_ref: a"), `there is no query "a"`)
	f(metric("type: gauge, query: q"), "set one of values and static_value")
	f(metric("type: gauge, query: q, values: [x, y]"), "several values need a value_label")
	f(metric("type: gauge, query: q, values: [x], key_labels: [x]"), `column "x" is in key_labels and values`)
	f(metric("type: gauge, query: q, values: [x], key_labels: [a-b]"), `"a-b" cannot be a label`)
	f(metric("type: histogram, query: q, values: [x]"), `type is "histogram"`)
}

func FuzzParse(f *testing.F) {
	f.Add("metrics: [{metric_name: m, type: gauge, help: h, values: [x], query: q}]")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text); err == nil && len(s.Metrics) == 0 {
			t.Error("a set without metrics")
		}
	})
}
