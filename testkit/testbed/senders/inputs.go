package senders

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"
)

// ListInputs returns the formats of all listeners.
func ListInputs() []Input {
	const (
		protobuf = "application/x-protobuf"
		json     = "application/json"
		grpc     = "application/grpc"
	)
	encodeSyslog := formatList("", "<34>1 2026-01-02T03:04:05Z host app - - - line %d\n", "", "")
	encodeZipkin := formatList("[", `{"traceId":"1%015[1]x","id":"1%015[1]x","name":"op%[1]d","tags":{"a":"b"}}`, ",", "]")
	encodeLoki := formatList(`{"streams":[`, `{"stream":{"id":"%d"},"values":[["1700000000000000000","line"]]}`, ",", "]}")
	encodeGELF := formatList(`{"version":"1.1","host":"h","short_message":"m",`, `"_field%d":1`, ",", "}")
	encodeCounters := formatList("", "requests:1|c|#id:%d\n", "", "")
	encodeTimers := formatList("", "latency:1|ms|#id:%d\n", "", "")

	return []Input{
		{Name: "OTLP spans over HTTP", port: otlpHTTP, path: "/v1/traces", contentType: protobuf, Encode: encodeOTLPSpans},
		{
			Name:        "OTLP deltas over gRPC",
			Transport:   GRPC,
			port:        otlpGRPC,
			path:        "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
			contentType: grpc,
			Encode:      encodeOTLPDeltas,
		},
		{Name: "Zipkin", port: zipkin, path: "/api/v2/spans", contentType: json, Encode: encodeZipkin},
		{
			Name:        "Jaeger over HTTP",
			port:        jaegerHTTP,
			path:        "/api/traces",
			contentType: "application/x-thrift",
			Encode:      encodeJaegerThrift,
		},
		{
			Name:        "Jaeger over gRPC",
			Transport:   GRPC,
			port:        jaegerGRPC,
			path:        "/jaeger.api_v2.CollectorService/PostSpans",
			contentType: grpc,
			Encode:      encodeJaegerProto,
		},
		{Name: "Jaeger over UDP", Transport: UDP, port: jaegerUDP, Encode: encodeJaegerDatagram},
		{Name: "Fluent", Transport: TCP, port: fluent, Encode: encodeFluent},
		{Name: "tcplog", Transport: TCP, port: tcplog, Encode: formatList("", "line %d\n", "", "")},
		{Name: "syslog to OTLP", Transport: TCP, port: otelSyslog, Encode: encodeSyslog},
		{Name: "Loki push", port: lokiAPI, path: "/loki/api/v1/push", contentType: json, Encode: encodeLoki},
		{Name: "syslog to Loki", Transport: TCP, port: lokiSyslog, Encode: encodeSyslog},
		{Name: "GELF", Transport: UDP, port: gelf, Encode: encodeGELF},
		{
			Name:        "remote write",
			port:        remoteWrite,
			path:        "/api/v1/metrics/write",
			contentType: protobuf,
			encoding:    "snappy",
			Encode:      encodeRemoteWrite,
		},
		{
			Name:        "Pyroscope push",
			port:        pyroscope,
			path:        "/push.v1.PusherService/Push",
			contentType: "application/proto",
			Encode:      encodeProfiles,
		},
		{Name: "StatsD over TCP", Transport: TCP, port: statsd, Encode: encodeCounters},
		{Name: "StatsD over UDP", Transport: UDP, port: statsd, Encode: encodeTimers},
	}
}

// formatList returns an encoder for a text list. Each item is format applied to the item's number.
func formatList(begin, format, separator, end string) func(first, n int) []byte {
	return func(first, n int) []byte {
		b := []byte(begin)
		for i := range n {
			b = fmt.Appendf(b, format, first+i)
			if i < n-1 {
				b = append(b, separator...)
			}
		}
		return append(b, end...)
	}
}

func encodeField(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

func encodeText(number protowire.Number, text ...any) []byte {
	return encodeField(number, fmt.Append(nil, text...))
}

func encodeFixed(number protowire.Number, value uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, number, protowire.Fixed64Type), value)
}

func encodeAttribute(number protowire.Number, name string, value any) []byte {
	return encodeField(number, encodeText(1, name), encodeField(2, encodeText(1, value)))
}

func encodeID(number protowire.Number, size, id int) []byte {
	return encodeField(number, binary.BigEndian.AppendUint64(make([]byte, size-8), uint64(id+1)))
}

func encodeItems(first, n int, encode func(id int) []byte) (b []byte) {
	for i := range n {
		b = append(b, encode(first+i)...)
	}
	return b
}

// encodeOTLPSpans returns database client spans, each of which is an edge of the service graph.
func encodeOTLPSpans(first, n int) []byte {
	const clientKind = "\x30\x03"
	spans := encodeItems(first, n, func(id int) []byte {
		return encodeField(2, encodeID(1, 16, id), encodeID(2, 8, id), encodeText(5, "op", id), []byte(clientKind),
			encodeAttribute(9, "id", id), encodeAttribute(9, "db.name", "orders"))
	})

	resource := encodeField(1, encodeAttribute(1, "service.name", "shop"))
	return encodeField(1, resource, encodeField(2, spans))
}

func encodeOTLPDeltas(first, n int) []byte {
	const deltaTemporality = "\x10\x01"
	points := encodeItems(first, n, func(id int) []byte {
		now := uint64(time.Now().UnixNano())
		return encodeField(1, encodeFixed(3, now), encodeFixed(6, 1), encodeAttribute(7, "id", id))
	})

	metric := encodeField(2, encodeText(1, "requests"), encodeField(7, points, []byte(deltaTemporality)))
	return encodeField(1, encodeField(2, metric))
}

func encodeJaegerProto(first, n int) []byte {
	return encodeField(1, encodeField(2, encodeText(1, "shop")), encodeItems(first, n, func(id int) []byte {
		return encodeField(1, encodeID(1, 16, id), encodeID(2, 8, id), encodeText(3, "op", id))
	}))
}

// encodeJaegerThrift returns a batch in the binary protocol.
func encodeJaegerThrift(first, n int) []byte {
	const prefix = "\x0c\x00\x01\x0b\x00\x01\x00\x00\x00\x04shop\x00\x0f\x00\x02\x0c"
	head := binary.BigEndian.AppendUint32([]byte(prefix), uint32(n))
	return slices.Concat(head, encodeItems(first, n, func(id int) (span []byte) {
		for _, field := range []byte{1, 2, 3, 4, 8, 9} { // the IDs and times
			span = binary.BigEndian.AppendUint64(append(span, 0x0a, 0, field), uint64(id+1))
		}
		return append(span, "\x0b\x00\x05\x00\x00\x00\x02op\x08\x00\x07\x00\x00\x00\x01\x00"...)
	}), []byte{0})
}

// encodeJaegerDatagram returns a call of emitBatch in the binary protocol.
func encodeJaegerDatagram(first, n int) []byte {
	const call = "\x80\x01\x00\x04\x00\x00\x00\x09emitBatch\x00\x00\x00\x01\x0c\x00\x01"
	return slices.Concat([]byte(call), encodeJaegerThrift(first, n), []byte{0})
}

func encodeFluent(first, n int) []byte {
	head := binary.BigEndian.AppendUint32([]byte("\x92\xa1t\xdd"), uint32(n))
	entries := formatList("", "\x92\x01\x81\xa3log\xaa%010d", "", "")(first, n)
	return append(head, entries...)
}

func encodeLabel(name string, value any) []byte {
	return encodeField(1, encodeText(1, name), encodeText(2, value))
}

func encodeRemoteWrite(first, n int) []byte {
	sample := encodeField(2, encodeFixed(1, 0), protowire.AppendVarint([]byte{0x10}, uint64(time.Now().UnixMilli())))
	return s2.EncodeSnappy(nil, encodeItems(first, n, func(id int) []byte {
		return encodeField(1, encodeLabel("__name__", "pushed"), encodeLabel("id", id), sample)
	}))
}

func encodeProfiles(first, n int) []byte {
	profile := encodeField(2, encodeField(1, encodeText(6, ""), encodeText(6, "cpu")))
	return encodeItems(first, n, func(id int) []byte {
		return encodeField(1, encodeLabel("__name__", "cpu"), encodeLabel("service_name", id), profile)
	})
}
