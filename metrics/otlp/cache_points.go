package otlp

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/internal/base/protofield"
	"github.com/divvy-collector/divvy/metrics/receive"
)

// The fields of the message Metric.
const (
	gaugeField       = 5
	sumField         = 7
	histogramField   = 9
	exponentialField = 10
	summaryField     = 11
	metadataField    = 12
)

const pointTag = 1<<3 | protofield.Bytes

// An encodedMetric is a metric whose points are not read yet.
type encodedMetric struct {
	key  uint64
	kind uint64 // the number of the field with the data
	data []byte
}

// parseMetric fails for deltas, and for metrics that a Sink has made.
func parseMetric(key uint64, b []byte) (m encodedMetric, ok bool) {
	for tag, content := range protofield.All(b) {
		switch tag >> 3 {
		case gaugeField, sumField, histogramField, exponentialField, summaryField:
			m.kind = tag >> 3
			m.data = content
			content = nil // the points are not part of the key
		case metadataField:
			if bytes.Contains(content, []byte(originKey)) {
				return m, false
			}
		}
		key = mixField(key, tag, content)
	}

	isCumulative := false
	for tag, content := range protofield.All(m.data) {
		if tag == 2<<3|protofield.Varint {
			isCumulative = protofield.Uint(content) == uint64(pmetric.AggregationTemporalityCumulative)
		}
		if tag != pointTag {
			key = mixField(key, tag, content)
		}
	}

	m.key = mixField(key, pointTag, nil)
	return m, isCumulative || m.kind == gaugeField || m.kind == summaryField
}

// readMetric converts a metric if all its points are known, and returns it otherwise.
func (c *Conversion) readMetric(key uint64, b []byte) (rest []byte, ok bool) {
	m, ok := parseMetric(key, b)
	if !ok {
		return nil, false
	}

	firstSample, firstKey := len(c.known), len(c.keys)
	isKnown := true
	var cached cachedPoint
	for tag, content := range protofield.All(m.data) {
		if tag != pointTag {
			continue
		}

		p := encodedPoint{key: m.key}
		key := p.parse(m.kind, content, c.settings)
		c.keys = append(c.keys, key)
		c.times.addTime(p.time)

		isKnown = isKnown && !p.isComplex
		if isKnown {
			cached, _ = c.cache.findPoint(p.key)
			isKnown = len(cached.labels) == key.samples
		}
		if isKnown {
			c.known = p.appendSamples(c.known, cached)
		}
	}

	if len(c.keys) == firstKey {
		return nil, false // the translator reports an empty metric
	}

	if isKnown {
		// A metric with several sources is decoded, so that Collisions can examine its points.
		source := cached.metric.source
		hasSeveralSources := source.isCumulative && c.cache.collisions.addSource(source, c.now)
		if !hasSeveralSources {
			c.keys = c.keys[:firstKey]
			return nil, true
		}
	}

	c.known = c.known[:firstSample]
	c.gaps = append(c.gaps, gap{index: firstSample, points: len(c.keys) - firstKey})
	return b, true
}

// An encodedPoint is a data point without its attributes.
type encodedPoint struct {
	key         uint64
	start, time pcommon.Timestamp
	value       float64 // or the sum
	hasValue    bool
	isStale     bool
	isComplex   bool // only the translator converts it

	count           uint64
	counts          []byte // of the buckets, packed
	buckets, bounds int    // bounds also counts quantiles
}

// parse reads a point of the given kind of metric.
func (p *encodedPoint) parse(kind uint64, b []byte, s Settings) pointKey {
	for tag, content := range protofield.All(b) {
		switch field := tag >> 3; {
		case field == 2:
			p.start = pcommon.Timestamp(binary.LittleEndian.Uint64(content))
		case field == 3:
			p.time = pcommon.Timestamp(binary.LittleEndian.Uint64(content))
		case kind == gaugeField || kind == sumField:
			p.readNumberField(field, content)
		case kind == histogramField:
			p.readHistogramField(field, content)
		case kind == summaryField && field == 6:
			p.bounds++
		}
	}

	samples := 1
	switch {
	case kind == gaugeField || kind == sumField:
		p.hasValue = true
	case kind == histogramField && !s.NativeHistograms:
		samples = 2 + min(p.buckets, p.bounds)
		if p.hasValue {
			samples++
		}
	case kind == summaryField:
		samples = 2 + p.bounds
		p.isComplex = true
	default:
		p.isComplex = true
	}

	if p.isComplex {
		return pointKey{samples: samples}
	}
	return pointKey{p.key, samples}
}

func (p *encodedPoint) readNumberField(field uint64, content []byte) {
	switch field {
	case 4:
		p.value = protofield.Float(content)
	case 5: // exemplars
		p.isComplex = true
	case 6:
		p.value = float64(int64(binary.LittleEndian.Uint64(content)))
	case 7: // attributes
		p.key = mixField(p.key, field, content)
	case 8:
		p.isStale = pmetric.DataPointFlags(protofield.Uint(content)).NoRecordedValue()
	}
}

func (p *encodedPoint) readHistogramField(field uint64, content []byte) {
	switch field {
	case 4:
		p.count = binary.LittleEndian.Uint64(content)
	case 5:
		p.value = protofield.Float(content)
		p.hasValue = true
		p.key = mixField(p.key, field, nil)
	case 6: // the decoder keeps the last list
		p.counts = content
		p.buckets = len(content) / 8
	case 7:
		p.bounds = len(content) / 8
		p.key = mixField(p.key, field, content)
	case 8: // exemplars
		p.isComplex = true
	case 9: // attributes
		p.key = mixField(p.key, field, content)
	case 10:
		p.isStale = pmetric.DataPointFlags(protofield.Uint(content)).NoRecordedValue()
	}
}

// appendSamples appends the value or the sum, and for a histogram the count and the buckets.
func (p *encodedPoint) appendSamples(list []receive.Point, cached cachedPoint) []receive.Point {
	series := cached.labels
	add := func(v float64) {
		if p.isStale {
			v = math.Float64frombits(value.StaleNaN)
		}
		list = append(list, receive.Point{
			Labels:   series[0],
			Metadata: &cached.metric.metadata,
			Start:    int64(p.start) / 1e6,
			T:        int64(p.time) / 1e6,
			V:        v,
		})
		series = series[1:]
	}

	if p.hasValue {
		add(p.value)
	}
	if len(series) == 0 {
		return list
	}

	add(float64(p.count))

	total := uint64(0)
	for counts := p.counts; len(series) > 1; counts = counts[8:] {
		total += binary.LittleEndian.Uint64(counts)
		add(float64(total))
	}
	add(float64(p.count)) // the bucket +Inf
	return list
}
