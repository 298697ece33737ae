package loki

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Process returns the component type loki.process.
func Process() component.Kind {
	kind := component.Of[processArguments, processExports]("loki.process", newProcess).
		As(accounting.RoleProcessor, component.RunsOffline, component.HasStages).Shows(live.Logs)
	kind.Lint = func(args any) (found []component.ArgumentError) {
		for _, text := range process.Lint(convertStages(args.(processArguments).Stages)) {
			found = append(found, component.ArgumentError{Text: text})
		}
		return found
	}
	return kind
}

// processArguments are the arguments of loki.process.
type processArguments struct {
	ForwardTo []Receiver `alloy:"forward_to,attr"`
	Stages    []stage    `alloy:"stage,enum,optional"`
}

// processExports are the exports of loki.process.
type processExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// lokiProcess implements loki.process.
type lokiProcess struct{ pipeline *process.Pipeline }

func newProcess(env component.Env, a processArguments) (component.Instance[processArguments], error) {
	cfg := a.buildConfig()
	cfg.Registry = env.Registry
	cfg.Log = env.Log
	cfg.Live = env.Live
	cfg.Flow = env.Flow
	cfg.Drain = env.Drain
	cfg.Memory = env.Memory
	cfg.ReplayTime = env.ReplayTime
	cfg.IsShuttingDown = env.IsShuttingDown

	pipeline, err := process.New(cfg)
	if err != nil {
		return nil, err
	}

	env.Export(processExports{Receiver{ID: env.ID, Sink: pipeline}})
	return &lokiProcess{pipeline}, nil
}

func (a processArguments) buildConfig() process.Config {
	return process.Config{
		Stages: convertStages(a.Stages),
		Next:   logs.Fanout(Sinks(a.ForwardTo)),
		Files:  filewatch.StatArguments(a),
	}
}

// Run flushes the lines that stages have buffered.
func (p *lokiProcess) Run(ctx context.Context) error { return p.pipeline.Run(ctx) }

// Update replaces stages and receivers.
func (p *lokiProcess) Update(a processArguments) error { return p.pipeline.Update(a.buildConfig()) }
