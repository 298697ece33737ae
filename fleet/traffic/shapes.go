package traffic

import (
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Shapes is the response of /api/v0/fleet/plan-shapes. It has one series for each combination of
// component, metric, job and label names.
type Shapes struct {
	Samples    []volume.Sample `json:"samples"`
	IsComplete bool            `json:"complete"` // all nodes have reported all their shapes
}

// SampleShapes returns the shapes of the series that all nodes send.
func (m *Meter) SampleShapes(ctx context.Context) Shapes {
	polled := poll.All(ctx, m.poller, poll.Request{Want: poll.WantShapes}, m.volume.sampleShapes)
	shapes := Shapes{Samples: []volume.Sample{}, IsComplete: len(polled.Silent) == 0}

	type key struct {
		component string
		shape     uint64
	}
	seen := map[key]bool{}
	for _, s := range slices.Concat(polled.Values()...) {
		shapes.IsComplete = shapes.IsComplete && len(s.Series) == s.Total

		s.Series = slices.DeleteFunc(s.Series, func(series labels.Labels) bool {
			k := key{s.Component, volume.HashShape(series)}
			isRepeated := seen[k]
			seen[k] = true
			return isRepeated
		})
		shapes.Samples = append(shapes.Samples, s)
	}
	return shapes
}

// sampleShapes returns the shapes of the series that this node sends.
func (m *localVolume) sampleShapes() (samples []volume.Sample) {
	m.visitSnapshots("", func(component string, s volume.Snapshot) {
		sample := s.SampleShapes(maxNodeSample)
		sample.Component = component
		for i, series := range sample.Series {
			sample.Series[i] = status.HideLabels(series)
		}
		samples = append(samples, sample)
	})
	return samples
}
