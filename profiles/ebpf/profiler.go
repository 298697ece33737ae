// Package ebpf profiles the processes of this host with the OpenTelemetry eBPF profiler.
//
//	kernel ─► stacks ─► Targets: select ─► symbols ─► window: sum ─► profiles.Sink
//
// The library unwinds the stacks, and names the frames of the kernel, of Go and of interpreters.
// This package names the other frames from ELF symbol tables.
//
// Limitation: the samples of the current interval are in memory only.
package ebpf

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// TracerSettings configure the BPF programs. A change reloads the programs.
type TracerSettings struct {
	SampleRate       int      // per second and CPU
	Interpreters     []string // such as "python"
	OffCPUShare      float64  // of the task switches that are sampled, from 0 to 1
	Probes           []string // such as "uprobe:/bin/sh:main"
	LoadsProbe       bool
	SkipsKernelCheck bool
	Verbose          bool
	IsPaused         bool // no programs are loaded
}

// Settings may change while a Profiler runs.
type Settings struct {
	Tracer   TracerSettings
	Targets  Targets
	Next     profiles.Sink
	Interval time.Duration

	Demangle             string // none, simplified, templates or full
	KernelFrames         bool
	PIDLabel             bool
	CommLabel, CommFrame bool // the name of the thread becomes a label, or the root of each stack
}

// Config holds the dependencies of a Profiler. Log and Report are required.
type Config struct {
	Log      *slog.Logger
	Report   func(error) // the callback for the error that prevents sampling, or nil
	Registry prometheus.Registerer
	Memory   *memory.Account
	Live     *live.Feed
	Flow     *live.Flow
}

// A Profiler samples the host, and forwards a profile for each target that ran in an interval.
type Profiler struct {
	cfg      Config
	settings *cell.Cell[*Settings]
	tracer   *cell.Cell[TracerSettings]

	targets                       prometheus.Gauge
	sessions, failures, forwarded prometheus.Counter
}

// NewProfiler returns a Profiler that needs an Update before Run.
func NewProfiler(cfg Config) *Profiler {
	factory := promauto.With(cfg.Registry)
	newCounter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: "pyroscope_ebpf_" + name, Help: help})
	}

	return &Profiler{
		cfg:      cfg,
		settings: cell.New[*Settings](nil),
		tracer:   cell.New(TracerSettings{}),
		targets: factory.NewGauge(prometheus.GaugeOpts{
			Name: "pyroscope_ebpf_active_targets",
			Help: "Targets with a process or container ID.",
		}),
		sessions:  newCounter("profiling_sessions_total", "Attempts to start the profiler."),
		failures:  newCounter("profiling_sessions_failing_total", "Failures of the profiler."),
		forwarded: newCounter("pprofs_total", "Profiles that were forwarded."),
	}
}

// Update replaces the settings. A new interval applies after the current one.
func (p *Profiler) Update(s Settings) {
	p.settings.Set(&s)
	p.targets.Set(float64(s.Targets.Len()))
	if !reflect.DeepEqual(s.Tracer, p.tracer.Load()) {
		p.tracer.Set(s.Tracer)
	}
}

// Run samples until ctx is done, and then forwards the incomplete interval.
func (p *Profiler) Run(ctx context.Context) {
	supervise.RunLatest(ctx, p.tracer.Get, func(ctx context.Context, s TracerSettings) {
		if s.IsPaused {
			p.cfg.Report(nil)
			return
		}

		retry := backoff.Backoff{Min: 30 * time.Second, Max: 10 * time.Minute}
		for ctx.Err() == nil {
			p.sessions.Inc()
			if err := p.runTracer(ctx, s); err != nil {
				p.failures.Inc()
				p.cfg.Report(err)
			}
			retry.Wait(ctx)
		}
	})
}

// forwardTimeout bounds the time in which no samples are read.
const forwardTimeout = 5 * time.Second

func (p *Profiler) forwardProfiles(ctx context.Context, w *window) {
	list := w.encodeProfiles(time.Now())
	if len(list) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), forwardTimeout)
	defer cancel()
	err := p.settings.Load().Next.Append(ctx, list)
	p.cfg.Flow.AddForwarded(accounting.Profiles, len(list), err)
	if err != nil {
		p.cfg.Log.Warn("cannot forward profiles", "profiles", len(list), "err", err)
		return
	}

	p.forwarded.Add(float64(len(list)))
	for _, profile := range list {
		p.cfg.Live.Publish(func() string { return fmt.Sprintf("%s %d bytes", profile.Labels, len(profile.Raw)) })
	}
}
