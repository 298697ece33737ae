package otlp

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/protofield"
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

// parseMetric fails for metrics that a Sink has made.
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

	m.key = key
	return m, true
}

// readPoints reads the points of m into c.points. It fails for deltas.
func (c *Conversion) readPoints(m encodedMetric) bool {
	c.points = c.points[:0]
	isCumulative := false
	for tag, content := range protofield.All(m.data) {
		if tag == pointTag {
			c.points = append(c.points, encodedPoint{})
			c.points[len(c.points)-1].parse(m.kind, content, c.settings.NativeHistograms)
			continue
		}

		if tag == 2<<3|protofield.Varint {
			isCumulative = protofield.Uint(content) == uint64(pmetric.AggregationTemporalityCumulative)
		}
		m.key = mixField(m.key, tag, content)
	}

	// The key of the metric is complete only now, because its fields may follow the points.
	for i := range c.points {
		p := &c.points[i]
		p.key = mixHashes(m.key, pointTag, p.key)
		c.times.addTime(p.time)
	}
	return isCumulative || m.kind == gaugeField || m.kind == summaryField
}

// readMetric converts a metric if all its points are known, and returns it otherwise.
func (c *Conversion) readMetric(key uint64, b []byte) (rest []byte, ok bool) {
	m, ok := parseMetric(key, b)
	if !ok || !c.readPoints(m) {
		return nil, false
	}
	if len(c.points) == 0 {
		return nil, false // the translator reports an empty metric
	}

	// The labels of a point depend on the other scopes that have its metric.
	if len(c.names) > 0 && c.names[hashName(b)] > 1 {
		for i := range c.points {
			c.points[i].isComplex = true
		}
	}

	if c.tryConvertPoints() {
		return nil, true
	}

	for i := range c.points {
		c.keys = append(c.keys, c.points[i].toKey())
	}
	c.gaps = append(c.gaps, gap{index: len(c.known), points: len(c.points)})
	return b, true
}

// tryConvertPoints adds the samples of c.points, unless their metric needs the translator.
func (c *Conversion) tryConvertPoints() bool {
	if !c.cache.findPoints(c.previous, c.points) {
		return false
	}
	c.previous = c.points[len(c.points)-1].cached

	// A metric with several sources is decoded, so that Collisions can examine its points.
	if c.cache.collisions.hasSeveralSources(c.previous.metric, c.now) {
		return false
	}

	for i := range c.points {
		c.known = c.points[i].appendSamples(c.known)
	}
	return true
}

// An encodedPoint is a data point without its attributes.
type encodedPoint struct {
	key         uint64
	cached      *cachedPoint // set by Cache.findPoints
	samples     int
	start, time pcommon.Timestamp
	value       float64 // or the sum
	hasValue    bool
	isStale     bool
	isComplex   bool // only the translator converts it

	count           uint64
	counts          []byte // of the buckets, packed
	buckets, bounds int    // bounds also counts quantiles
}

func (p *encodedPoint) toKey() pointKey {
	if p.isComplex {
		return pointKey{samples: p.samples}
	}
	return pointKey{p.key, p.samples}
}

// parse reads a point of the given kind of metric.
func (p *encodedPoint) parse(kind uint64, b []byte, nativeHistograms bool) {
	if kind == gaugeField || kind == sumField {
		p.parseNumber(b)
		return
	}

	for tag, content := range protofield.All(b) {
		switch field := tag >> 3; {
		case field == 2:
			p.start = pcommon.Timestamp(binary.LittleEndian.Uint64(content))
		case field == 3:
			p.time = pcommon.Timestamp(binary.LittleEndian.Uint64(content))
		case kind == histogramField:
			p.readHistogramField(field, content)
		case kind == summaryField && field == 6:
			p.bounds++
		}
	}

	switch {
	case kind == histogramField && !nativeHistograms:
		p.samples = 2 + min(p.buckets, p.bounds)
		if p.hasValue {
			p.samples++
		}
	case kind == summaryField:
		p.samples = 2 + p.bounds
		p.isComplex = true
	default:
		p.samples = 1
		p.isComplex = true
	}
}

// The tags of the message NumberDataPoint.
const (
	startTag     = 2<<3 | protofield.Fixed64
	timeTag      = 3<<3 | protofield.Fixed64
	doubleTag    = 4<<3 | protofield.Fixed64
	exemplarTag  = 5<<3 | protofield.Bytes
	integerTag   = 6<<3 | protofield.Fixed64
	attributeTag = 7<<3 | protofield.Bytes
	flagsTag     = 8<<3 | protofield.Varint
)

// parseNumber reads a point of a gauge or sum.
func (p *encodedPoint) parseNumber(b []byte) {
	p.samples = 1
	p.hasValue = true

	for len(b) > 0 {
		// Consecutive short attributes are hashed at once, with their tags and lengths.
		end := 0
		for end+1 < len(b) && b[end] == attributeTag && b[end+1] < 0x80 {
			end += 2 + int(b[end+1])
		}
		if end > 0 {
			p.key = mixField(p.key, 0, b[:end])
			b = b[end:]
			continue
		}

		tag, content, rest := protofield.Next(b)
		b = rest

		switch tag {
		case startTag:
			p.start = pcommon.Timestamp(binary.LittleEndian.Uint64(content))
		case timeTag:
			p.time = pcommon.Timestamp(binary.LittleEndian.Uint64(content))
		case doubleTag:
			p.value = protofield.Float(content)
		case integerTag:
			p.value = float64(int64(binary.LittleEndian.Uint64(content)))
		case exemplarTag:
			p.isComplex = true
		case attributeTag:
			p.key = mixField(p.key, tag, content)
		case flagsTag:
			p.isStale = pmetric.DataPointFlags(protofield.Uint(content)).NoRecordedValue()
		}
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
func (p *encodedPoint) appendSamples(list []knownSample) []knownSample {
	series := p.cached.series
	add := func(v float64) {
		if p.isStale {
			v = math.Float64frombits(value.StaleNaN)
		}
		list = append(list, knownSample{series: &series[0], start: int64(p.start) / 1e6, t: int64(p.time) / 1e6, value: v})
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
