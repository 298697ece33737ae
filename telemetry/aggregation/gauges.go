package aggregation

import (
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/telemetry"
)

// gaugeHint is the result of TypeHint for a gauge whose name would make a rule take it for a counter. It
// has no family, unlike the metadata of any source.
var gaugeHint = telemetry.Metadata{Type: model.MetricTypeGauge}

// IsMisnamedGauge reports whether metadata declares values that may fall, for series with a counter's
// suffix. A rule without a function does not take them. md may be nil.
func IsMisnamedGauge(md *telemetry.Metadata) bool {
	switch {
	case md == nil:
		return false
	case md.Type == model.MetricTypeGauge:
		return md == &gaugeHint || HasCounterSuffix(md.Family)
	}
	return md.Type == model.MetricTypeGaugeHistogram
}

// plainHints are the other results of TypeHint.
var plainHints = [...]telemetry.Metadata{
	{Type: model.MetricTypeCounter},
	{Type: model.MetricTypeGauge},
	{Type: model.MetricTypeHistogram},
	{Type: model.MetricTypeSummary},
}

// TypeHint returns the metadata that a source passes to Sink.Resolve if it does not forward the real one,
// or nil. It has only the type, which the rules of aggregations and the conversion to OTLP need.
func TypeHint(name string, declared model.MetricType) *telemetry.Metadata {
	mayFall := declared == model.MetricTypeGauge || declared == model.MetricTypeGaugeHistogram
	if mayFall && HasCounterSuffix(name) {
		return &gaugeHint
	}

	for i := range plainHints {
		if plainHints[i].Type == declared {
			return &plainHints[i]
		}
	}
	return nil
}

// WithoutHint returns md, or nil if it is a result of TypeHint, which must not be sent as metadata.
func WithoutHint(md *telemetry.Metadata) *telemetry.Metadata {
	for i := range plainHints {
		if md == &plainHints[i] {
			return nil
		}
	}

	if md == &gaugeHint {
		return nil
	}
	return md
}

// The limits of GaugeNames. Large fleets have a few hundred such names.
const (
	maxGaugeNames     = 20_000
	maxGaugeNameBytes = 2 << 20
)

// GaugeNames collects the metrics that are declared as gauges and have a counter's suffix. The zero
// value is empty. It is safe for concurrent use.
type GaugeNames struct {
	mu    sync.Mutex
	names *cache.Cache[string, struct{}]
}

// Observe takes the arguments of Sink.Resolve.
func (g *GaugeNames) Observe(series labels.Labels, md *telemetry.Metadata) {
	if !IsMisnamedGauge(md) {
		return
	}
	name := series.Get(model.MetricNameLabel)
	if !HasCounterSuffix(name) {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	if g.names == nil {
		g.names = cache.New[string, struct{}](maxGaugeNames, maxGaugeNameBytes)
	}
	if _, isKnown := g.names.Get(name); !isKnown {
		g.names.Put(strings.Clone(name), struct{}{}, len(name))
	}
}

// List returns the names, sorted. Their series may have ended.
func (g *GaugeNames) List() []string {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.names == nil {
		return nil
	}
	return slices.Sorted(slices.Values(g.names.Keys()))
}
