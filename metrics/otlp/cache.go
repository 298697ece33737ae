package otlp

import (
	"context"
	"hash/maphash"
	"math"
	"math/bits"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Cache stores the labels that Convert has assigned to data points, keyed by a hash of their
// encoded resource, scope, metric and attributes. Known points are converted without being decoded.
// A Cache is safe for concurrent use.
//
// Invariant: a Conversion returns the same samples as SeparateStreams and Convert, in the same order.
type Cache struct {
	collisions *Collisions

	mu      sync.Mutex
	entries *cache.Cache[uint64, *cachedPoint]
	version uint64 // changes when entries are rotated, which invalidates all links
}

// A cachedPoint has the series of a data point, or the target_info of a resource.
type cachedPoint struct {
	series []receive.Series
	metric *cachedMetric
	next   pointLink // guarded by Cache.mu
}

// A pointLink leads to the point that followed another one in its last request. Most senders keep
// the order of their points, and following a link is several times cheaper than a map lookup.
type pointLink struct {
	key, version uint64
	point        *cachedPoint // nil: no link
}

type cachedMetric struct {
	metadata telemetry.Metadata
	source   metricSource

	soleSourceAt atomic.Uint64 // the version of Collisions at which it had no other source
}

// NewCache returns a Cache of about maxBytes, which reports the sources of known metrics to collisions.
func NewCache(maxBytes int, collisions *Collisions) *Cache {
	c := &Cache{collisions: collisions, entries: cache.New[uint64, *cachedPoint](math.MaxInt, maxBytes)}
	c.entries.OnEvict = func(uint64) { c.version++ }
	return c
}

// Expire removes the points that have not arrived since its last call.
func (c *Cache) Expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Rotate()
	c.version++
}

func (c *Cache) findPoint(key uint64) (*cachedPoint, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries.Get(key)
}

// findPoints sets the entry of each point, and reports whether the Cache can convert all of them.
// previous is the point before them in the request, or nil.
func (c *Cache) findPoints(previous *cachedPoint, points []encodedPoint) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	for i := range points {
		p := &points[i]
		if p.isComplex {
			return false
		}

		p.cached = c.findNextLocked(previous, p.key)
		if p.cached == nil || len(p.cached.series) != p.samples {
			return false
		}
		previous = p.cached
	}
	return true
}

// findNextLocked returns the point with a key, or nil, and links previous to it. After a rotation
// each point is looked up again, which keeps it in the cache. The caller must hold mu.
func (c *Cache) findNextLocked(previous *cachedPoint, key uint64) *cachedPoint {
	if previous != nil {
		if link := &previous.next; link.key == key && link.version == c.version {
			return link.point
		}
	}

	p, ok := c.entries.Get(key)
	if !ok {
		return nil
	}

	if p.next.version != c.version {
		p.next = pointLink{} // it could keep evicted points in memory
	}
	if previous != nil {
		previous.next = pointLink{key: key, version: c.version, point: p}
	}
	return p
}

// addPoint stores the labels of samples, unless the key is known.
func (c *Cache) addPoint(key uint64, metric *cachedMetric, samples []receive.Point) *cachedPoint {
	if p, ok := c.findPoint(key); ok {
		return p
	}

	p := &cachedPoint{series: receive.NewSeries(samples, &metric.metadata), metric: metric}
	bytes := 128 + len(metric.metadata.Help) + len(metric.metadata.Unit)
	for _, s := range samples {
		bytes += 48 + int(s.Labels.ByteSize())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Put(key, p, bytes)
	return p
}

// loadTargetInfo returns the target_info of encoded ResourceMetrics, which may have no series.
func (c *Cache) loadTargetInfo(key uint64, resource []byte, s Settings) (_ *cachedPoint, ok bool) {
	if p, ok := c.findPoint(key); ok {
		return p, true
	}

	request := protofield.Append(nil, 1, replaceChildren(resource, nil))
	d, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(request)
	if err != nil {
		return nil, false
	}

	probe := d.ResourceMetrics().At(0).ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	probe.SetName("probe") // the translator skips a resource without points
	probe.SetEmptyGauge().DataPoints().AppendEmpty()
	SeparateStreams(d, s)

	samples, err := listSamples(context.Background(), d, s)
	if err != nil {
		return nil, false
	}
	return c.addPoint(key, &cachedMetric{metadata: *samples[len(samples)-1].Metadata}, samples[1:]), true
}

func listSamples(ctx context.Context, d pmetric.Metrics, s Settings) (list []receive.Point, err error) {
	err = convertPoints(ctx, d, s, func(p receive.Point) { list = append(list, p) })
	return list, err
}

var keySeed = maphash.MakeSeed()

// mixField combines hash with a field.
func mixField(hash, tag uint64, content []byte) uint64 {
	return mixHashes(hash, tag, maphash.Bytes(keySeed, content))
}

// mixHashes is like mixField for the hash of a field's content.
func mixHashes(hash, tag, content uint64) uint64 {
	const odd = 0x9E3779B97F4A7C15
	return (bits.RotateLeft64(hash*odd, 31)+tag)*odd ^ content
}

// childTag is the field with the scopes of a resource, and with the metrics of a scope.
const childTag = 2<<3 | protofield.Bytes

// mixParent combines hash with the fields of a resource or scope, except its children.
func mixParent(hash uint64, message []byte) uint64 {
	for tag, content := range protofield.All(message) {
		if tag != childTag {
			hash = mixField(hash, tag, content)
		}
	}
	return mixField(hash, childTag, nil)
}

// replaceChildren appends the other fields of a resource or scope to encoded children.
func replaceChildren(message, children []byte) []byte {
	for len(message) > 0 {
		tag, _, rest := protofield.Next(message)
		if tag != childTag {
			children = append(children, message[:len(message)-len(rest)]...)
		}
		message = rest
	}
	return children
}
