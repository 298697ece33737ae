package pyroscope

import (
	"context"
	"errors"
	"fmt"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/profiles/ebpf"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// EBPF returns the component type pyroscope.ebpf.
func EBPF() component.Kind {
	return component.Of[ebpfArguments, component.None]("pyroscope.ebpf", newEBPF).
		As(accounting.RoleSampler).Shows(live.Profiles)
}

type ebpfProfiler struct {
	profiler *ebpf.Profiler
	tracer   component.Condition
	targets  component.Condition
}

func newEBPF(env component.Env, a ebpfArguments) (component.Instance[ebpfArguments], error) {
	e := &ebpfProfiler{}
	e.profiler = ebpf.NewProfiler(ebpf.Config{
		Log:      env.Log,
		Registry: env.Registry,
		Memory:   env.Memory,
		Live:     env.Live,
		Flow:     env.Flow,
		Report: func(err error) {
			if err == nil {
				e.tracer.Set(component.Healthy, "")
			} else if e.tracer.Fail(err) {
				env.Log.Error("cannot profile; retrying", "err", err)
			}
		},
	})
	return e, e.Update(a)
}

// Update implements component.Instance.
func (e *ebpfProfiler) Update(a ebpfArguments) error {
	list := args.Targets(a.Targets)
	targets := ebpf.NewTargets(list, !a.TargetsOnly)

	switch {
	case !a.TargetsOnly:
		e.targets.Set(component.Healthy, "profiling all processes")
	case len(list) > 0 && targets.Len() == 0:
		e.targets.Fail(errors.New("no target has the label __process_pid__ or __container_id__; " +
			"use discovery.process, discovery.docker or the pods of discovery.kubernetes"))
	default:
		e.targets.Set(component.Healthy, fmt.Sprintf("profiled targets: %d", targets.Len()))
	}

	e.profiler.Update(ebpf.Settings{
		Tracer:       a.buildTracerSettings(),
		Targets:      targets,
		Next:         profiles.Fanout(Sinks(a.ForwardTo)),
		Interval:     a.Interval,
		Demangle:     a.Demangle,
		KernelFrames: a.KernelFrames,
		PIDLabel:     a.PIDLabel,
		CommLabel:    a.Comm == "label" || a.Comm == "both",
		CommFrame:    a.Comm == "stackframe" || a.Comm == "both",
	})
	return nil
}

// Run implements component.Instance.
func (e *ebpfProfiler) Run(ctx context.Context) error {
	e.profiler.Run(ctx)
	return nil
}

// Health implements component.Healther.
func (e *ebpfProfiler) Health() component.Health {
	if h := e.tracer.Health(); h.State != component.Healthy {
		return h
	}
	return e.targets.Health()
}
