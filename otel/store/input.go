package store

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// newInput returns the Input that writes to the queues.
func (s *Store) newInput() otel.Input {
	return otel.Input{
		Validated: s.appendRequest,
		Metrics:   s.encodeFor(wire.Metrics, (&pmetric.ProtoMarshaler{}).MarshalMetrics),
		Logs:      s.encodeFor(wire.Logs, (&plog.ProtoMarshaler{}).MarshalLogs),
		Traces:    s.encodeFor(wire.Traces, (&ptrace.ProtoMarshaler{}).MarshalTraces),
	}
}

// encodeFor returns a function that encodes data with valid UTF-8, and appends it to s.
func (s *Store) encodeFor[D any](signal wire.Signal, marshal func(D) ([]byte, error)) func(context.Context, D) error {
	return func(ctx context.Context, data D) error {
		body, err := marshal(data)
		if err != nil {
			return consumererror.NewPermanent(err)
		}

		r, _, ok := wire.Validate(signal, body) // faster than RepairUTF8 on valid data
		if !ok {
			r = wire.Request{Signal: signal, Items: otel.CountItems(data), Body: body}.RepairUTF8()
		}
		return s.appendRequest(ctx, r)
	}
}

// appendRequest writes a request to its queue. The sender's metadata and the Batch are read from ctx.
func (s *Store) appendRequest(ctx context.Context, r wire.Request) error {
	otel.ReportLive(s.cfg.Live, s.cfg.Flow, r)
	if r.Items == 0 {
		return nil
	}

	o := s.settings.Load().Needs.ExtractOrigin(ctx)
	if err := s.ensureQueue(selectDir(r.Signal, o)).appendEntry(ctx, entry{Request: r, origin: o}); err != nil {
		return err
	}
	s.countTraffic(r)
	return nil
}

// countTraffic counts a request by service.
func (s *Store) countTraffic(r wire.Request) {
	for service, part := range r.ByService() {
		name := service[:min(len(service), maxServiceBytes)]
		s.traffic[r.Signal].Add(labels.FromStrings(volume.ByService, name), part.Items, len(part.Body))
	}
}

const maxServiceBytes = 1 << 10

// AddVolume adds the items of the last hour to b.
func (s *Store) AddVolume(b *volume.Builder) {
	for signal, traffic := range s.traffic {
		b.AddTraffic(string(otel.FindUnit(signal)), traffic)
	}
}
