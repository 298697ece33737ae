package e2e

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// A trafficMessage is a small request for a listener.
type trafficMessage struct {
	network     string // tcp, udp, http or grpc
	port        int
	path        string
	contentType string
	body        string
}

// listTraffic returns a message for each protocol, at the ports of the examples.
func listTraffic() []trafficMessage {
	const (
		json       = "application/json"
		attributes = `"attributes": [{"key": "x", "value": {"intValue": 1}}, {"key": "service.name", "value": {"stringValue": "x"}}, {"key": "host.id", "value": {"stringValue": "x"}}]`
		resource   = `"resource": {` + attributes + `}`
		syslog     = "<13>1 2026-01-01T00:00:00Z host app 1 - - a line\n"
		// The compact and the binary encoding of Thrift for a call of emitBatch with a service and no spans.
		compactBatch = "\x82\x81\x00\x09emitBatch\x1c\x1c\x18\x01x\x00\x19\x0c\x00\x00"
		binaryBatch  = "\x0c\x00\x01\x0b\x00\x01\x00\x00\x00\x01x\x00\x0f\x00\x02\x0c\x00\x00\x00\x00\x00"
	)
	now := time.Now()
	times := fmt.Sprintf(`"startTimeUnixNano": "%d", "endTimeUnixNano": "%d", "timeUnixNano": "%[2]d", `, now.UnixNano()-1e6, now.UnixNano()) + attributes
	span := fmt.Sprintf(`"traceId": "%032x", "name": "x", %s`, now.UnixNano(), times)
	traces := `{"resourceSpans": [{` + resource + `, "scopeSpans": [{"spans": [{"spanId": "0000000000000001", "kind": 3, ` + span +
		`}, {"spanId": "0000000000000002", "parentSpanId": "0000000000000001", "kind": 2, ` + span + `}]}]}]}`
	sum := `{"name": "x%d", "sum": {"isMonotonic": true, "aggregationTemporality": %[1]d, "dataPoints": [{"asInt": 1, ` + times + `}]}}`
	metrics := `{"resourceMetrics": [{` + resource + `, "scopeMetrics": [{"metrics": [` + fmt.Sprintf(sum, 1) + `, ` + fmt.Sprintf(sum, 2) + `]}]}]}`
	logs := `{"resourceLogs": [{` + resource + `, "scopeLogs": [{"logRecords": [{"body": {"stringValue": "x"}, ` + times + `}]}]}]}`
	lines := fmt.Sprintf(`{"streams": [{"stream": {"x": "1"}, "values": [["%d", "x 4111111111111111"], ["%[1]d", "2026-01-01T00:00:00Z stdout P x"], ["%[1]d", "x"]]}]}`, now.UnixNano())

	decoded, _ := new(ptrace.JSONUnmarshaler).UnmarshalTraces([]byte(traces))
	encoded, _ := new(ptrace.ProtoMarshaler).MarshalTraces(decoded)
	frame := string([]byte{0, 0, 0, byte(len(encoded) >> 8), byte(len(encoded))}) + string(encoded)
	samples, _ := (&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{{
		Labels: []prompb.Label{{Name: "__name__", Value: "x"}, {Name: "job", Value: "x"}}, Samples: []prompb.Sample{{Timestamp: now.UnixMilli(), Value: 1}},
	}}}).Marshal()
	var profile bytes.Buffer
	pprof.Lookup("threadcreate").WriteTo(&profile, 0)

	return []trafficMessage{
		{"http", 4318, "/v1/traces", json, traces},
		{"http", 4318, "/v1/metrics", json, metrics},
		{"http", 4318, "/v1/logs", json, logs},
		{"grpc", 4317, "/opentelemetry.proto.collector.trace.v1.TraceService/Export", "application/grpc", frame},
		{"grpc", 14250, "/jaeger.api_v2.CollectorService/PostSpans", "application/grpc", "\x00\x00\x00\x00\x00"},
		{"http", 14268, "/api/traces", "application/x-thrift", binaryBatch},
		{"http", 9411, "/api/v2/spans", json, `[{"traceId": "0000000000000001", "id": "0000000000000001", "name": "x"}]`},
		{"http", 3500, "/loki/api/v1/push", json, lines},
		{"http", 9009, "/api/v1/metrics/write", "application/x-protobuf", string(snappy.Encode(nil, samples))},
		{"http", 4041, "/ingest?name=x&format=pprof", "application/octet-stream", profile.String()},
		{network: "udp", port: 6831, body: compactBatch},
		{network: "udp", port: 6832, body: "\x80\x01\x00\x04\x00\x00\x00\x09emitBatch\x00\x00\x00\x00\x0c\x00\x01" + binaryBatch + "\x00"},
		{network: "udp", port: 1514, body: syslog},
		{network: "tcp", port: 5514, body: syslog},
		{network: "tcp", port: 5170, body: "a line\n"},
		{network: "udp", port: 12201, body: `{"version": "1.1", "host": "x", "short_message": "x"}`},
		{network: "udp", port: 9125, body: "x:1|c\ny:1|ms\n"},
		{network: "tcp", port: 24224, body: "\x93\xa1x\x01\x81\xa1x\xa1x"},
	}
}

// sendTraffic sends every message to a host. It ignores errors, because most of the ports are
// closed and a listener may reject its message.
func sendTraffic(host string) {
	messages := listTraffic()
	forEach(messages, len(messages), func(m trafficMessage) { m.send(host) })
}

func (m trafficMessage) send(host string) {
	const timeout = 2 * time.Second
	address := net.JoinHostPort(host, fmt.Sprint(m.port))
	if m.path == "" {
		if conn, err := net.DialTimeout(m.network, address, timeout); err == nil {
			conn.Write([]byte(m.body))
			conn.Close()
		}
		return
	}
	transport := &http.Transport{DisableKeepAlives: true, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(m.network == "http")
	transport.Protocols.SetUnencryptedHTTP2(m.network == "grpc")
	defer transport.CloseIdleConnections()
	client := http.Client{Transport: transport, Timeout: timeout}
	if response, err := client.Post("http://"+address+m.path, m.contentType, strings.NewReader(m.body)); err == nil {
		response.Body.Close()
	}
}
