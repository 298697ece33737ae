package remotewrite

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// Mimir and Cortex elect one of the Prometheus servers that send the same series. They read its labels
// from the first series of a request, and store or discard the whole request. A request therefore has the
// samples of one replica only. It is divided when it is sent, so that also holds for older queues.

// A replica is the sender of a series. The zero value is for series without the replica label.
type replica struct{ cluster, name string }

// A replicaDetector finds out whether the series of an endpoint are of several replicas, so that other
// endpoints need not decode their requests. It is safe for concurrent use.
type replicaDetector struct {
	first   atomic.Pointer[replica]
	hasMany atomic.Bool
}

// observe records the labels of a series.
func (d *replicaDetector) observe(lset telemetry.Labels, c *Endpoint) {
	if d.hasMany.Load() || lset.IsEmpty() {
		return
	}

	r := replica{name: lset.Get(c.ReplicaLabel)}
	if r.name != "" {
		r.cluster = lset.Get(c.ClusterLabel)
	}

	if d.first.Load() == nil {
		d.first.CompareAndSwap(nil, &replica{strings.Clone(r.cluster), strings.Clone(r.name)})
	}
	if *d.first.Load() != r {
		d.hasMany.Store(true)
	}
}

// separateReplicas implements writer.Protocol.Separate.
func (e *endpoint) separateReplicas(recs []queue.Record, isForeign bool) [][]queue.Record {
	c := e.config.Load()
	mayBeMixed := isForeign || e.replicas.hasMany.Load()
	if !mayBeMixed || !slices.ContainsFunc(recs, func(rec queue.Record) bool { return mentionsLabel(rec, c.ReplicaLabel) }) {
		return [][]queue.Record{recs}
	}

	var groups [][]queue.Record
	groupOf := map[replica]int{}
	for _, rec := range recs {
		replicas, parts := splitByReplica(rec, c)
		for i, r := range replicas {
			if _, isKnown := groupOf[r]; !isKnown {
				groupOf[r] = len(groups)
				groups = append(groups, nil)
			}
			groups[groupOf[r]] = append(groups[groupOf[r]], parts[i])
		}
	}
	return groups
}

// mentionsLabel reports whether a record may have a label. It is much cheaper than splitByReplica.
func mentionsLabel(rec queue.Record, name string) bool {
	_, r, err := openRecord(rec)
	return err == nil && r.Kind != wire.KindMetadata1 && r.Contains(name)
}

// splitByReplica returns the replicas in a record, and a record for each. An unreadable record stays whole.
func splitByReplica(rec queue.Record, c *Endpoint) (replicas []replica, parts []queue.Record) {
	_, r, _ := openRecord(rec)
	series, err := wire.Cut(r.Kind, r.Body)
	if err != nil || len(series) == 0 {
		return []replica{{}}, []queue.Record{rec}
	}

	targets := make([]int, len(series))
	for i, s := range series {
		var sender replica
		if name := s.FindLabel(c.ReplicaLabel); name != "" {
			sender = replica{cluster: s.FindLabel(c.ClusterLabel), name: name}
		}

		targets[i] = slices.Index(replicas, sender)
		if targets[i] < 0 {
			targets[i] = len(replicas)
			replicas = append(replicas, sender)
		}
	}
	if len(replicas) == 1 {
		return replicas, []queue.Record{rec}
	}

	contents, err := splitter{}.Split(rec, targets, len(replicas))
	if err != nil {
		return replicas[:1], []queue.Record{rec}
	}
	for _, content := range contents {
		rec.Items = content.Items
		rec.Payload = content.Payload
		parts = append(parts, rec)
	}
	return replicas, parts
}
