// Package node exports host metrics, using the collectors of Prometheus' node_exporter and its own for
// text files.
//
// The collectors keep their settings in process-wide flags. They read some when they are created
// and others whenever they collect. To have its own settings, a Node creates its own collectors and
// sets the flags for each use, while Nodes with different settings wait: see package globalflags.
//
// Invariant: if a collector hangs, such as filesystem on a dead NFS server, a scrape loses only
// that collector's metrics.
//
// Limitation: while a collector hangs, it and Nodes with different settings may read each other's
// flags.
package node

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/exporters/globalflags"
)

// globalFlags are the flags of all collectors in this process.
var globalFlags = globalflags.New()

// Settings select the collectors of a Node and configure them.
type Settings struct {
	Collectors []string            // by name; unknown names are ignored
	Flags      map[string][]string // node_exporter's flags that differ from their defaults
}

// A Node collects host metrics. It is safe for concurrent use.
type Node struct {
	// OnResult is called for each collector of a scrape. err is nil unless the collector has failed in
	// the previous scrape too. It may be set before the first scrape.
	OnResult func(collector string, err error)

	flags      map[string][]string
	collectors []*namedCollector
	log        *slog.Logger
}

// A namedCollector is one collector of a Node.
type namedCollector struct {
	hasFailed atomic.Bool // in the last scrape
	name      string
	Collector
	running atomic.Int32 // collections that have not returned
}

// maxInFlightCollections limits the unfinished collections of one collector. It is more than one
// because the filesystem collector skips a stuck mount in later collections.
const maxInFlightCollections = 3

// New returns a Node. The error names the collector whose settings are wrong.
func New(s Settings, log *slog.Logger) (*Node, error) {
	// While this flag is true, the collector cpu leaves node_cpu_frequency_hertz to cpufreq, which has no
	// data on virtual machines. Only s.Collectors selects collectors.
	n := &Node{flags: map[string][]string{"collector.cpufreq": {"false"}}, log: log}
	maps.Copy(n.flags, s.Flags)
	defer globalFlags.Use(n.flags)()

	for _, name := range s.Collectors {
		build := constructors[name]
		if build == nil {
			continue
		}

		c, err := build(log.With("collector", name))
		if err != nil {
			return nil, fmt.Errorf("collector %s: %w", name, err)
		}
		n.collectors = append(n.collectors, &namedCollector{name: name, Collector: c})
	}
	return n, nil
}

// Has reports whether there is a collector of that name for this system.
func Has(name string) bool { return constructors[name] != nil }

// Names returns the sorted names of all collectors.
func Names() (names []string) {
	for name := range constructors {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Within returns n as a collector that omits the metrics of collectors that exceed the timeout.
func (n *Node) Within(timeout time.Duration) prometheus.Collector { return scrapeCollector{n, timeout} }

// A scrapeCollector runs the collectors of a Node for one scrape.
type scrapeCollector struct {
	*Node
	timeout time.Duration
}

var (
	durationDesc = prometheus.NewDesc("node_scrape_collector_duration_seconds",
		"node_exporter: Duration of a collector scrape.", []string{"collector"}, nil)
	successDesc = prometheus.NewDesc("node_scrape_collector_success",
		"node_exporter: Whether a collector succeeded.", []string{"collector"}, nil)
)

// Describe sends the descriptors that do not depend on the settings.
func (s scrapeCollector) Describe(ch chan<- *prometheus.Desc) { Took{}.Describe(ch) }

// An outcome is the result of one collection.
type outcome struct {
	*namedCollector
	metrics  []prometheus.Metric
	duration time.Duration
	err      error
}

var errTimeout = errors.New("timed out")

// Collect runs all collectors concurrently. It sends the metrics of a collector only after that
// collector has finished.
func (s scrapeCollector) Collect(ch chan<- prometheus.Metric) {
	defer globalFlags.Use(s.flags)()

	done := make(chan outcome, len(s.collectors)) // buffered, so that late collectors can finish
	waiting := map[*namedCollector]bool{}
	var collectors supervise.Parallel // not waited for, since one may hang
	for _, c := range s.collectors {
		waiting[c] = true
		if c.running.Add(1) > maxInFlightCollections {
			c.running.Add(-1)
			done <- outcome{namedCollector: c, err: errTimeout}
			continue
		}
		collectors.Go(func() { done <- c.collect() })
	}

	timer := time.NewTimer(s.timeout)
	defer timer.Stop()
	for len(waiting) > 0 {
		select {
		case o := <-done:
			delete(waiting, o.namedCollector)
			s.sendOutcome(o, ch)
			if p, ok := errors.AsType[*supervise.Panic](o.err); ok {
				defer panic(p) // the caller reports it, after the other collectors
			}
		case <-timer.C:
			for c := range waiting {
				s.sendOutcome(outcome{namedCollector: c, duration: s.timeout, err: errTimeout}, ch)
			}
			return
		}
	}
}

// collect runs the collector and buffers its metrics.
func (c *namedCollector) collect() outcome {
	defer c.running.Add(-1)
	o, started := outcome{namedCollector: c}, time.Now()
	o.err = supervise.Catch(func() (err error) {
		o.metrics = slices.Collect(supervise.Iterate(func(ch chan<- prometheus.Metric) { err = c.Update(ch) }))
		return err
	})
	o.duration = time.Since(started)
	return o
}

// reportResult calls OnResult.
func (n *Node) reportResult(o outcome) {
	hasFailed := o.err != nil && !isNoDataError(o.err)
	hadFailed := o.hasFailed.Swap(hasFailed)

	switch {
	case n.OnResult == nil:
	case hasFailed && hadFailed:
		n.OnResult(o.name, o.err)
	default:
		n.OnResult(o.name, nil)
	}
}

// sendOutcome sends the metrics, duration and success of a collection, and logs its error.
func (s scrapeCollector) sendOutcome(o outcome, ch chan<- prometheus.Metric) {
	for _, m := range o.metrics {
		ch <- m
	}

	switch {
	case o.err == nil:
	case isNoDataError(o.err):
		s.log.Debug("collector returned no data", "collector", o.name)
	default:
		s.log.Error("collector failed", "collector", o.name, "err", o.err)
	}

	s.reportResult(o)
	Took{Name: o.name, Duration: o.duration, Failed: o.err != nil}.Collect(ch)
}

// Took is a prometheus.Collector for the duration and success of one collection.
type Took struct {
	Name     string
	Duration time.Duration
	Failed   bool
}

// Describe implements prometheus.Collector.
func (Took) Describe(ch chan<- *prometheus.Desc) {
	ch <- durationDesc
	ch <- successDesc
}

// Collect sends the duration and success metrics.
func (t Took) Collect(ch chan<- prometheus.Metric) {
	success := 1.0
	if t.Failed {
		success = 0
	}
	ch <- prometheus.MustNewConstMetric(durationDesc, prometheus.GaugeValue, t.Duration.Seconds(), t.Name)
	ch <- prometheus.MustNewConstMetric(successDesc, prometheus.GaugeValue, success, t.Name)
}
