package tailsampling

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

const requestTimeout = 5 * time.Second

// Receive handles the message of another node, without its origin. Its spans go to input, which must
// store them on disk and pass them to the processor. After an error the sender keeps them.
func (s *Sampler) Receive(ctx context.Context, message []byte, input consumer.ConsumeTracesFunc) error {
	if len(message) == 0 {
		return errInvalidMessage
	}

	body := message[1:]
	switch message[0] {
	case kindDecisions:
		list, err := decodeDecisions(body)
		if err != nil {
			return err
		}
		return s.table.importDecisions(list)
	case kindSpans:
		return s.receiveSpans(ctx, body, input)
	}
	return errInvalidMessage
}

func (s *Sampler) receiveSpans(ctx context.Context, body []byte, input consumer.ConsumeTracesFunc) error {
	reserved := s.cfg.Memory.ReserveForRequest()
	defer reserved.Release()
	if err := servers.ReserveDecoded(&reserved, body, decodesize.OTLPTraces.Estimate); err != nil {
		return err
	}

	spans, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(body)
	if err != nil {
		return fmt.Errorf("decode spans: %w", err)
	}
	if err := s.table.admitTraces(listTraces(spans)); err != nil {
		return err
	}

	count := spans.SpanCount()
	if err := input(telemetry.WithSender(ctx), spans); err != nil {
		return err
	}
	s.receivedSpans.Add(float64(count))
	return nil
}

// sendTransfer sends data to a peer until all of it is accepted, a request fails, or ctx is done.
func (s *Sampler) sendTransfer(ctx context.Context, peer string, to *transfer) error {
	for list := range slices.Chunk(to.decisions, maxBodyBytes/decisionBytes) {
		if err := s.sendMessage(ctx, peer, encodeDecisions(list)); err != nil {
			return err
		}
		s.table.retireDecisions(list)
	}

	for ids := to.traces; len(ids) > 0; {
		var group []encodedTrace
		group, ids = s.encodeGroup(ids)
		if err := s.sendGroup(ctx, peer, group); err != nil {
			return err
		}
	}
	return nil
}

// An encodedTrace holds the spans of a trace between beginSend and endSend.
type encodedTrace struct {
	id    pcommon.TraceID
	spans ptrace.Traces
	parts []wire.Request
}

// encodeGroup begins to send the first traces, which usually fit into one message.
func (s *Sampler) encodeGroup(ids []pcommon.TraceID) (group []encodedTrace, rest []pcommon.TraceID) {
	for bytes := 0; len(ids) > 0 && bytes < maxBodyBytes/2; ids = ids[1:] {
		spans, ok := s.table.beginSend(ids[0])
		if !ok {
			continue
		}

		parts, ok := encodeSpans(spans)
		if !ok {
			s.cfg.Log.Warn("a span is too large for a transfer, so its trace is decided on this node",
				"trace_id", ids[0].String())
			s.table.pinTraces(ids[0])
			s.table.endSend(ids[0], spans, false)
			continue
		}

		for _, part := range parts {
			bytes += len(part.Body)
		}
		group = append(group, encodedTrace{ids[0], spans, parts})
	}
	return group, ids
}

// sendGroup sends traces, and returns their unaccepted spans to the table.
func (s *Sampler) sendGroup(ctx context.Context, peer string, group []encodedTrace) (err error) {
	var parts []wire.Request
	for _, tr := range group {
		parts = append(parts, tr.parts...)
	}

	accepted := 0
	for accepted < len(parts) && err == nil {
		message, n, spans := joinSpans(parts[accepted:])
		err = s.sendMessage(ctx, peer, message)
		if err == nil {
			accepted += n
			s.sentSpans.Add(float64(spans))
		}
	}

	var sent []ptrace.Traces
	for _, tr := range group {
		switch n := min(accepted, len(tr.parts)); n {
		case 0:
			s.table.endSend(tr.id, tr.spans, false)
		case len(tr.parts):
			sent = append(sent, tr.spans)
			s.table.endSend(tr.id, ptrace.NewTraces(), true)
		default:
			sent = append(sent, restoreSpans(tr.parts[:n]))
			s.table.endSend(tr.id, restoreSpans(tr.parts[n:]), true)
		}
		accepted = max(0, accepted-len(tr.parts))
	}

	if len(sent) > 0 {
		s.cfg.OnSent(s.origin, sent)
	}
	return err
}

// sendMessage makes one request. Cancelling ctx does not abort it, because the peer may have
// accepted the spans already, and they would be duplicated.
func (s *Sampler) sendMessage(ctx context.Context, peer string, message []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()

	err := s.cfg.Send(ctx, peer, s.origin.Prepend(message))
	if err != nil {
		s.failures.Inc()
	}
	return err
}
