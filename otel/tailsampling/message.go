package tailsampling

import (
	"errors"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel/wire"
)

// A message between nodes has decisions or spans, after the origin of their tenant if they have one:
//
//	| 'd' | trace ID [16]byte | 1 if sampled, else 0 | ... |
//	| 's' | request of OTLP in protobuf |
const (
	kindDecisions = 'd'
	kindSpans     = 's'

	decisionBytes = len(pcommon.TraceID{}) + 1
	maxBodyBytes  = 1000 << 10 // a request between nodes has 1 MiB, with the ID of the component and the origin
)

var errInvalidMessage = errors.New("the message has an unknown format")

func encodeDecisions(list []traceDecision) []byte {
	message := append(make([]byte, 0, 1+len(list)*decisionBytes), kindDecisions)
	for _, v := range list {
		var sampled byte
		if v.isSampled {
			sampled = 1
		}
		message = append(append(message, v.id[:]...), sampled)
	}
	return message
}

func decodeDecisions(body []byte) (list []traceDecision, err error) {
	for b := range slices.Chunk(body, decisionBytes) {
		if len(b) < decisionBytes || b[decisionBytes-1] > 1 {
			return nil, errInvalidMessage
		}
		list = append(list, traceDecision{pcommon.TraceID(b), b[decisionBytes-1] == 1})
	}
	return list, nil
}

// encodeSpans returns spans as requests of at most maxBodyBytes, or false if one span is larger.
// The concatenation of requests is a request.
func encodeSpans(spans ptrace.Traces) (parts []wire.Request, ok bool) {
	body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(spans)
	if err != nil {
		return nil, false
	}

	whole := wire.Request{Signal: wire.Traces, Items: spans.SpanCount(), Body: body}
	for rest := []wire.Request{whole}; len(rest) > 0; rest = rest[1:] {
		if len(rest[0].Body) <= maxBodyBytes {
			parts = append(parts, rest[0])
		} else if halves := rest[0].Halve(); len(halves) == 2 {
			rest = append(rest, halves...)
		} else {
			return nil, false
		}
	}
	return parts, true
}

// joinSpans returns a message with the first n parts, which have that many spans.
func joinSpans(parts []wire.Request) (message []byte, n, spans int) {
	message = []byte{kindSpans}
	for ; n < len(parts) && len(message)-1+len(parts[n].Body) <= maxBodyBytes; n++ {
		message = append(message, parts[n].Body...)
		spans += parts[n].Items
	}
	return message, n, spans
}

// restoreSpans decodes parts that encodeSpans has returned.
func restoreSpans(parts []wire.Request) ptrace.Traces {
	var body []byte
	for _, part := range parts {
		body = append(body, part.Body...)
	}

	spans, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(body)
	if err != nil {
		panic("BUG: decode own spans: " + err.Error())
	}
	return spans
}
