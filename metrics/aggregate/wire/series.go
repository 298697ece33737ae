package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// Shards is the number of shards. A GroupID has one byte for the shard, and all nodes and stored states must
// agree on the number.
const Shards = 256

// A Kind determines how the inputs of a group are combined.
type Kind uint8

// The kinds of groups.
const (
	Counter Kind = iota
	Gauge
	Native // histogram
)

// A GroupID identifies an output series. All nodes must compute the same one, in all versions:
//
//	shard (8 bits) │ hash of the labels (54 bits) │ Kind (2 bits)
type GroupID uint64

func newGroupID(shard int, hash uint64, kind Kind) GroupID {
	return GroupID(uint64(shard)<<56 | hash>>10<<2 | uint64(kind))
}

// Shard returns the shard of the group in the placement ByID.
func (id GroupID) Shard() int { return int(id >> 56) }

// Kind returns the kind of the group.
func (id GroupID) Kind() Kind { return Kind(id & 3) }

// ForHistogram returns the group for a native histogram with the labels of id. Histograms with
// custom buckets have a group for each list of bounds, because their sum would lose buckets.
func (id GroupID) ForHistogram(h *histogram.FloatHistogram) GroupID {
	var buf [512]byte
	b := binary.LittleEndian.AppendUint64(buf[:0], uint64(id))
	if h.UsesCustomBuckets() {
		b = append(b, 1)
		for _, bound := range h.CustomValues {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(bound))
		}
	}
	return newGroupID(id.Shard(), xxhash.Sum64(b), Native)
}

// A Series identifies an input.
type Series struct {
	Group  GroupID
	Source uint64 // the hash of the removed labels
}

// Key returns a hash of s.
func (s Series) Key() uint64 {
	const odd = 0x9E3779B97F4A7C15
	return uint64(s.Group)*odd + s.Source
}

// An Identity is the result of a rule for the labels of an input. It reuses its memory.
type Identity struct {
	Series
	Descriptor []byte // of the group, encoded
	Removed    []byte // the removed labels, for Descriptor.InputLabels

	family []byte // the labels that the parts of a classic histogram have in common
}

// Compute applies a rule to an input. md may be nil.
func (id *Identity) Compute(rule *aggregation.Rule, lset labels.Labels, md *telemetry.Metadata) {
	id.Descriptor = appendAttributes(id.Descriptor[:0], rule.Function, md)
	hashFrom := len(id.Descriptor)
	id.Descriptor = appendNaming(id.Descriptor, rule)
	id.Removed = id.Removed[:0]
	id.family = id.family[:0]

	lset.Range(func(l labels.Label) { id.addLabel(rule, l) })

	kind := Gauge
	if rule.Function == aggregation.ByName || rule.Function == aggregation.Counter {
		kind = Counter
	}
	shard := int(xxhash.Sum64(id.family) % Shards)
	id.Group = newGroupID(shard, xxhash.Sum64(id.Descriptor[hashFrom:]), kind)
	id.Source = xxhash.Sum64(id.Removed)
}

func (id *Identity) addLabel(rule *aggregation.Rule, l labels.Label) {
	if slices.Contains(rule.Without, l.Name) {
		id.Removed = appendLabel(id.Removed, l.Name, l.Value)
		return
	}

	id.Descriptor = appendLabel(id.Descriptor, l.Name, l.Value)
	switch l.Name {
	case model.BucketLabel:
	case model.MetricNameLabel:
		id.family = appendLabel(id.family, l.Name, aggregation.TrimHistogramSuffix(l.Value))
	default:
		id.family = appendLabel(id.family, l.Name, l.Value)
	}
}
