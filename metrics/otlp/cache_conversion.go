package otlp

import (
	"context"
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/metrics/receive"
)

// A Conversion is the state of converting one encoded request with a Cache.
type Conversion struct {
	// Rest holds the metrics that need the translator because they have new points, exemplars,
	// quantiles, native histograms or several sources.
	Rest pmetric.Metrics

	cache    *Cache
	settings Settings
	now      time.Time
	known    []knownSample
	points   []encodedPoint // of the current metric
	previous *cachedPoint   // the last known point
	gaps     []gap          // one for each metric of Rest
	keys     []pointKey     // one for each point of Rest
	times    timeRange      // of the current resource
	names    map[uint64]int // how many metrics of the current resource have each name; empty with one scope
	infos    map[infoSample]bool
	request  receive.Request
}

// A knownSample is a sample of a point that is in the Cache. Times are Unix milliseconds.
type knownSample struct {
	series   *receive.Series
	start, t int64
	value    float64
}

// A gap is the position among the known samples at which a metric of Rest belongs.
type gap struct{ index, points int }

type pointKey struct {
	hash    uint64 // 0: the point cannot be cached
	samples int
}

var conversions = sync.Pool{New: func() any {
	return &Conversion{names: map[uint64]int{}, infos: map[infoSample]bool{}}
}}

// Begin converts the known points of a request, which must be valid protobuf with valid UTF-8. The
// result is nil if the whole request needs Convert, for example because it has deltas.
func (c *Cache) Begin(body []byte, s Settings, now time.Time) *Conversion {
	if s.ScopeInfo {
		return nil
	}

	c.collisions.expire(now)

	v := conversions.Get().(*Conversion)
	v.cache = c
	v.settings = s
	v.now = now

	rest, ok := filterChildren(body, 1, v.readResource)
	var err error
	v.Rest, err = new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(rest)
	if !ok || err != nil {
		v.Release()
		return nil
	}

	SeparateStreams(v.Rest, s)
	return v
}

// filterChildren calls read for each field with the given number, and returns the non-nil results
// encoded as fields with that number.
func filterChildren(message []byte, number protowire.Number, read func([]byte) ([]byte, bool)) (rest []byte, ok bool) {
	for tag, content := range protofield.All(message) {
		if tag != uint64(number)<<3|protofield.Bytes {
			continue
		}

		child, ok := read(content)
		if !ok {
			return nil, false
		}
		if child != nil {
			rest = protofield.Append(rest, number, child)
		}
	}
	return rest, true
}

// readResource converts the known metrics of a resource. It returns the resource with the remaining
// metrics, or nil if there are none.
func (c *Conversion) readResource(b []byte) (rest []byte, ok bool) {
	key := mixParent(maphash.Comparable(keySeed, c.settings), b)
	c.times = timeRange{earliest: math.MaxUint64}
	c.countNames(b)

	rest, ok = filterChildren(b, 2, func(scope []byte) ([]byte, bool) { return c.readScope(key, scope) })
	if rest != nil {
		rest = replaceChildren(b, rest)
	}
	return rest, ok && c.addTargetInfo(key, b)
}

// countNames sets c.names for an encoded resource.
func (c *Conversion) countNames(resource []byte) {
	clear(c.names)

	scopes := 0
	for tag := range protofield.All(resource) {
		if tag == childTag {
			scopes++
		}
	}
	if scopes < 2 {
		return
	}

	for tag, scope := range protofield.All(resource) {
		if tag != childTag {
			continue
		}
		for tag, metric := range protofield.All(scope) {
			if tag == childTag {
				c.names[hashName(metric)]++
			}
		}
	}
}

// hashName returns a hash of the name of an encoded metric.
func hashName(metric []byte) uint64 {
	var name []byte
	for tag, content := range protofield.All(metric) {
		if tag == 1<<3|protofield.Bytes {
			name = content
		}
	}
	return maphash.Bytes(keySeed, name)
}

// readScope is like readResource.
func (c *Conversion) readScope(key uint64, b []byte) (rest []byte, ok bool) {
	key = mixParent(key, b)
	rest, ok = filterChildren(b, 2, func(metric []byte) ([]byte, bool) { return c.readMetric(key, metric) })
	if rest != nil {
		rest = replaceChildren(b, rest)
	}
	return rest, ok
}

// addTargetInfo adds a sample at the first and the last time of a resource. It fails if the
// translator would add others in between.
func (c *Conversion) addTargetInfo(key uint64, resource []byte) bool {
	first, last := c.times.earliest, c.times.latest
	needsMoreSamples := first < last && time.Duration(last-first) >= defaultLookback/2
	if last > math.MaxInt64 || needsMoreSamples {
		return false
	}

	target, ok := c.cache.loadTargetInfo(key, resource, c.settings)
	if !ok || first > last || len(target.series) == 0 {
		return ok
	}

	series := &target.series[0]
	for _, t := range [...]int64{int64(first) / 1e6, int64(last) / 1e6} {
		if sample := (infoSample{series.Labels(), t}); !c.infos[sample] {
			c.infos[sample] = true
			c.known = append(c.known, knownSample{series: series, t: t, value: 1})
		}
	}
	return true
}

// MeasureKnown returns the number of the known samples, and the bytes of their labels.
func (c *Conversion) MeasureKnown() (samples, bytes int) {
	for i := range c.known {
		bytes += int(c.known[i].series.Labels().ByteSize())
	}
	return len(c.known), bytes
}

// Finish converts Rest, and returns all samples. They are valid until Release. The result is nil if
// the translator rejects an item; Convert then reports the cause.
func (c *Conversion) Finish(ctx context.Context) *receive.Request {
	var samples []receive.Point
	var sources []metricSource
	if len(c.gaps) > 0 {
		samples = c.convertRest(ctx)
		if samples == nil {
			return nil
		}
		visitStreams(c.Rest, c.settings, func(_ pmetric.Metric, s metricSource) { sources = append(sources, s) })
	}

	// The samples of Rest fill the gaps between the known ones, which restores the order of the request.
	keys := c.keys
	next := 0
	for i, g := range c.gaps {
		c.addKnown(c.known[next:g.index])

		metric := &cachedMetric{metadata: *samples[0].Metadata, source: sources[i]}
		for _, key := range keys[:g.points] {
			c.addSamples(samples[:key.samples])
			if key.hash != 0 {
				c.cache.addPoint(key.hash, metric, samples[:key.samples])
			}
			samples = samples[key.samples:]
		}

		keys = keys[g.points:]
		next = g.index
	}

	c.addKnown(c.known[next:])
	return &c.request
}

// convertRest returns the samples of Rest, or nil unless they can be assigned to its points.
func (c *Conversion) convertRest(ctx context.Context) []receive.Point {
	expected := 0
	for _, key := range c.keys {
		expected += key.samples
	}

	settings := c.settings
	settings.TargetInfo = false
	samples, err := listSamples(ctx, c.Rest, settings)
	if err != nil {
		return nil
	}

	isInfo := func(p receive.Point) bool { return isTargetInfo(p.Metadata.Family) } // Convert removes its duplicates
	if len(samples) != expected || slices.ContainsFunc(samples, isInfo) {
		return nil
	}
	return samples
}

func (c *Conversion) addSamples(list []receive.Point) {
	for i := range list {
		c.request.Add(list[i])
	}
}

func (c *Conversion) addKnown(list []knownSample) {
	for _, s := range list {
		c.request.AddSample(s.series, s.start, s.t, s.value)
	}
}

// maxPooledPoints is the size of the largest request whose memory is reused.
const maxPooledPoints = 20_000

// Release recycles c, which must not be used afterwards.
func (c *Conversion) Release() {
	if cap(c.known)+cap(c.keys)+cap(c.points) > maxPooledPoints {
		return
	}

	c.request.Reset()
	clear(c.infos)
	*c = Conversion{
		known:   c.known[:0],
		points:  c.points[:0],
		gaps:    c.gaps[:0],
		keys:    c.keys[:0],
		names:   c.names,
		infos:   c.infos,
		request: c.request,
	}
	conversions.Put(c)
}
