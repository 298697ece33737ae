package otel

import (
	"iter"

	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/volume"
	"github.com/divvy-collector/divvy/otel/wire"
)

// units are the names of the items of each signal.
var units = map[wire.Signal]accounting.Unit{wire.Metrics: accounting.DataPoints, wire.Logs: accounting.LogRecords, wire.Traces: accounting.Spans}

// countTraffic counts a request by service. services has the name of each of its resources.
func (s *Store) countTraffic(r wire.Request, services iter.Seq[string]) {
	rest := r.Body
	for service := range services {
		_, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			return
		}
		items := r.Items
		if size < len(r.Body) {
			items = wire.Request{Signal: r.Signal, Body: rest[:size]}.CountItems()
		}
		s.traffic[r.Signal].Add(labels.FromStrings(volume.ByService, service[:min(len(service), maxServiceBytes)]), items, size)
		rest = rest[size:]
	}
}

const maxServiceBytes = 1 << 10

// AddVolume adds the items of the last hour to b.
func (s *Store) AddVolume(b *volume.Builder) {
	for signal, traffic := range s.traffic {
		b.AddTraffic(string(units[signal]), traffic)
	}
}
