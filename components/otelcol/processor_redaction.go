package otelcol

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/redactionprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/otel/instrument"
)

// newRedactionFactory returns the upstream factory, whose processors also mask the values that
// upstream skips: lists, maps and numbers in attributes, and the attributes of links and exemplars.
func newRedactionFactory() processor.Factory {
	f := redactionprocessor.NewFactory()

	createMetrics := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		masked, _ := consumer.NewMetrics(maskSkipped(cfg, (*skippedValues).addMetrics, next.ConsumeMetrics))
		return f.CreateMetrics(ctx, set, cfg, masked)
	}

	createLogs := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Logs,
	) (processor.Logs, error) {
		masked, _ := consumer.NewLogs(maskSkipped(cfg, (*skippedValues).addLogs, next.ConsumeLogs))
		return f.CreateLogs(ctx, set, cfg, masked)
	}

	createTraces := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Traces,
	) (processor.Traces, error) {
		masked, _ := consumer.NewTraces(maskSkipped(cfg, (*skippedValues).addTraces, next.ConsumeTraces))
		return f.CreateTraces(ctx, set, cfg, masked)
	}

	return processor.NewFactory(f.Type(), f.CreateDefaultConfig,
		processor.WithMetrics(createMetrics, f.MetricsStability()),
		processor.WithLogs(createLogs, f.LogsStability()),
		processor.WithTraces(createTraces, f.TracesStability()))
}

// maskSkipped returns a function that masks the values that collect finds, and then calls next.
// Upstream masks each element of a log body and keeps its structure. So the values pass through a
// second processor as bodies, and all values have the same rules and hashes.
func maskSkipped[D any](
	config component.Config, collect func(*skippedValues, D), next func(context.Context, D) error,
) func(context.Context, D) error {
	cfg := *config.(*redactionprocessor.Config)
	if len(cfg.BlockedValues)+len(cfg.BlockedKeyPatterns) == 0 {
		return next
	}

	// allowed_keys and the sanitisers name attributes, and not the keys inside their values.
	var defaults redactionprocessor.Config
	cfg.AllowAllKeys = true
	cfg.URLSanitization = defaults.URLSanitization
	cfg.DBSanitizer = defaults.DBSanitizer

	f := redactionprocessor.NewFactory()
	set := processor.Settings{ID: component.NewID(f.Type()), TelemetrySettings: instrument.NewNopTelemetry()}
	discard, _ := consumer.NewLogs(func(context.Context, plog.Logs) error { return nil })
	masker, err := f.CreateLogs(context.Background(), set, &cfg, discard)
	if err != nil {
		return func(context.Context, D) error { return err } // the first processor fails in the same way
	}

	return func(ctx context.Context, data D) error {
		bodies := plog.NewLogs()
		skipped := skippedValues{records: bodies.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()}
		collect(&skipped, data)

		if err := masker.ConsumeLogs(ctx, bodies); err != nil {
			return err
		}
		skipped.restore()
		return next(ctx, data)
	}
}

// skippedValues holds attributes while they are masked. Each is the only entry in the body of a record.
type skippedValues struct {
	records plog.LogRecordSlice
	sources []attributeSource // of each record
}

type attributeSource struct {
	attributes pcommon.Map
	key        string
	value      pcommon.Value
}

// addAll moves all attributes into records.
func (s *skippedValues) addAll(attributes pcommon.Map) {
	for key, value := range attributes.All() {
		s.add(attributeSource{attributes, key, value})
	}
}

// addNested moves the lists, maps and numbers into records, except for the counts of a summary.
func (s *skippedValues) addNested(attributes pcommon.Map) {
	for key, value := range attributes.All() {
		switch value.Type() {
		case pcommon.ValueTypeSlice, pcommon.ValueTypeMap, pcommon.ValueTypeDouble:
			s.add(attributeSource{attributes, key, value})
		case pcommon.ValueTypeInt:
			if !strings.HasPrefix(key, "redaction.") || !strings.HasSuffix(key, ".count") {
				s.add(attributeSource{attributes, key, value})
			}
		}
	}
}

func (s *skippedValues) add(from attributeSource) {
	from.value.MoveTo(s.records.AppendEmpty().Body().SetEmptyMap().PutEmpty(from.key))
	s.sources = append(s.sources, from)
}

// restore moves the values back, and adds the masked ones to the summary if there is one.
func (s *skippedValues) restore() {
	for i, to := range s.sources {
		value, _ := s.records.At(i).Body().Map().Get(to.key)
		value.MoveTo(to.value)
	}

	// This comes last, because a new attribute invalidates the values of its map.
	for i, to := range s.sources {
		summary := s.records.At(i).Attributes()
		if _, isMasked := summary.Get("redaction.body.masked.count"); isMasked {
			_, listsKeys := summary.Get("redaction.body.masked.keys")
			to.addToSummary(listsKeys)
		}
	}
}

func (a attributeSource) addToSummary(listsKeys bool) {
	const countName, keysName = "redaction.masked.count", "redaction.masked.keys"

	count := int64(1)
	if v, ok := a.attributes.Get(countName); ok {
		count += v.Int()
	}
	a.attributes.PutInt(countName, count)

	if listsKeys {
		keys := []string{a.key}
		if v, ok := a.attributes.Get(keysName); ok {
			keys = append(keys, strings.Split(v.Str(), ",")...)
		}
		slices.Sort(keys)
		a.attributes.PutStr(keysName, strings.Join(keys, ","))
	}
}

func (s *skippedValues) addLogs(d plog.Logs) {
	for _, r := range d.ResourceLogs().All() {
		s.addNested(r.Resource().Attributes())
		for _, scope := range r.ScopeLogs().All() {
			s.addNested(scope.Scope().Attributes())
			for _, record := range scope.LogRecords().All() {
				s.addNested(record.Attributes())
			}
		}
	}
}

func (s *skippedValues) addTraces(d ptrace.Traces) {
	for _, r := range d.ResourceSpans().All() {
		s.addNested(r.Resource().Attributes())
		for _, scope := range r.ScopeSpans().All() {
			s.addNested(scope.Scope().Attributes())
			for _, span := range scope.Spans().All() {
				s.addSpan(span)
			}
		}
	}
}

func (s *skippedValues) addSpan(span ptrace.Span) {
	s.addNested(span.Attributes())
	for _, event := range span.Events().All() {
		s.addNested(event.Attributes())
	}
	for _, link := range span.Links().All() {
		s.addAll(link.Attributes())
	}
}

func (s *skippedValues) addMetrics(d pmetric.Metrics) {
	for _, r := range d.ResourceMetrics().All() {
		s.addNested(r.Resource().Attributes())
		for _, scope := range r.ScopeMetrics().All() {
			s.addNested(scope.Scope().Attributes())
			for _, m := range scope.Metrics().All() {
				s.addMetric(m)
			}
		}
	}
}

func (s *skippedValues) addMetric(m pmetric.Metric) {
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		s.addPoints(m.Gauge().DataPoints().All())
	case pmetric.MetricTypeSum:
		s.addPoints(m.Sum().DataPoints().All())
	case pmetric.MetricTypeHistogram:
		s.addPoints(m.Histogram().DataPoints().All())
	case pmetric.MetricTypeExponentialHistogram:
		s.addPoints(m.ExponentialHistogram().DataPoints().All())
	case pmetric.MetricTypeSummary:
		for _, p := range m.Summary().DataPoints().All() {
			s.addNested(p.Attributes())
		}
	}
}

type pointWithExemplars interface {
	Attributes() pcommon.Map
	Exemplars() pmetric.ExemplarSlice
}

func (s *skippedValues) addPoints[P pointWithExemplars](points iter.Seq2[int, P]) {
	for _, p := range points {
		s.addNested(p.Attributes())
		for _, exemplar := range p.Exemplars().All() {
			s.addAll(exemplar.FilteredAttributes())
		}
	}
}
