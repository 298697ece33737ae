// Package node tells about the machine, with the collectors of Prometheus'
// node_exporter.
//
// Those were made for one program with one command line. Their settings are flags,
// global to the process: some are read when a collector is made, others whenever it
// collects. A Node has settings of its own all the same. It makes collectors for itself
// and sets the flags each time, and those with other settings wait meanwhile: see package
// flags.
//
// Invariant: a collector that hangs, such as that of file systems before a dead NFS
// server, costs a scrape its own metrics and no others.
// Limitation: while one hangs, nodes with other settings may read its flags, or it theirs.
package node

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/exporters/flags"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// globalFlags are the flags of all collectors in this process.
var globalFlags = flags.New()

// Settings say what a Node tells.
type Settings struct {
	Collectors []string            // by name; those that do not exist here are left out
	Flags      map[string][]string // of node_exporter, where they differ from its defaults
}

// A Node collects. Any number of goroutines may use it.
type Node struct {
	flags      map[string][]string
	collectors []*namedCollector
	log        *slog.Logger
}

// A namedCollector is one collector of a Node.
type namedCollector struct {
	name string
	Collector
	running atomic.Int32 // collections that have not come back
}

// maxInFlightCollections is how many collections of a part may hang until no more are begun. There
// is a second one because the collector of file systems leaves out what made it hang.
const maxInFlightCollections = 3

// New returns a Node. The error names the collector whose settings are wrong.
func New(s Settings, log *slog.Logger) (*Node, error) {
	n := &Node{flags: s.Flags, log: log}
	defer globalFlags.Use(s.Flags)()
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

// Names returns the collectors that there are, sorted.
func Names() (names []string) {
	for name := range constructors {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Within returns n as a collector that leaves out what takes longer than patience.
func (n *Node) Within(timeout time.Duration) prometheus.Collector { return scrapeCollector{n, timeout} }

// A scrapeCollector collects once.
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

// Describe tells what there is whatever the settings.
func (s scrapeCollector) Describe(ch chan<- *prometheus.Desc) { Took{}.Describe(ch) }

// An outcome is what one collector had to say.
type outcome struct {
	*namedCollector
	metrics  []prometheus.Metric
	duration time.Duration
	err      error
}

var errTimeout = errors.New("has not answered in time")

// Collect runs all collectors at once. What one says counts when it is complete.
func (s scrapeCollector) Collect(ch chan<- prometheus.Metric) {
	defer globalFlags.Use(s.flags)()
	done := make(chan outcome, len(s.collectors)) // so that one that is late can end
	waiting := map[*namedCollector]bool{}
	var collectors supervise.Parallel // not waited for, since one may hang
	for _, p := range s.collectors {
		waiting[p] = true
		if p.running.Add(1) > maxInFlightCollections {
			p.running.Add(-1)
			done <- outcome{namedCollector: p, err: errTimeout}
			continue
		}
		collectors.Go(func() { done <- p.collect() })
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
			for p := range waiting {
				s.sendOutcome(outcome{namedCollector: p, duration: s.timeout, err: errTimeout}, ch)
			}
			return
		}
	}
}

// collect returns what the part says.
func (p *namedCollector) collect() outcome {
	defer p.running.Add(-1)
	o, started := outcome{namedCollector: p}, time.Now()
	o.err = supervise.Catch(func() (err error) {
		o.metrics = slices.Collect(supervise.Iterate(func(ch chan<- prometheus.Metric) { err = p.Update(ch) }))
		return err
	})
	o.duration = time.Since(started)
	return o
}

// sendOutcome passes on what a collector said, and how it went.
func (s scrapeCollector) sendOutcome(o outcome, ch chan<- prometheus.Metric) {
	for _, m := range o.metrics {
		ch <- m
	}
	switch {
	case o.err == nil:
	case isNoDataError(o.err):
		s.log.Debug("collector found nothing", "collector", o.name)
	default:
		s.log.Error("collector failed", "collector", o.name, "err", o.err)
	}
	Took{Name: o.name, Duration: o.duration, Failed: o.err != nil}.Collect(ch)
}

// Took tells how one collector did, as a collector itself.
type Took struct {
	Name     string
	Duration time.Duration
	Failed   bool
}

// Describe tells what is said about each collector.
func (Took) Describe(ch chan<- *prometheus.Desc) {
	ch <- durationDesc
	ch <- successDesc
}

// Collect tells how long it took, and whether it succeeded.
func (t Took) Collect(ch chan<- prometheus.Metric) {
	success := 1.0
	if t.Failed {
		success = 0
	}
	ch <- prometheus.MustNewConstMetric(durationDesc, prometheus.GaugeValue, t.Duration.Seconds(), t.Name)
	ch <- prometheus.MustNewConstMetric(successDesc, prometheus.GaugeValue, success, t.Name)
}
