// Package spanlogs is otelcol.connector.spanlogs: it writes log lines about spans, so that users
// can find traces by searching logs.
//
//	span=checkout dur=1200ns status=Error svc=shop tid=7bba9f33312b3dbb8b2c2c62bb7abe2d
package spanlogs

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/go-logfmt/logfmt"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Config selects the lines and their fields.
type Config struct {
	Spans             bool     `mapstructure:"spans"`
	Roots             bool     `mapstructure:"roots"`
	Processes         bool     `mapstructure:"processes"` // a line for each run of spans with the same trace ID
	Events            bool     `mapstructure:"events"`
	SpanAttributes    []string `mapstructure:"span_attributes"`
	ProcessAttributes []string `mapstructure:"process_attributes"` // of the resource
	EventAttributes   []string `mapstructure:"event_attributes"`
	Labels            []string `mapstructure:"labels"` // keys of a line that are attributes of its record, too
	Keys              Keys     `mapstructure:"overrides"`
}

// Keys are the names of the fixed fields of a line.
type Keys struct {
	Kind     string `mapstructure:"logs_instance_tag"` // an attribute: span, root, process or event
	Service  string `mapstructure:"service_key"`
	Span     string `mapstructure:"span_name_key"`
	Status   string `mapstructure:"status_key"`
	Duration string `mapstructure:"duration_key"`
	Trace    string `mapstructure:"trace_id_key"`
}

// NewFactory returns the factory of the connector.
func NewFactory() connector.Factory {
	newConfig := func() component.Config {
		return &Config{Keys: Keys{
			Kind:     "traces",
			Service:  "svc",
			Span:     "span",
			Status:   "status",
			Duration: "dur",
			Trace:    "tid",
		}}
	}
	return connector.NewFactory(component.MustNewType("spanlogs"), newConfig,
		connector.WithTracesToLogs(newConnector, component.StabilityLevelStable))
}

func newConnector(
	_ context.Context, _ connector.Settings, cfg component.Config, next consumer.Logs,
) (connector.Traces, error) {
	type stateless struct {
		component.StartFunc
		component.ShutdownFunc
		consumer.Traces
	}

	in, err := consumer.NewTraces(func(ctx context.Context, d ptrace.Traces) error {
		if logs := cfg.(*Config).convertTraces(d); logs.LogRecordCount() > 0 {
			return next.ConsumeLogs(ctx, logs)
		}
		return nil
	})
	return stateless{Traces: in}, err
}

// convertTraces returns the lines about d.
func (c *Config) convertTraces(d ptrace.Traces) plog.Logs {
	logs := plog.NewLogs()
	to := logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()

	for _, r := range d.ResourceSpans().All() {
		for _, scope := range r.ScopeSpans().All() {
			for i, span := range scope.Spans().All() {
				startsRun := i == 0 || scope.Spans().At(i-1).TraceID() != span.TraceID()
				if c.Processes && startsRun {
					c.writeRecord(to, "process", c.addProcessFields(pcommon.NewMap(), r.Resource(), span))
				}
				c.writeSpan(to, r.Resource(), span)
			}
		}
	}
	return logs
}

// writeSpan adds the lines about one span.
func (c *Config) writeSpan(to plog.LogRecordSlice, r pcommon.Resource, span ptrace.Span) {
	if c.Spans {
		c.writeRecord(to, "span", c.buildFields(r, span))
	}
	if c.Roots && span.ParentSpanID().IsEmpty() {
		c.writeRecord(to, "root", c.buildFields(r, span))
	}
	if c.Events {
		for _, event := range span.Events().All() {
			c.writeRecord(to, "event", copyAttributes(c.buildFields(r, span), event.Attributes(), c.EventAttributes))
		}
	}
}

// buildFields returns the fields of the line for a span, in order.
func (c *Config) buildFields(r pcommon.Resource, span ptrace.Span) pcommon.Map {
	m := pcommon.NewMap()
	m.PutStr(c.Keys.Span, span.Name())
	m.PutStr(c.Keys.Duration, fmt.Sprintf("%dns", int64(span.EndTimestamp()-span.StartTimestamp())))
	if code := span.Status().Code(); code != ptrace.StatusCodeUnset {
		m.PutStr(c.Keys.Status, code.String())
	}
	return c.addProcessFields(copyAttributes(m, span.Attributes(), c.SpanAttributes), r, span)
}

// addProcessFields adds the service and the trace to m.
func (c *Config) addProcessFields(m pcommon.Map, r pcommon.Resource, span ptrace.Span) pcommon.Map {
	m.PutStr(c.Keys.Service, "")
	if service, ok := r.Attributes().Get("service.name"); ok {
		m.PutStr(c.Keys.Service, service.AsString())
	}

	copyAttributes(m, r.Attributes(), c.ProcessAttributes)
	m.PutStr(c.Keys.Trace, span.TraceID().String())
	return m
}

// copyAttributes copies the named attributes to m if they exist, and returns m.
func copyAttributes(m, from pcommon.Map, names []string) pcommon.Map {
	for _, name := range names {
		if v, ok := from.Get(name); ok {
			v.CopyTo(m.PutEmpty(name))
		}
	}
	return m
}

// writeRecord adds a record whose body is fields in logfmt.
func (c *Config) writeRecord(to plog.LogRecordSlice, kind string, fields pcommon.Map) {
	var line strings.Builder
	encoder := logfmt.NewEncoder(&line)
	for key, v := range fields.All() {
		_ = encoder.EncodeKeyval(key, v.AsString()) // a field with an empty key is left out
	}

	record := to.AppendEmpty()
	record.SetObservedTimestamp(pcommon.NewTimestampFromTime(time.Now()))
	record.Body().SetStr(line.String())
	record.Attributes().PutStr(c.Keys.Kind, kind)
	copyAttributes(record.Attributes(), fields, c.Labels)
}
