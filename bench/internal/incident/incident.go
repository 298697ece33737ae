// Package incident measures how a collector delivers healthy data while a real receiver rejects
// other data.
//
//	targets ──► collector ──► proxy ──► Cortex or Prometheus ◄── other writer, queries
//
// A run has a warm-up, a baseline without the incident, the measurement, and a time to drain.
//
// Invariant: ages and losses come from the receiver's query API. The value of each sample is the
// time at which its target served it, so they do not depend on the collector's timestamps.
//
// Invariant: a run fails unless the receiver rejects requests during the incident, and none before.
package incident

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A Kind is a type of incident.
type Kind string

// The types of incident.
const (
	SeriesLimit   Kind = "series-limit"
	InvalidLabels Kind = "invalid-labels"
	SecondWriter  Kind = "second-writer"
	Outage        Kind = "outage"
)

const (
	// baselineTime and drainTime cover six batches at the longest default deadline, 5 s.
	baselineTime = 30 * time.Second
	drainTime    = 30 * time.Second

	// window is the greatest age that a receiver accepts in an Outage, in place of an hour. A third of
	// the backlog is too old.
	window     = time.Minute
	outageTime = window * 3 / 2

	// maxBackoff is the default of divvy and Prometheus.
	maxBackoff = 5 * time.Second

	// recoveryTime is the delay that a failure may cause. Ages count from this time after an outage,
	// because at its end the data of every collector is as old as the outage.
	recoveryTime = 10 * time.Second

	// pollInterval does not divide the scrape interval, so that queries see all of its phases.
	pollInterval = 900 * time.Millisecond
)

// Config describes a run.
type Config struct {
	Kind     Kind
	Receiver Receiver
	Binary   string        // of the receiver
	Addrs    []string      // two free addresses of one host, for the receiver
	Dir      string        // for the receiver's data, log and rejections; Open empties it
	Latency  time.Duration // added to each request of the collector
	Targets  int
	Series   int // healthy series of each target
	Warmup   time.Duration
	Measure  time.Duration // for how long ages are measured
}

// Duration returns the approximate time of a run.
func (c Config) Duration() time.Duration {
	d := c.Warmup + baselineTime + c.Measure + drainTime
	if c.Kind == Outage {
		d += outageTime + maxBackoff + recoveryTime
	}
	return d
}

// A Result holds the figures of a run. The age of a series is that of its newest stored sample.
type Result struct {
	UsualAge     time.Duration // the greatest age during the baseline
	MaxAge       time.Duration
	Healthy      int           // samples that the targets served and the receiver could accept
	Lost         int           // healthy samples that the receiver lacks at the end
	Requests     int64         // that reached the receiver, from the start of the incident
	RequestRatio float64       // their rate, divided by that of the baseline
	SlowestQuery time.Duration // for an age; shows an overloaded machine
}

// A Bed has the targets and the receiver of one collector.
type Bed struct {
	cfg      Config
	targets  *targets
	receiver *process
	proxy    *proxy
	server   *testbed.Server

	slowestQuery time.Duration
}

// Open starts the receiver, and serves /sd and /api/v1/write on loopback.
func Open(ctx context.Context, cfg Config) (*Bed, error) {
	receiver, err := startReceiver(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("start %s in %s: %w", cfg.Receiver, cfg.Dir, err)
	}

	b := &Bed{
		cfg:      cfg,
		targets:  &targets{cfg: cfg},
		receiver: receiver,
		proxy:    newProxy(receiver.writeURL, cfg.Latency),
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/sd", b.targets.serveDiscovery)
	mux.HandleFunc("/metrics/{target}", b.targets.serveMetrics)
	mux.Handle("/api/v1/write", b.proxy)

	b.server, err = testbed.Serve("", 0, mux)
	if err != nil {
		receiver.stop()
		return nil, err
	}
	return b, nil
}

// Addr returns host:port of the targets and the proxy.
func (b *Bed) Addr() string { return b.server.Addr() }

// Close stops the servers, and writes the file "rejections".
func (b *Bed) Close() error {
	err := b.server.Close()
	b.receiver.stop()

	path := filepath.Join(b.cfg.Dir, "rejections")
	return errors.Join(err, os.WriteFile(path, []byte(b.proxy.listRejections()), 0o644))
}

// Run plays the incident for a collector that has just started.
func (b *Bed) Run(ctx context.Context) (r Result, err error) {
	if !backoff.Sleep(ctx, b.cfg.Warmup) {
		return r, ctx.Err()
	}

	b.proxy.requests.Store(0)
	start := time.Now()
	usualAge, err := b.watchAge(ctx, baselineTime)
	if err != nil {
		return r, err
	}
	if b.proxy.listRejections() != "" {
		return r, errors.New("the receiver rejected a request before the incident")
	}
	usualRate := float64(b.proxy.requests.Swap(0)) / time.Since(start).Seconds()
	if usualRate == 0 {
		return r, errors.New("the collector sent no request during the baseline")
	}

	done := make(chan struct{})
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.runOtherWriter(ctx, done) })
	group.Go(func() (err error) {
		defer close(done)
		r, err = b.measureIncident(ctx, usualRate)
		return err
	})
	err = group.Wait()

	r.UsualAge = usualAge
	r.SlowestQuery = b.slowestQuery
	return r, err
}

// measureIncident starts the incident and measures it. usualRate is in requests per second.
func (b *Bed) measureIncident(ctx context.Context, usualRate float64) (r Result, err error) {
	start := time.Now()
	b.targets.hasIncident.Store(true)

	// Samples of the baseline count too: they may share a request with the first failing ones.
	healthy := period{from: start.Add(-baselineTime)}
	if b.cfg.Kind == Outage {
		end, err := b.proxy.playOutage(ctx, outageTime)
		if err != nil {
			return r, err
		}
		healthy.from = end.Add(-window)

		// The queries during the recovery only detect an overloaded machine.
		if _, err := b.watchAge(ctx, recoveryTime); err != nil {
			return r, err
		}
	}

	r.MaxAge, err = b.watchAge(ctx, b.cfg.Measure)
	if err != nil {
		return r, err
	}
	if b.proxy.listRejections() == "" {
		return r, errors.New("the receiver rejected no request during the incident")
	}

	healthy.to = time.Now()
	r.Requests = b.proxy.requests.Load()
	r.RequestRatio = float64(r.Requests) / time.Since(start).Seconds() / usualRate

	// Without latency, a collector can deliver samples that are late but not lost.
	b.proxy.isDraining.Store(true)
	if !backoff.Sleep(ctx, drainTime) {
		return r, ctx.Err()
	}

	stored, err := b.receiver.countSamples(ctx, healthy)
	r.Healthy = b.targets.countSamples(healthy)
	r.Lost = r.Healthy - stored
	return r, err
}

// watchAge returns the greatest age of a watched series during d.
func (b *Bed) watchAge(ctx context.Context, d time.Duration) (age time.Duration, err error) {
	for start := time.Now(); time.Since(start) < d; {
		// The time of the query itself is not the collector's delay.
		now := time.Now()
		oldest, err := b.receiver.findOldestUpdate(ctx, b.targets.countWatched())
		if err != nil {
			return 0, err
		}
		age = max(age, now.Sub(oldest))
		b.slowestQuery = max(b.slowestQuery, time.Since(now))

		if !backoff.Sleep(ctx, pollInterval-time.Since(now)) {
			return 0, ctx.Err()
		}
	}
	return age, nil
}

// A period is a half-open range of time.
type period struct{ from, to time.Time }

func (p period) contains(unixMilli int64) bool {
	return p.from.UnixMilli() <= unixMilli && unixMilli < p.to.UnixMilli()
}
