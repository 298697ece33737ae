// Package otlp converts between OpenTelemetry metrics and Prometheus samples. Series get the names
// and labels that Prometheus gives them when it receives OTLP.
//
//	resource, scope, metric, data point ─► series with job and instance     Convert
//	series, samples ─► data points of metrics, with a resource per target   Metrics
//
// Convert wraps Prometheus' translator, and a Cache stores the resulting labels for encoded
// requests. A Sink accepts batches of samples, converts them with Metrics and sends the result.
//
// Invariant: Convert restores the original samples from the result of Metrics, although it applies
// its own naming rules to other metrics: see origin. There are two exceptions: target_info gets the
// target's address and discovery data, and _created series become start times.
package otlp

import (
	"context"
	"errors"

	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/storage/remote/otlptranslator/prometheusremotewrite"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
)

// Settings controls the names, labels and additional series of converted metrics.
type Settings struct {
	TargetInfo       bool // a series target_info with the attributes of each resource
	Suffixes         bool // unit and type in the names
	ResourceLabels   bool // attributes of the resource on each series
	ScopeLabels      bool // otel_scope_name and the like on each series
	ScopeInfo        bool // a series otel_scope_info with the attributes of each scope
	IdentifyingInfo  bool // service name, namespace and instance on target_info, too
	NativeHistograms bool // convert explicit-bucket histograms to native histograms

	// CollectorLabels selects the labels of the Collector's exporter for remote write: an attribute
	// of the resource has precedence over that of a point, and repeated underscores in names become one.
	CollectorLabels bool

	// KeepTenant lets an attribute become the label __tenant_id__. Otherwise that label gets the
	// prefix exported_, so that a sender cannot write to another tenant.
	KeepTenant bool

	Namespace string // prefix of all metric names, including target_info
	Host      string // the name of this machine: see findInstance
}

// Convert returns the samples of metrics. The error describes items that cannot be converted,
// such as deltas; all other items are converted. Convert removes invalid points, exemplars and
// resource attributes from metrics, and may change the attributes of its points, unless metrics
// is read-only.
func Convert(ctx context.Context, metrics pmetric.Metrics, s Settings) (*receive.Request, error) {
	request := new(receive.Request)
	return request, convertPoints(ctx, metrics, s, request.Add)
}

// convertPoints is like Convert, and calls add for each sample.
func convertPoints(ctx context.Context, metrics pmetric.Metrics, s Settings, add func(receive.Point)) error {
	if metrics.IsReadOnly() {
		shared := metrics
		metrics = pmetric.NewMetrics()
		shared.CopyTo(metrics)
	}
	errs := []error{removeInvalid(metrics)}
	sortExemplars(metrics)

	if !s.KeepTenant {
		add = withoutTenants(add)
	}

	hasSeparateInfo := false
	if s.CollectorLabels {
		s.adaptPoints(metrics)
		hasSeparateInfo = s.TargetInfo && hasDistinctInfoLabels(metrics)
	}

	a := appender{add: add, seenInfos: map[infoSample]bool{}}
	for o, part := range splitByOrigin(metrics) {
		a.origin = o
		settings := s.translatorSettings(o)
		settings.LookbackDelta = chooseLookback(part)
		settings.DisableTargetInfo = settings.DisableTargetInfo || hasSeparateInfo
		_, err := prometheusremotewrite.NewPrometheusConverter(&a).FromMetrics(ctx, part, settings)
		errs = append(errs, err)

		if hasSeparateInfo {
			s.addCollectorInfo(ctx, part, a)
		}
	}

	if s.ScopeInfo {
		addScopeInfo(add, metrics)
	}
	return errors.Join(errs...)
}

// translatorSettings returns the translator's settings for metrics of an origin.
func (s Settings) translatorSettings(o origin) prometheusremotewrite.Settings {
	promoted := config.OTLPConfig{PromoteAllResourceAttributes: s.ResourceLabels}
	t := prometheusremotewrite.Settings{
		Namespace:                         s.Namespace,
		DisableTargetInfo:                 !s.TargetInfo,
		AddMetricSuffixes:                 s.Suffixes,
		PromoteScopeMetadata:              s.ScopeLabels,
		KeepIdentifyingResourceAttributes: s.IdentifyingInfo,
		ConvertHistogramsToNHCB:           s.NativeHistograms,
		PromoteResourceAttributes:         prometheusremotewrite.NewPromoteResourceAttributes(promoted),

		LabelNameUnderscoreSanitization:      true,
		LabelNamePreserveMultipleUnderscores: !s.CollectorLabels,
	}

	// Metrics that were converted from Prometheus series get their original names back.
	if o != originOTLP {
		t.AddMetricSuffixes = false
		t.PromoteScopeMetadata = true
		t.LabelNameUnderscoreSanitization = s.CollectorLabels
		t.ConvertHistogramsToNHCB = s.NativeHistograms || o == originNative
	}
	return t
}

// labelNamer returns the translator's rule for the label names of metrics of an origin.
func (s Settings) labelNamer(o origin) otlptranslator.LabelNamer {
	t := s.translatorSettings(o)
	return otlptranslator.LabelNamer{
		//lint:ignore SA1019 The translator sets this field, and the names must match its labels.
		UnderscoreLabelSanitization: t.LabelNameUnderscoreSanitization,
		PreserveMultipleUnderscores: t.LabelNamePreserveMultipleUnderscores,
	}
}

// hasScopeLabels reports whether the translator gives the series of a metric the labels of its scope.
func (s Settings) hasScopeLabels(in scopedMetric) bool {
	return in.scope.Scope().Name() != "" && s.translatorSettings(originOf(in.metric)).PromoteScopeMetadata
}
