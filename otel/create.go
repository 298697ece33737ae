package otel

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pipeline"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/otel/internal/connect"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An instance is a component of the collector with one configuration. It has one part for each
// signal, or a single part.
type instance struct {
	parts []component.Component
	in    Input // empty for receivers and extensions
	err   error
}

// A Posting is the factory of an exporter that sends the requests of a Store without decoding them.
type Posting struct {
	component.Factory // of its configuration
	Create            func(exporter.Settings, component.Config) (Poster, error)
}

// A Poster is an exporter of encoded requests.
type Poster interface {
	component.Component
	Post(context.Context, wire.Request) Reply
}

// addPart adds a newly created part or records its error, and reports whether it was added. An
// unsupported signal is not an error.
func (m *instance) addPart(part component.Component, err error) bool {
	if errors.Is(err, pipeline.ErrSignalNotSupported) {
		return false
	}
	if m.err = errors.Join(m.err, err); err == nil {
		m.parts = append(m.parts, part)
	}
	return err == nil
}

// createInstance creates a component from cfg without starting it. It skips the signals that next
// does not accept.
func createInstance(f component.Factory, id component.ID, t component.TelemetrySettings, cfg component.Config, next Input) (m instance, err error) {
	defer recoverAsError(&err)
	switch f := f.(type) {
	case receiver.Factory:
		m.createReceiver(f, receiver.Settings{ID: id, TelemetrySettings: t}, cfg, next)
	case processor.Factory:
		if s := (processor.Settings{ID: id, TelemetrySettings: t}); f.Type().String() == "memory_limiter" {
			m.createProcessor(f, s, cfg, restoreRequests(next))
			m.in = replaceRequests(m.in) // its errors are temporary, unlike those of other processors
		} else {
			m.createProcessor(f, s, cfg, next)
			m.in = Input{Metrics: connect.MakeErrorsPermanent(m.in.Metrics), Logs: connect.MakeErrorsPermanent(m.in.Logs), Traces: connect.MakeErrorsPermanent(m.in.Traces), Validated: connect.MakeErrorsPermanent(m.in.Validated)}
		}
	case connector.Factory:
		m.createConnector(f, connector.Settings{ID: id, TelemetrySettings: t}, cfg, next)
	case Posting:
		if p, err := f.Create(exporter.Settings{ID: id, TelemetrySettings: t}, cfg); m.addPart(p, err) {
			m.in.Encoded = p.Post
		}
	case exporter.Factory:
		m.createExporter(f, exporter.Settings{ID: id, TelemetrySettings: t}, cfg)
	case extension.Factory:
		m.addPart(f.Create(context.Background(), extension.Settings{ID: id, TelemetrySettings: t}, cfg))
	default:
		panic(fmt.Sprintf("BUG: unknown factory type %T", f))
	}
	return m, m.err
}

func (m *instance) createReceiver(f receiver.Factory, s receiver.Settings, cfg component.Config, next Input) {
	ctx := context.Background()
	metrics, logs, traces := next.toConsumers().SplitBySignal()
	if metrics != nil {
		m.addPart(f.CreateMetrics(ctx, s, cfg, metrics))
	}
	if logs != nil {
		m.addPart(f.CreateLogs(ctx, s, cfg, logs))
	}
	if traces != nil {
		m.addPart(f.CreateTraces(ctx, s, cfg, traces))
	}
}

func (m *instance) createProcessor(f processor.Factory, s processor.Settings, cfg component.Config, next Input) {
	ctx, parts := context.Background(), map[wire.Signal]any{}
	metrics, logs, traces := next.toConsumers().SplitBySignal()
	if metrics != nil {
		if p, err := f.CreateMetrics(ctx, s, cfg, metrics); m.addPart(p, err) {
			m.in.Metrics, parts[wire.Metrics] = p.ConsumeMetrics, p
		}
	}
	if logs != nil {
		if p, err := f.CreateLogs(ctx, s, cfg, logs); m.addPart(p, err) {
			m.in.Logs, parts[wire.Logs] = p.ConsumeLogs, p
		}
	}
	if traces != nil {
		if p, err := f.CreateTraces(ctx, s, cfg, traces); m.addPart(p, err) {
			m.in.Traces, parts[wire.Traces] = p.ConsumeTraces, p
		}
	}
	decoded := m.in
	m.in.Validated = func(ctx context.Context, r wire.Request) error {
		if f, ok := parts[r.Signal].(Forwarder); ok {
			return f.Forward(ctx, r)
		}
		return decoded.Decode(ctx, r)
	}
}

// createConnector creates a connector from traces to logs, or from any signal to metrics; divvy has
// no others. A connector to logs also runs without an output, which users rely on to discard
// traces.
func (m *instance) createConnector(f connector.Factory, s connector.Settings, cfg component.Config, next Input) {
	ctx := context.Background()
	if next.Logs == nil {
		next.Logs = func(context.Context, plog.Logs) error { return nil }
	}
	metrics, logs, _ := next.toConsumers().SplitBySignal()
	if c, err := f.CreateTracesToLogs(ctx, s, cfg, logs); m.addPart(c, err) {
		m.in.Traces = c.ConsumeTraces
	}
	if metrics == nil {
		return
	}
	if c, err := f.CreateMetricsToMetrics(ctx, s, cfg, metrics); m.addPart(c, err) {
		m.in.Metrics = c.ConsumeMetrics
	}
	if c, err := f.CreateLogsToMetrics(ctx, s, cfg, metrics); m.addPart(c, err) {
		m.in.Logs = c.ConsumeLogs
	}
	if c, err := f.CreateTracesToMetrics(ctx, s, cfg, metrics); m.addPart(c, err) {
		m.in.Traces = c.ConsumeTraces
	}
}

func (m *instance) createExporter(f exporter.Factory, s exporter.Settings, cfg component.Config) {
	ctx := context.Background()
	if e, err := f.CreateMetrics(ctx, s, cfg); m.addPart(e, err) {
		m.in.Metrics = e.ConsumeMetrics
	}
	if e, err := f.CreateLogs(ctx, s, cfg); m.addPart(e, err) {
		m.in.Logs = e.ConsumeLogs
	}
	if e, err := f.CreateTraces(ctx, s, cfg); m.addPart(e, err) {
		m.in.Traces = e.ConsumeTraces
	}
}

// start starts all parts, or none.
func (m instance) start(ctx context.Context, host component.Host) error {
	for i, part := range m.parts {
		if err := startPart(ctx, part, host); err != nil {
			return errors.Join(err, instance{parts: m.parts[:i+1]}.stop(ctx))
		}
	}
	return nil
}

func startPart(ctx context.Context, part component.Component, host component.Host) (err error) {
	defer recoverAsError(&err)
	return part.Start(ctx, host)
}

// recoverAsError turns a panic into an error. Some components create channels and tickers from
// unchecked arguments, and a reload must not crash the process.
func recoverAsError(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("a number or a duration that must be positive may be zero or negative (%v)", r)
	}
}

// stop shuts all parts down and waits for them.
func (m instance) stop(ctx context.Context) error {
	var errs []error
	for _, part := range m.parts {
		errs = append(errs, part.Shutdown(ctx))
	}
	return errors.Join(errs...)
}
