package wire

import (
	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
)

// A Placement assigns groups to shards. All nodes of a cluster must use the same one.
type Placement uint8

const (
	// ByLabels ignores the metric name, so that counters with equal labels are in the same run, and
	// match in PromQL. Gauges have no run in their labels, and are placed as by ByID.
	ByLabels Placement = iota

	// ByID uses GroupID.Shard, as the stored states of releases 0.4.0 to 0.6.0 may. No run starts with it.
	ByID
)

// FindShard returns the shard of a group in the placement ByLabels. It returns false if that depends
// on the descriptor, and the descriptor is empty.
func FindShard(id GroupID, descriptor string) (shard int, ok bool) {
	if id.Kind() == Gauge {
		return id.Shard(), true
	}

	d := NewDecoder([]byte(descriptor))
	skipAttributes(&d)
	d.Byte()  // preview
	d.Bytes() // label

	var buf [512]byte
	b := buf[:0]
	for d.Len() > 0 {
		name, value := d.Bytes(), d.Bytes()
		if string(name) != model.MetricNameLabel && string(name) != model.BucketLabel {
			b = AppendString(AppendString(b, name), value)
		}
	}
	return int(xxhash.Sum64(b) % Shards), descriptor != ""
}

// idRunLength is the length of the names of runs with ByID. The length records the placement,
// for which the format of a state has no field.
const idRunLength = 8

// FindPlacement returns the placement with which a run has started.
func FindPlacement(run string) Placement {
	if len(run) == idRunLength {
		return ByID
	}
	return ByLabels
}

// NewHello returns the first part of a request, which states that the other parts are placed by
// ByLabels. It is an empty piece of a state. Without it, a peer assumes ByID.
func NewHello() Part {
	return Part{Type: Checkpoint, Offset: 1 + int(ByLabels), Total: 1 + int(ByLabels)}
}

// ParseHello returns the placement of a request, and whether its first part is from NewHello.
func ParseHello(parts []Part) (p Placement, hasHello bool) {
	if len(parts) == 0 {
		return ByID, false
	}

	first := &parts[0]
	if first.Type != Checkpoint || first.Offset == 0 || len(first.Data) > 0 {
		return ByID, false
	}
	return Placement(first.Offset - 1), true
}
