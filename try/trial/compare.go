// Package trial runs a configuration beside another collector, and compares the output of its writers
// with the data that the receivers have got from that collector.
//
//	sources ─► processors ─► writers ─► server in memory ─► recorders ◄─ query APIs
//
// The pipeline and the writers are the real ones. Only their arguments and environment differ.
//
// Invariant: a component other than a recorded writer is built only if its type has component.OnlyReads or
// component.RunsOffline. Stand-ins replace the others.
//
// Invariant: writers have no credentials, and can only connect to the server in memory.
//
// Limitations: targets are scraped and probed as configured, including the custom queries of exporters.
// Queries are not signed for cloud providers.
package trial

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
	"github.com/divvy-collector/divvy/try/compare/lines"
	"github.com/divvy-collector/divvy/try/compare/series"
	"github.com/divvy-collector/divvy/try/querysource"
)

const progressInterval = 15 * time.Second

// Config describes a comparison.
type Config struct {
	Pipeline pipeline.Config   // with the real component types; of Env, only Self and MemoryAddr are needed
	Sources  map[string][]byte // the files of the configuration

	Metrics, Logs querysource.Receiver // zero: the signal is not compared
	Endpoints     []string             // names, URLs or writers of the endpoints to record; see chooseEndpoints
	Selector      selector.Selector    // see compare.Options
	Ignored       []string             // likewise
	Queries       querysource.Config   // its Progress gets all progress

	Duration time.Duration // of the trial
	Wait     time.Duration // for the other collector's delivery afterwards
}

// A comparison is the part of the work for one signal.
type comparison struct {
	data     string // live.Metrics or live.Logs
	name     string // as in the flags
	receiver querysource.Receiver
	probe    func(context.Context, compare.Options) error
	compare  func(context.Context, compare.Options) compare.Section
	options  compare.Options

	listJobs func() map[string]bool // of the sources that have run
}

// Run runs the trial and the comparison. It returns the errors of the configuration as Pipeline.Load does.
func Run(ctx context.Context, cfg Config) (report compare.Report, err error) {
	comparisons, out := cfg.newComparisons()
	t, err := startTrial(cfg, out)
	if err != nil {
		return report, err
	}
	defer t.stop()

	t.awaitValues(ctx)
	if err := checkNames(t.listEndpoints(live.Metrics, live.Logs), cfg.Endpoints); err != nil {
		return report, err
	}

	report.Start = time.Now()
	choices := map[string]endpointFilter{}
	for _, c := range comparisons {
		choices[c.data], err = c.connect(ctx, cfg, t.listEndpoints(c.data))
		if err != nil {
			return report, t.explainError(fmt.Errorf("--%s-url: %w", c.name, err))
		}
		defer c.options.Client.CloseIdleConnections()
	}
	out.startRecording(choices)

	if !t.awaitEnd(ctx, cfg) {
		return report, ctx.Err()
	}

	report.End = time.Now()
	targets, leftOut := t.listTargets(cfg)
	report.LeftOut = append(t.listOmissions(), slices.Concat(t.listIdleSources(), leftOut)...)
	report.Faults = t.listFaults()
	omitted := t.findOmittedSources()

	// The trial continues, because a stage may still hold lines of the period.
	out.end.Store(report.End.UnixMilli())
	cfg.Queries.Progress(fmt.Sprintf("waiting %s for the present collector to deliver its data", cfg.Wait))
	if !backoff.Sleep(ctx, time.Until(report.End.Add(cfg.Wait))) {
		return report, ctx.Err()
	}
	t.stop()

	for _, c := range comparisons {
		c.options.Start, c.options.End = report.Start, report.End
		c.options.Targets = targets

		section := c.compare(ctx, c.options)
		if source := omitted[c.data]; source != "" {
			section.ExcuseAbsentJobs(source, cfg.Selector, c.listJobs())
		}
		report.Sections = append(report.Sections, section)
	}
	return report, ctx.Err()
}

// awaitEnd reports the progress of the trial. It returns false if ctx ends first.
func (t *trial) awaitEnd(ctx context.Context, cfg Config) bool {
	var warning sync.Once
	for left := cfg.Duration; left > 0; left -= progressInterval {
		targets, _ := t.listTargets(cfg)
		for _, target := range targets {
			err := series.CheckDuration(target.Labels.Get(model.JobLabel), target.Interval, cfg.Duration)
			if err != nil && cfg.Metrics.URL != nil {
				warning.Do(func() { cfg.Queries.Progress("warning: " + err.Error()) })
			}
		}

		cfg.Queries.Progress(fmt.Sprintf("trial: %s left; recorded %d samples and %d lines", left, t.output.samples.Load(), t.output.lines.Load()))
		if !backoff.Sleep(ctx, min(left, progressInterval)) {
			return false
		}
	}
	return true
}

// listTargetJobs implements comparison.listJobs for metrics.
func (c *comparison) listTargetJobs() map[string]bool {
	jobs := map[string]bool{}
	for _, t := range c.options.Targets {
		jobs[t.Labels.Get(model.JobLabel)] = true
	}
	return jobs
}

// newComparisons returns a comparison for each receiver, and the output that leads to their recorders.
func (cfg Config) newComparisons() (list []*comparison, out *output) {
	out = newOutput()
	if cfg.Metrics.URL != nil {
		r := series.NewRecorder(cfg.Selector)
		out.addSample = r.Add
		c := &comparison{data: live.Metrics, name: "metrics", receiver: cfg.Metrics, probe: series.Probe, compare: r.Compare}
		c.listJobs = c.listTargetJobs
		list = append(list, c)
	}

	if cfg.Logs.URL != nil {
		r := lines.NewRecorder(cfg.Selector)
		out.addLine = r.Add
		out.addSource = r.AddSource
		c := &comparison{data: live.Logs, name: "logs", receiver: cfg.Logs, probe: lines.Probe, compare: r.Compare}
		c.listJobs = r.ListSourceJobs
		list = append(list, c)
	}
	return list, out
}

// connect chooses the endpoints to record, and checks that the receiver accepts queries.
func (c *comparison) connect(ctx context.Context, cfg Config, all []endpoint) (endpointFilter, error) {
	isChosen, first, err := chooseEndpoints(all, c.receiver.URL, cfg.Endpoints)
	if err != nil {
		return nil, err
	}

	c.options = compare.Options{
		URL:      c.receiver.URL,
		Selector: cfg.Selector,
		Ignored:  cfg.Ignored,
		Progress: cfg.Queries.Progress,
		External: first.external,
	}
	for _, e := range all {
		if isChosen(e) && e.tenant != "" && !slices.Contains(c.options.Tenants, e.tenant) {
			c.options.Tenants = append(c.options.Tenants, e.tenant)
		}
	}

	if err := c.probeEndpoint(ctx, cfg, first); err != nil {
		return nil, err
	}

	c.options.Client, err = cfg.Queries.OpenClient(c.receiver, first.login, "")
	return isChosen, err
}

// probeEndpoint sends a query with the tenant of e. Later queries have the tenants of the recorded data.
func (c *comparison) probeEndpoint(ctx context.Context, cfg Config, e endpoint) error {
	client, err := cfg.Queries.OpenClient(c.receiver, e.login, e.tenant)
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()

	options := c.options
	options.Client = client
	options.Start, options.End = time.Now().Add(-time.Minute), time.Now()
	return c.probe(ctx, options)
}
