package volume

import (
	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// The shape of a series is its metric name, its job and the names of its other labels. A random
// sample misses small metrics, but one series of each shape represents them all.

// IsInShape reports whether the value of a label is part of a series' shape.
func IsInShape(label string) bool { return label == model.MetricNameLabel || label == model.JobLabel }

func hashForShape(name, value string) uint64 {
	hash := xxhash.Sum64String(name)
	if IsInShape(name) {
		hash = mixHash(hash + xxhash.Sum64String(value))
	}
	return hash
}

// HashShape returns a hash of the shape of a series.
func HashShape(series labels.Labels) (hash uint64) {
	series.Range(func(l labels.Label) { hash += hashForShape(l.Name, l.Value) })
	return hash
}

// SampleShapes returns one series of each shape, up to a limit. Its Total is the number of shapes.
func (s Snapshot) SampleShapes(limit int) (sample Sample) {
	hashes := make([]uint64, s.Labels)
	seen := map[uint64]bool{}
	for ids := range s.Series {
		var shape uint64
		for _, id := range ids {
			if hashes[id] == 0 {
				name, value := s.Label(id)
				hashes[id] = hashForShape(string(name), string(value))
			}
			shape += hashes[id]
		}

		if !seen[shape] && len(sample.Series) < limit {
			sample.Series = append(sample.Series, s.ReadLabels(ids...))
		}
		seen[shape] = true
	}

	sample.Total = len(seen)
	return sample
}
