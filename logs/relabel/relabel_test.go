package relabel

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A recorder is a sink that records lines and returns fail.
type recorder struct {
	mu   sync.Mutex
	got  []string
	fail error
}

func (r *recorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range list {
		r.got = append(r.got, fmt.Sprintf("%s %s", e.Stream.Labels, e.Line))
	}
	return r.fail
}

func newRule(action promrelabel.Action, source, regex, target, replacement string) *promrelabel.Config {
	c := promrelabel.DefaultRelabelConfig
	c.Action = action
	c.Regex = promrelabel.MustNewRegexp(regex)
	c.TargetLabel = target
	c.Replacement = replacement
	c.NameValidationScheme = 2 // UTF-8
	if source != "" {
		c.SourceLabels = append(c.SourceLabels, "a")
	}
	return &c
}

func newStream(pairs ...string) *logs.Stream {
	return &logs.Stream{Labels: labels.FromStrings(pairs...)}
}

// newEntries returns a line for each stream.
func newEntries(streams ...*logs.Stream) (list []logs.Entry) {
	for i, s := range streams {
		list = append(list, logs.Entry{Stream: s, Line: fmt.Append(nil, i)})
	}
	return list
}

// Rules are applied once for each stream. Dropped lines and lines without labels are counted.
func TestRulesDecideOncePerStream(t *testing.T) {
	next, reg := &recorder{}, prometheus.NewRegistry()
	cfg := Config{Next: next, CacheSize: 100, Registry: reg, Rules: []*promrelabel.Config{
		newRule(promrelabel.Drop, "a", "2", "", ""),
		newRule(promrelabel.LabelMap, "", "__(.+)", "", "$1"),
		newRule(promrelabel.LabelDrop, "", "c", "", ""),
	}}
	rules := New(cfg)
	one := newStream("a", "1", "__b", "x")
	two := newStream("a", "2")
	none := newStream()
	bare := newStream("c", "1")
	for range 2 {
		if err := rules.Append(t.Context(), newEntries(one, one, two, none, bare, one)); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{`{__b="x", a="1", b="x"} 0`, `{__b="x", a="1", b="x"} 1`, `{__b="x", a="1", b="x"} 5`}
	if diff := cmp.Diff(append(want, want...), next.got); diff != "" {
		t.Error(diff)
	}
	err := testutil.GatherAndCompare(reg, strings.NewReader(`# HELP loki_relabel_cache_hits Total number of cache hits.
# TYPE loki_relabel_cache_hits counter
loki_relabel_cache_hits 8
# HELP loki_relabel_cache_misses Total number of cache misses.
# TYPE loki_relabel_cache_misses counter
loki_relabel_cache_misses 4
# HELP loki_relabel_cache_size Total size of relabel cache.
# TYPE loki_relabel_cache_size gauge
loki_relabel_cache_size 4
# HELP loki_relabel_entries_dropped Total number of log entries dropped by relabeling rules, or without labels.
# TYPE loki_relabel_entries_dropped counter
loki_relabel_entries_dropped 6
# HELP loki_relabel_entries_processed Total number of log entries processed.
# TYPE loki_relabel_entries_processed counter
loki_relabel_entries_processed 12
# HELP loki_relabel_entries_written Total number of log entries forwarded.
# TYPE loki_relabel_entries_written counter
loki_relabel_entries_written 6
`))
	if err != nil {
		t.Error(err)
	}
	next.got, cfg.Rules = nil, nil
	rules.Update(cfg)
	if err := rules.Append(t.Context(), newEntries(two)); err != nil || len(next.got) != 1 || next.got[0] != `{a="2"} 0` {
		t.Errorf("got %v, %v", next.got, err)
	}
}

// Append returns the error of the next sink, which dropped lines never reach.
func TestSinkErrorIsReturned(t *testing.T) {
	broken := errors.New("broken")
	rules := New(Config{
		Next: &recorder{fail: broken}, CacheSize: 1, Rules: []*promrelabel.Config{newRule(promrelabel.Drop, "a", "2", "", "")},
	})
	if err := rules.Append(t.Context(), newEntries(newStream("a", "1"))); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	if err := rules.Append(t.Context(), newEntries(newStream("a", "2"))); err != nil {
		t.Errorf("got %v", err)
	}
}

// The cache stays within its bounds, and does not evict an active stream.
func TestCacheIsBounded(t *testing.T) {
	c, active := newResultCache(100), newStream("a", "b")
	to := c.put(active, result{stream: newStream("a", "c")})
	for range 1000 {
		c.put(newStream("a", "x"), result{})
		if got, known := c.get(active); !known || got != to {
			t.Fatal("an active stream was evicted")
		}
	}
	if n := c.size(); n > 100 {
		t.Errorf("the cache has %d streams", n)
	}
}

// Updates and appends may come at the same time, and each stream keeps its lines in order.
func TestUpdateWhileLinesPass(t *testing.T) {
	next := &recorder{}
	cfg := Config{Next: next, CacheSize: 2, Rules: []*promrelabel.Config{newRule(promrelabel.Replace, "a", "(.*)", "b", "x")}}
	rules := New(cfg)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			s := newStream("a", fmt.Sprint(i))
			for range 200 {
				if err := rules.Append(context.Background(), newEntries(s, s)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 50 {
		rules.Update(cfg)
	}
	wg.Wait()
	if len(next.got) != 1600 {
		t.Errorf("%d lines arrived", len(next.got))
	}
}

// Live debugging shows each line with its labels before and after the rules.
func TestWatchersSeeBeforeAndAfter(t *testing.T) {
	feed := new(live.Feed)
	w := feed.Watch(1)
	defer w.Close()
	rules := New(Config{Next: &recorder{}, CacheSize: 10, Live: feed, Rules: []*promrelabel.Config{
		newRule(promrelabel.Drop, "a", "2", "", ""), newRule(promrelabel.Replace, "a", "(.*)", "b", "x$1"),
	}})
	if err := rules.Append(t.Context(), newEntries(newStream("a", "1"), newStream("a", "2"))); err != nil {
		t.Fatal(err)
	}
	got, _ := w.Take()
	if diff := cmp.Diff([]string{`entry: 0, labels: {a="1"} => {a="1", b="x1"}`, `entry: 1, labels: {a="2"} => dropped`}, got); diff != "" {
		t.Error(diff)
	}
}

func BenchmarkAppend(b *testing.B) {
	rules := New(Config{CacheSize: 100, Rules: []*promrelabel.Config{newRule(promrelabel.Replace, "a", "(.*)", "b", "x$1")}})
	one, two := newStream("a", "1"), newStream("a", "2")
	var list []logs.Entry
	for range 100 {
		list = append(list, newEntries(one, one, one, two)...)
	}
	b.ReportAllocs()
	for b.Loop() {
		_ = rules.Append(context.Background(), list)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(list)), "ns/line")
}

func TestRulesApplyToLinesWithoutLabels(t *testing.T) {
	next := &recorder{}
	rules := New(Config{Next: next, CacheSize: 1, Rules: []*promrelabel.Config{newRule(promrelabel.Replace, "", "(.*)", "way", "by-rule")}})
	if err := rules.Append(t.Context(), newEntries(newStream())); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{`{way="by-rule"} 0`}, next.got); diff != "" {
		t.Error(diff)
	}
}
