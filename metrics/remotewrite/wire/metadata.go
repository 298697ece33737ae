package wire

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry"
)

// A metadataTable holds the reference-counted metadata that series share. Number 0 means no
// metadata.
type metadataTable struct {
	list      []telemetry.Metadata // index 0 is never used
	refCounts []int
	free      []uint32
	byKey     map[telemetry.Metadata]uint32
}

// replace releases old, adds a reference to md and returns its number.
func (t *metadataTable) replace(old uint32, md telemetry.Metadata) uint32 {
	n, known := t.byKey[md]
	if known && n == old {
		return n
	}

	if !known {
		n = t.add(md)
	}
	t.refCounts[n]++
	t.release(old)
	return n
}

// add assigns md a number with no references. It copies the strings, because they may point into a
// whole scrape response.
func (t *metadataTable) add(md telemetry.Metadata) uint32 {
	if t.byKey == nil {
		t.byKey = map[telemetry.Metadata]uint32{}
		t.list = make([]telemetry.Metadata, 1)
		t.refCounts = make([]int, 1)
	}

	md = telemetry.Metadata{
		Family: strings.Clone(md.Family),
		Type:   md.Type,
		Unit:   strings.Clone(md.Unit),
		Help:   strings.Clone(md.Help),
	}

	n := uint32(len(t.list))
	if k := len(t.free); k > 0 {
		n = t.free[k-1]
		t.free = t.free[:k-1]
		t.list[n] = md
	} else {
		t.list = append(t.list, md)
		t.refCounts = append(t.refCounts, 0)
	}
	t.byKey[md] = n
	return n
}

// release removes one reference to n, and frees n after the last.
func (t *metadataTable) release(n uint32) {
	if n == 0 {
		return
	}

	t.refCounts[n]--
	if t.refCounts[n] == 0 {
		delete(t.byKey, t.list[n])
		t.list[n] = telemetry.Metadata{}
		t.free = append(t.free, n)
	}
}

// listSorted returns the metadata in use, one entry per family, sorted by name.
func (t *metadataTable) listSorted() []telemetry.Metadata {
	var list []telemetry.Metadata
	for md := range t.byKey {
		list = append(list, md)
	}
	return sortFamilies(list)
}

// sortFamilies sorts list by name, and keeps one entry per family.
func sortFamilies(list []telemetry.Metadata) []telemetry.Metadata {
	slices.SortFunc(list, func(a, b telemetry.Metadata) int {
		return strings.Compare(a.Family+"\xff"+a.Help, b.Family+"\xff"+b.Help)
	})
	return slices.CompactFunc(list, func(a, b telemetry.Metadata) bool { return a.Family == b.Family })
}

// metricType returns the number of a metric type on the wire. Both versions of
// remote write use the same numbers, 0 for a type that is not known.
func metricType(t model.MetricType) uint64 {
	switch t {
	case model.MetricTypeCounter:
		return 1
	case model.MetricTypeGauge:
		return 2
	case model.MetricTypeHistogram:
		return 3
	case model.MetricTypeGaugeHistogram:
		return 4
	case model.MetricTypeSummary:
		return 5
	case model.MetricTypeInfo:
		return 6
	case model.MetricTypeStateset:
		return 7
	}
	return 0
}

// appendMetadata1 appends md as field 3 of a remote write 1.0 request.
func appendMetadata1(b []byte, md telemetry.Metadata) []byte {
	b, at := beginField(b, makeTag(3, wireBytes), 2)
	b = appendVarint(append(b, makeTag(1, wireVarint)), metricType(md.Type))
	b = appendString(b, 2, md.Family)
	b = appendString(b, 4, md.Help)
	b = appendString(b, 5, md.Unit)
	return endField(b, at, 2)
}
