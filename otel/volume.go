package otel

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/volume"
	"github.com/divvy-collector/divvy/otel/internal/connect"
	"github.com/divvy-collector/divvy/otel/wire"
)

// countTraffic counts a request by service.
func (s *Store) countTraffic(r wire.Request) {
	for service, part := range r.ByService() {
		s.traffic[r.Signal].Add(labels.FromStrings(volume.ByService, service[:min(len(service), maxServiceBytes)]), part.Items, len(part.Body))
	}
}

const maxServiceBytes = 1 << 10

// AddVolume adds the items of the last hour to b.
func (s *Store) AddVolume(b *volume.Builder) {
	for signal, traffic := range s.traffic {
		b.AddTraffic(string(connect.FindUnit(signal)), traffic)
	}
}
