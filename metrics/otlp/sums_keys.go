package otlp

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/storage/remote/otlptranslator/prometheusremotewrite"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory"
)

// seriesKeys identifies the output series and the sources of the points of one metric. Its
// labels follow the rules of Prometheus' translator, which does not export them.
type seriesKeys struct {
	scopedMetric
	settings  Settings
	namer     otlptranslator.LabelNamer
	defaults  map[string]string // labels that the attributes of a point override
	overrides map[string]string // labels that override the attributes of a point
	err       error             // of the metric's name

	sourceHash  uint64 // of the resource, the scope and the metric
	sourceBytes int
}

func newSeriesKeys(in scopedMetric, settings Settings) *seriesKeys {
	o := originOf(in.metric)
	k := &seriesKeys{scopedMetric: in, settings: settings, namer: settings.labelNamer(o), defaults: map[string]string{}}

	resource := in.resource.Resource().Attributes()
	if settings.ResourceLabels {
		setLabels(k.defaults, k.namer, "", resource)
	}
	k.overrides = listReservedLabels(in, k.namer, settings.hasScopeLabels(in))

	namer := otlptranslator.MetricNamer{WithMetricSuffixes: settings.translatorSettings(o).AddMetricSuffixes}
	translated := prometheusremotewrite.TranslatorMetricFromOtelMetric(in.metric)
	k.overrides[model.MetricNameLabel], k.err = namer.Build(translated)

	scope := in.scope.Scope()
	text := appendMap(appendMap(nil, resource), scope.Attributes())
	text = appendStrings(text, scope.Name(), scope.Version(), in.scope.SchemaUrl())
	text = appendStrings(text, in.metric.Name(), in.metric.Unit(), in.metric.Type().String())
	k.sourceHash = xxhash.Sum64(text)
	k.sourceBytes = len(text)
	return k
}

func isEmptyLabel(_, value string) bool { return value == "" }

// setLabels sets a label for each attribute with a valid name.
func setLabels(labels map[string]string, namer otlptranslator.LabelNamer, prefix string, attributes pcommon.Map) {
	for name, v := range attributes.All() {
		if name, err := namer.Build(prefix + name); err == nil {
			labels[name] = v.AsString()
		}
	}
}

// buildKey returns the type and the labels of the output series of a point with these attributes.
func (k *seriesKeys) buildKey(attributes pcommon.Map) (string, error) {
	if k.err != nil {
		return "", k.err
	}

	if k.settings.CollectorLabels {
		original := attributes
		attributes = pcommon.NewMap()
		original.CopyTo(attributes)
		k.settings.adaptAttributes(attributes, k.resource.Resource().Attributes())
	}

	labels := map[string]string{}
	for _, name := range sortNames(attributes) {
		label, err := k.namer.Build(name)
		if err != nil {
			return "", err
		}

		v, _ := attributes.Get(name)
		if labels[label] != "" {
			labels[label] += ";"
		}
		labels[label] += v.AsString()
	}

	for name, value := range k.defaults {
		if labels[name] == "" {
			labels[name] = value
		}
	}
	maps.Copy(labels, k.overrides)
	maps.DeleteFunc(labels, isEmptyLabel)

	key := append(make([]byte, 0, 256), byte(k.metric.Type()))
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		key = appendStrings(key, name, repairText(labels[name]))
	}
	return string(key), nil
}

// hashSource returns the identity of the OTLP stream of a point with these attributes, and an
// estimate of the bytes that a copy of its resource, scope and attributes takes.
func (k *seriesKeys) hashSource(attributes pcommon.Map) (hash uint64, bytes int) {
	text := appendMap(appendNumbers(nil, k.sourceHash), attributes)
	return xxhash.Sum64(text), 3 * (k.sourceBytes + len(text))
}

// fingerprintDelta returns a hash of the source, the interval and the value of a delta. The
// interval alone is not enough: processes with equal resources send overlapping intervals.
func fingerprintDelta(source uint64, p dataPoint) uint64 {
	text := appendNumbers(make([]byte, 0, 256), source, uint64(p.StartTimestamp()), uint64(p.Timestamp()))
	switch p := p.(type) {
	case pmetric.NumberDataPoint:
		text = appendNumbers(text, math.Float64bits(floatValue(p)))
	case pmetric.HistogramDataPoint:
		text = appendNumbers(text, p.Count(), math.Float64bits(p.Sum()))
		text = appendNumbers(text, p.BucketCounts().AsRaw()...)
	case pmetric.ExponentialHistogramDataPoint:
		text = appendNumbers(text, p.Count(), math.Float64bits(p.Sum()))
		text = appendNumbers(text, uint64(p.Positive().Offset()), uint64(p.Negative().Offset()))
		text = appendNumbers(text, p.Positive().BucketCounts().AsRaw()...)
		text = appendNumbers(text, p.Negative().BucketCounts().AsRaw()...)
	}
	return xxhash.Sum64(text)
}

// hashContent returns a hash of a resource with all its metrics.
func hashContent(r pmetric.ResourceMetrics) uint64 {
	request := pmetric.NewMetrics() // only a whole request can be encoded
	borrowed := request.ResourceMetrics().AppendEmpty()
	r.MoveTo(borrowed)
	defer borrowed.MoveTo(r)

	text, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(request) // it never fails
	return xxhash.Sum64(text)
}

func sortNames(m pcommon.Map) []string {
	names := make([]string, 0, m.Len())
	for name := range m.All() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// appendMap appends attributes, sorted by name.
func appendMap(text []byte, m pcommon.Map) []byte {
	for _, name := range sortNames(m) {
		v, _ := m.Get(name)
		text = appendStrings(text, name, v.AsString())
	}
	return append(text, 0xFF)
}

func appendStrings(text []byte, list ...string) []byte {
	for _, s := range list {
		text = append(append(text, s...), 0xFF)
	}
	return text
}

func appendNumbers(text []byte, list ...uint64) []byte {
	for _, n := range list {
		text = binary.LittleEndian.AppendUint64(text, n)
	}
	return text
}

const (
	retryWindow      = 10 * time.Minute // the minimum age of an expired fingerprint
	maxFingerprints  = 400_000          // in one generation
	fingerprintBatch = 4096             // fingerprints in one charge
	fingerprintBytes = 24
)

// recentDeltas is a bounded set of fingerprints in two generations. A rotation drops the older one.
type recentDeltas struct {
	current, previous map[uint64]struct{}
	rotated           time.Time
}

// add inserts a fingerprint, and reports whether it was present. If the account rejects more
// memory, the generations rotate at their present size.
func (r *recentDeltas) add(id uint64, now time.Time, account *memory.Account) bool {
	r.expire(now)
	if _, ok := r.current[id]; ok {
		return true
	}

	// The rotation drops the previous generation, so it is searched first.
	_, found := r.previous[id]

	if r.needsRotation(account) {
		r.rotate(now)
	}

	r.current[id] = struct{}{}
	return found
}

// needsRotation reports whether the current generation is full. It charges the account for each
// further batch of fingerprints.
func (r *recentDeltas) needsRotation(account *memory.Account) bool {
	n := len(r.current)
	if n >= maxFingerprints {
		return true
	}
	if n == 0 || n%fingerprintBatch != 0 {
		return false
	}

	isRejected := account.Charge(fingerprintBatch*fingerprintBytes) != nil
	return isRejected && n >= len(r.previous)
}

func (r *recentDeltas) expire(now time.Time) {
	if r.current == nil || now.Sub(r.rotated) >= retryWindow {
		r.rotate(now)
	}
}

func (r *recentDeltas) rotate(now time.Time) {
	r.previous = r.current
	r.current = map[uint64]struct{}{}
	r.rotated = now
}
