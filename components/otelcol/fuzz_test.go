package otelcol

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A fuzzedFormat is one way to send an input to a receiver, with a valid input.
type fuzzedFormat struct {
	seed []byte
	send func(input []byte) error
}

// fuzzFormats fuzzes the inputs of all formats. The first argument of an input selects its format,
// so a new format belongs at the end of the list.
func (n *fuzzedNode) fuzzFormats(f *testing.F, formats ...fuzzedFormat) {
	for i, format := range formats {
		f.Add(uint8(i), format.seed)
	}
	f.Fuzz(func(t *testing.T, format uint8, input []byte) {
		n.check(t, len(input), func() error { return fuzztest.Pick(formats, format).send(input) })
	})
}

// newFormat waits until the receiver accepts the seed, which must contain fuzzMarker.
func (n *fuzzedNode) newFormat(f *testing.F, seed []byte, send func([]byte) error) fuzzedFormat {
	f.Helper()
	n.waitForListener(f, func() error { return send(seed) })
	return fuzzedFormat{seed, send}
}

func (n *fuzzedNode) newHTTPFormat(f *testing.F, url, contentType string, seed []byte) fuzzedFormat {
	return n.newFormat(f, seed, func(body []byte) error { return n.post(url, contentType, "", body) })
}

func (n *fuzzedNode) newTCPFormat(f *testing.F, addr, seed string) fuzzedFormat {
	return n.newFormat(f, []byte(seed), func(data []byte) error { return sendStream(addr, data) })
}

func FuzzZipkinReceiver(f *testing.F) {
	addr := testnet.ReserveAddr(f)
	n := startFuzzedNode(f, `otelcol.receiver.zipkin "x" { endpoint = %q; parse_string_tags = true; output { traces = [OUT] } }`, addr)
	v1, v2 := "http://"+addr+"/api/v1/spans", "http://"+addr+"/api/v2/spans"
	n.fuzzFormats(f,
		n.newHTTPFormat(f, v1, "application/json", []byte(zipkinV1JSON)),
		n.newHTTPFormat(f, v1, "application/x-thrift", appendBinaryThrift(nil, newZipkinThriftSpans(fuzzMarker))),
		n.newHTTPFormat(f, v2, "application/json", []byte(zipkinV2JSON)),
		n.newHTTPFormat(f, v2, "application/x-protobuf", encodeZipkinProto(fuzzMarker)),
	)
}

func FuzzJaegerCollector(f *testing.F) {
	overHTTP, overGRPC := testnet.ReserveAddr(f), testnet.ReserveAddr(f)
	n := startFuzzedNode(f, `otelcol.receiver.jaeger "x" { protocols { thrift_http { endpoint = %q }; grpc { endpoint = %q } }; output { traces = [OUT] } }`, overHTTP, overGRPC)
	call := dialGRPC(f, overGRPC)
	n.fuzzFormats(f,
		n.newHTTPFormat(f, "http://"+overHTTP+"/api/traces", "application/x-thrift", appendBinaryThrift(nil, newJaegerBatch(fuzzMarker))),
		n.newFormat(f, encodeJaegerProto(fuzzMarker), func(m []byte) error { return call("/jaeger.api_v2.CollectorService/PostSpans", m) }),
	)
}

func FuzzJaegerAgent(f *testing.F) {
	binaryAddr, compactAddr := testnet.ReserveAddr(f), testnet.ReserveAddr(f)
	n := startFuzzedNode(f, `otelcol.receiver.jaeger "x" {
		protocols { thrift_binary { endpoint = %q; workers = 1 }; thrift_compact { endpoint = %q; workers = 1 } }
		output { traces = [OUT] }
	}`, binaryAddr, compactAddr)
	binaryMarker, compactMarker := encodeThriftCall("emitBatch", newJaegerBatch(fuzzMarker))
	binarySeed, compactSeed := encodeThriftCall("emitBatch", newJaegerBatch("pay"))
	n.fuzzFormats(f,
		n.newUDPFormat(f, binaryAddr, binarySeed, binaryMarker),
		n.newUDPFormat(f, compactAddr, compactSeed, compactMarker),
	)
}

func FuzzSyslogReceiver(f *testing.F) {
	const (
		rfc5424 = `<34>1 2026-01-02T03:04:05.678+01:00 host su 12 ID47 [a@1 k="v\]" l="w"][b] ` + "\xef\xbb\xbf"
		rfc3164 = "<34>Jan  2 03:04:05 host su[12]: "
	)
	var text string
	add := func(network, arguments string) string {
		addr := testnet.ReserveAddr(f)
		text += fmt.Sprintf(`otelcol.receiver.syslog "x%d" { %s { listen_address = %q }; %s; output { logs = [OUT] } }; `, len(text), network, addr, arguments)
		return addr
	}
	lines, oldLines := add("tcp", `protocol = "rfc5424"`), add("tcp", `protocol = "rfc3164"; allow_skip_pri_header = true`)
	counted, terminated := add("tcp", `enable_octet_counting = true`), add("tcp", `non_transparent_framing_trailer = "NUL"`)
	datagrams, oldDatagrams := add("udp", `allow_skip_pri_header = true`), add("udp", `protocol = "rfc3164"`)
	n := startFuzzedNode(f, "%s", text)
	n.fuzzFormats(f,
		n.newTCPFormat(f, lines, rfc5424+fuzzMarker+"\n"),
		n.newTCPFormat(f, oldLines, rfc3164+fuzzMarker+"\n"),
		n.newTCPFormat(f, counted, fmt.Sprint(len(rfc5424+fuzzMarker), " ", rfc5424, fuzzMarker)),
		n.newTCPFormat(f, terminated, rfc5424+fuzzMarker+"\x00"),
		n.newUDPFormat(f, datagrams, []byte(rfc5424+"failed"), []byte(rfc5424+fuzzMarker)),
		n.newUDPFormat(f, oldDatagrams, []byte(rfc3164+"failed"), []byte(rfc3164+fuzzMarker)),
	)
}

func FuzzTCPLogReceiver(f *testing.F) {
	var text string
	var addrs, seeds []string
	add := func(arguments, seed string) {
		addr := testnet.ReserveAddr(f)
		text += fmt.Sprintf(`otelcol.receiver.tcplog "x%d" { listen_address = %q; %s; output { logs = [OUT] } }; `, len(text), addr, arguments)
		addrs, seeds = append(addrs, addr), append(seeds, seed)
	}
	var utf16 []byte
	for _, c := range []byte(fuzzMarker + "\n") {
		utf16 = append(utf16, c, 0)
	}
	add("", " a\r\n"+fuzzMarker+"\n")
	add(`one_log_per_packet = true`, "a\n"+fuzzMarker)
	add(`encoding = "utf-16le"`, string(utf16))
	add(`multiline { line_start_pattern = "^\\d+ "; omit_pattern = true }`, "1 "+fuzzMarker+"\n b\n2 c\n")
	add(`multiline { line_end_pattern = "end$" }`, fuzzMarker+"\nend\nb end\n")
	add(`operators = [{type = "json_parser"}]`, `{"a":[1,{"b":null}],"c":"`+fuzzMarker+`"}`+"\n")
	n := startFuzzedNode(f, "%s", text)
	var formats []fuzzedFormat
	for i, addr := range addrs {
		formats = append(formats, n.newTCPFormat(f, addr, seeds[i]))
	}
	n.fuzzFormats(f, formats...)
}

// The requests continue into the conversions to samples and to log lines.
func FuzzOTLPReceiver(f *testing.F) {
	overHTTP, overGRPC := testnet.ReserveAddr(f), testnet.ReserveAddr(f)
	n := startFuzzedNode(f, `otelcol.receiver.otlp "x" {
		http { endpoint = %q }; grpc { endpoint = %q }
		output { metrics = [OUT, otelcol.exporter.prometheus.p.input]; logs = [OUT, otelcol.exporter.loki.l.input]; traces = [OUT] }
	}
	otelcol.exporter.prometheus "p" { forward_to = []; resource_to_telemetry_conversion = true }
	otelcol.exporter.loki "l" { forward_to = [] }`, overHTTP, overGRPC)
	call := dialGRPC(f, overGRPC)
	var formats []fuzzedFormat
	add := func(path, method, seed string, request interface {
		UnmarshalJSON([]byte) error
		MarshalProto() ([]byte, error)
	}) {
		if err := request.UnmarshalJSON([]byte(seed)); err != nil {
			f.Fatal(err)
		}
		encoded, err := request.MarshalProto()
		if err != nil {
			f.Fatal(err)
		}
		url := "http://" + overHTTP + path
		formats = append(formats, n.newHTTPFormat(f, url, "application/json", []byte(seed)), n.newHTTPFormat(f, url, "application/x-protobuf", encoded),
			n.newFormat(f, encoded, func(m []byte) error { return call(method, m) }))
	}
	add("/v1/metrics", wire.Metrics.Method(), otlpMetricsJSON, pmetricotlp.NewExportRequest())
	add("/v1/logs", wire.Logs.Method(), otlpLogsJSON, plogotlp.NewExportRequest())
	add("/v1/traces", wire.Traces.Method(), otlpTracesJSON, ptraceotlp.NewExportRequest())
	n.fuzzFormats(f, formats...)
}

// The receivers share their decompressors. The limit on the body is low, so that a large
// allocation is caused by a header and not by the content.
func FuzzContentEncoding(f *testing.F) {
	overHTTP, overGRPC := testnet.ReserveAddr(f), testnet.ReserveAddr(f)
	n := startFuzzedNode(f, `otelcol.receiver.otlp "x" {
		http { endpoint = %q; max_request_body_size = "64KiB" }; grpc { endpoint = %q; max_recv_msg_size = "1MiB" }
		output { traces = [OUT] }
	}`, overHTTP, overGRPC)
	body := nestFields([]byte(fuzzMarker), 1, 2, 2, 5) // the name of a span
	compress := func(newWriter func(io.Writer) io.WriteCloser) []byte {
		var b bytes.Buffer
		w := newWriter(&b)
		w.Write(body)
		w.Close()
		return b.Bytes()
	}
	zstdFrame := compress(func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z })
	snappyStream := compress(func(w io.Writer) io.WriteCloser { return snappy.NewBufferedWriter(w) })
	lz4Frame := fmt.Appendf(nil, "\x04\x22\x4d\x18\x60\x40\x82%c\x00\x00\x80%s\x00\x00\x00\x00", len(body), body) // one uncompressed block

	newHTTPFormat := func(encoding string, seed []byte) fuzzedFormat {
		return n.newFormat(f, seed, func(body []byte) error {
			return n.post("http://"+overHTTP+"/v1/traces", "application/x-protobuf", encoding, body)
		})
	}
	// The client of gRPC would compress the input again, so these calls use plain HTTP/2.
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	f.Cleanup(transport.CloseIdleConnections)
	newGRPCFormat := func(encoding string, seed []byte) fuzzedFormat {
		return n.newFormat(f, seed, func(message []byte) error {
			frame := append(binary.BigEndian.AppendUint32([]byte{1}, uint32(len(message))), message...)
			header := http.Header{"Content-Type": {"application/grpc"}, "Grpc-Encoding": {encoding}}
			return postAndDiscard(&http.Client{Transport: transport, Timeout: waitTimeout}, "http://"+overGRPC+wire.Traces.Method(), header, frame)
		})
	}
	n.fuzzFormats(f,
		newHTTPFormat("gzip", fuzztest.Gzip(body)),
		newHTTPFormat("zlib", compress(func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) })),
		newHTTPFormat("zstd", zstdFrame),
		newHTTPFormat("snappy", snappy.Encode(nil, body)),
		newHTTPFormat("snappy", snappyStream),
		newHTTPFormat("lz4", lz4Frame),
		newGRPCFormat("gzip", fuzztest.Gzip(body)),
		newGRPCFormat("zstd", zstdFrame),
		newGRPCFormat("snappy", snappyStream),
	)
}
