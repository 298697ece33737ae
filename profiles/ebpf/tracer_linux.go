//go:build linux && (amd64 || arm64)

package ebpf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/ebpf-profiler/libpf"
	"go.opentelemetry.io/ebpf-profiler/log"
	"go.opentelemetry.io/ebpf-profiler/metrics"
	"go.opentelemetry.io/ebpf-profiler/reporter/samples"
	"go.opentelemetry.io/ebpf-profiler/support"
	"go.opentelemetry.io/ebpf-profiler/times"
	"go.opentelemetry.io/ebpf-profiler/tracer"
	"go.opentelemetry.io/ebpf-profiler/tracer/types"
	"go.opentelemetry.io/otel/metric/noop"

	"github.com/divvy-collector/divvy/telemetry"
)

// disableLibraryMetrics keeps the library from warning about each value of its global metrics.
var disableLibraryMetrics = sync.OnceFunc(func() { metrics.Start(noop.Meter{}) })

// A session is one run of the BPF programs. One goroutine uses it.
type session struct {
	profiler *Profiler
	period   time.Duration // between two samples of a CPU
	symbols  *symbolizer
	window   *window
}

// runTracer loads the BPF programs, and samples until ctx is done.
func (p *Profiler) runTracer(ctx context.Context, settings TracerSettings) error {
	if err := checkPrivileges(); err != nil {
		return err
	}
	if err := prepareMemlock(); err != nil {
		return err
	}
	log.SetLogger(*p.cfg.Log)
	disableLibraryMetrics()

	tracing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	s := &session{
		profiler: p,
		period:   time.Second / time.Duration(settings.SampleRate),
		symbols:  newSymbolizer(p.cfg),
	}
	t, err := s.loadTracer(tracing, settings)
	if err != nil {
		return fmt.Errorf("%.500s; the profiler needs Linux 5.10 with BPF, BTF and perf events, "+
			"and kernel.kptr_restrict below 2", err)
	}
	defer t.Close()
	defer cancel() // the goroutines of the library stop first

	if err := s.attachTracer(tracing, t, settings); err != nil {
		return err
	}
	traces := make(chan *libpf.EbpfTrace, 64)
	if err := t.StartMapMonitors(tracing, traces); err != nil {
		return fmt.Errorf("read samples: %w", err)
	}

	p.cfg.Report(nil)
	for ctx.Err() == nil && err == nil {
		err = s.sampleInterval(ctx, t, traces)
		p.forwardProfiles(ctx, s.window)
	}
	return err
}

func (s *session) loadTracer(ctx context.Context, settings TracerSettings) (*tracer.Tracer, error) {
	interpreters, err := types.Parse(strings.Join(settings.Interpreters, ","))
	if err != nil {
		return nil, err
	}

	return tracer.NewTracer(ctx, &tracer.Config{
		TraceReporter:      s,
		Intervals:          times.New(time.Minute, 5*time.Second, time.Minute),
		IncludeTracers:     interpreters,
		SamplesPerSecond:   settings.SampleRate,
		OffCPUThreshold:    uint32(settings.OffCPUShare * math.MaxUint32),
		ProbeLinks:         settings.Probes,
		LoadProbe:          settings.LoadsProbe,
		KernelVersionCheck: !settings.SkipsKernelCheck,
		VerboseMode:        settings.Verbose,
		FilterIdleFrames:   true,
	})
}

func (s *session) attachTracer(ctx context.Context, t *tracer.Tracer, settings TracerSettings) error {
	t.StartPIDEventProcessor(ctx)
	if err := t.AttachTracer(); err != nil {
		return fmt.Errorf("%w; check that perf_event_open is allowed, "+
			"and sample_rate is below kernel.perf_event_max_sample_rate", err)
	}

	exitErr := t.AttachSchedMonitor()
	if exitErr != nil {
		s.profiler.cfg.Log.Warn(
			"the end of a process is noticed only after minutes; mount tracefs at /sys/kernel/tracing", "err", exitErr)
	}

	if settings.OffCPUShare > 0 {
		if err := cmp.Or(exitErr, t.StartOffCPUProfiling()); err != nil {
			return fmt.Errorf("%w; off_cpu_threshold needs kprobes, and tracefs at /sys/kernel/tracing", err)
		}
	}
	if len(settings.Probes) > 0 {
		if err := t.AttachProbes(settings.Probes); err != nil {
			return fmt.Errorf("attach probe_links: %w", err)
		}
	}

	return t.EnableProfiling()
}

// sampleInterval fills a new window until the interval is over or ctx is done.
func (s *session) sampleInterval(ctx context.Context, t *tracer.Tracer, traces <-chan *libpf.EbpfTrace) error {
	s.window = newWindow(time.Now(), s.profiler.cfg.Memory)
	clear(s.symbols.failed)

	end := time.After(s.profiler.settings.Load().Interval)
	for {
		select {
		case trace := <-traces:
			if trace != nil {
				t.HandleTrace(trace) // it calls ReportTraceEvent
			}
		case <-t.Done():
			return errors.New("the profiler has stopped; the log has the reason")
		case <-end:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// ReportTraceEvent implements reporter.TraceReporter.
func (s *session) ReportTraceEvent(trace *libpf.Trace, meta *samples.TraceEventMeta) error {
	settings := s.profiler.settings.Load()
	target, ok := settings.Targets.findLabels(uint32(meta.PID), meta.ContainerID.String())
	if !ok {
		return nil
	}

	out := sample{
		target: target,
		kind:   profileType{"process_cpu", "cpu", "nanoseconds", int64(s.period)},
		value:  int64(s.period),
	}
	switch meta.Origin {
	case support.TraceOriginOffCPU:
		out.kind = profileType{"offcpu", "offcpu", "nanoseconds", 1}
		out.value = meta.Value
	case support.TraceOriginProbe:
		out.kind = profileType{"uprobe", "uprobe", "count", 1}
		out.value = 1
	}

	for _, handle := range trace.Frames {
		f := handle.Value()
		isHidden := f.Type == libpf.KernelFrame && !settings.KernelFrames
		if !f.Type.IsError() && !isHidden {
			name := demangleName(s.symbols.nameFrame(int(meta.PID), f), settings.Demangle)
			out.stack = append(out.stack, frame{name, f.SourceFile.String(), int64(f.SourceLine)})
		}
	}
	if len(out.stack) == 0 { // the time still counts for the target
		out.stack = []frame{{function: unknownFunction}}
	}

	if settings.CommFrame {
		out.stack = append(out.stack, frame{function: meta.Comm.String()})
	}
	if settings.CommLabel {
		out.comm = telemetry.Text(meta.Comm.String())
	}
	if settings.PIDLabel {
		out.pid = fmt.Sprint(meta.PID)
	}

	s.window.addSample(out)
	return nil
}
