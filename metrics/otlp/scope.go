package otlp

import (
	"math"

	"github.com/prometheus/common/model"
	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
)

const scopeInfoName = scopePrefix + "info"

// addScopeInfo adds one sample of otel_scope_info for each scope, at the time of its latest point.
// Resources with the same job and instance share the sample.
func addScopeInfo(add func(receive.Point), metrics pmetric.Metrics) {
	latest := map[telemetry.Labels]pcommon.Timestamp{}
	for _, resource := range metrics.ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			r := timeRange{earliest: math.MaxUint64}
			for _, m := range scope.Metrics().All() {
				r.addMetric(m)
			}
			if r.latest > 0 {
				lset := buildScopeLabels(resource.Resource().Attributes(), scope.Scope())
				latest[lset] = max(latest[lset], r.latest)
			}
		}
	}

	md := &telemetry.Metadata{Family: scopeInfoName, Type: model.MetricTypeGauge}
	for lset, t := range latest {
		add(receive.Point{Labels: lset, Metadata: md, T: t.AsTime().UnixMilli(), V: 1})
	}
}

// buildScopeLabels returns the labels of otel_scope_info. It skips attributes without a valid name.
func buildScopeLabels(resource pcommon.Map, scope pcommon.InstrumentationScope) telemetry.Labels {
	//lint:ignore SA1019 The translator sets this field for the labels of all other series.
	namer := otlptranslator.LabelNamer{UnderscoreLabelSanitization: true, PreserveMultipleUnderscores: true}

	b := labels.NewBuilder(labels.EmptyLabels())
	for name, value := range scope.Attributes().All() {
		if label, err := namer.Build(name); err == nil {
			b.Set(label, value.AsString())
		}
	}

	t := identifyResource(resource)
	b.Set(model.MetricNameLabel, scopeInfoName).Set(model.JobLabel, t.job).Set(model.InstanceLabel, t.instance)
	b.Set(scopePrefix+"name", scope.Name()).Set(scopePrefix+"version", scope.Version())
	return repairLabels(b.Labels())
}

// identifyResource returns the job and the instance that the translator derives from a resource.
func identifyResource(resource pcommon.Map) (t target) {
	if name, ok := resource.Get(serviceName); ok {
		t.job = name.AsString()
		if namespace, ok := resource.Get("service.namespace"); ok {
			t.job = namespace.AsString() + "/" + t.job
		}
	}
	if id, ok := resource.Get(instanceID); ok {
		t.instance = id.AsString()
	}
	return t
}
