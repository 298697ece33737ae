package components

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/tinylib/msgp/msgp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/divvy-collector/divvy/otel/wire"
)

type oddItems = map[string]string

func listCodecs() []codec {
	return slices.Concat(listLineCodecs(), listRecordCodecs(), listSpanCodecs(), listOtherCodecs(), listEncoders())
}

// named replaces NAME with the placeholder.
func named(text string) string { return strings.ReplaceAll(text, "NAME", placeholder) }

func listLineCodecs() []codec {
	const push = "/loki/api/v1/push"
	entry := field(2, field(2, placeholder))
	labels := field(1, `{a="b"}`)
	message := named("<14>1 - host app - - - NAME")
	countOctets := func(text string) string { return fmt.Sprint(len(text), " ", text) }

	return []codec{{
		kind: "loki.source.api", format: "JSON lines", body: "HTTP TO_LINES",
		send:    post(push, typeJSON, joinJSON(`{"streams": [{"stream": {"a": "b"}, "values": [%s]}]}`)),
		valid:   named(`["1", "NAME"]`),
		read:    oddItems{"an object as line": named(`[1, {"a": "NAME"}]`), "an unknown escape": named(`["1", "\x1b NAME"]`)},
		skipped: oddItems{"no line": `["1"]`, "an object": `{"ts": "1"}`, "a string": `"text"`},
	}, {
		kind: "loki.source.api", format: "JSON streams", body: "HTTP TO_LINES",
		send:  post(push, typeJSON, joinJSON(`{"streams": [%s]}`)),
		valid: named(`{"stream": {"a": "b"}, "values": [["1", "NAME"]]}`),
		skipped: oddItems{
			"null":             `null`,
			"a text as values": `{"stream": {"a": "b"}, "values": "text"}`,
			"a nested label":   `{"stream": {"a": {}}, "values": [["1", "text"]]}`,
		},
	}, {
		kind: "loki.source.api", format: "protobuf", body: "HTTP TO_LINES",
		send:  post(push, typeProtobuf, joinSnappy),
		valid: field(1, labels, entry),
		skipped: oddItems{
			"invalid labels":     field(1, field(1, "{a"), entry),
			"a truncated line":   field(1, labels, field(2, "\x12\x7f")),
			"a truncated stream": field(1, labels, "\x12\x7f"),
		},
	}, {
		kind: "loki.source.heroku", body: "HTTP TO_LINES",
		send:    post("/heroku/api/v1/drain", "application/logplex-1", joinAll),
		valid:   countOctets(message),
		read:    oddItems{"an invalid time": countOctets(named("<14>1 today host app - - NAME"))},
		skipped: oddItems{"no header": countOctets("text")},
	}, {
		kind: "loki.source.awsfirehose", format: "records", body: "HTTP TO_LINES",
		send: post("/awsfirehose/api/v1/push", typeJSON, func(items []string) string {
			for i, item := range items {
				if strings.HasPrefix(item, "item_") {
					items[i] = encodeFirehoseRecord([]byte(item))
				}
			}
			return joinJSON(`{"records": [%s]}`)(items)
		}),
		valid:   placeholder,
		skipped: oddItems{"no Base64": `{"data": "%"}`, "a number": `{"data": 1}`, "a string": `"text"`},
	}, {
		kind: "loki.source.awsfirehose", format: "CloudWatch", body: "HTTP TO_LINES",
		send: post("/awsfirehose/api/v1/push", typeJSON, func(items []string) string {
			var record bytes.Buffer
			w := gzip.NewWriter(&record)
			io.WriteString(w, joinJSON(`{"logEvents": [%s]}`)(items))
			w.Close()
			return `{"records": [` + encodeFirehoseRecord(record.Bytes()) + `]}`
		}),
		valid: named(`{"timestamp": 1, "message": "NAME", "id": "NAME"}`), // the whole record has each name twice
		read:  oddItems{"an object as message": named(`{"timestamp": 1, "message": {"a": "NAME"}}`)},
	}, {
		kind: "loki.source.syslog", body: `listener { address = "ADDRESS" } TO_LINES`,
		send:  write("tcp", joinLines),
		valid: message,
		read:  oddItems{"no header": named("\xff NAME"), "a long line": message + strings.Repeat("x", 100_000)},
	}, {
		kind: "loki.source.gelf", body: `listen_address = "ADDRESS" TO_LINES`,
		send: func(n *codecNode, items []string) {
			for item := range slices.Chunk(items, 1) {
				write("udp", joinAll)(n, item)
			}
		},
		valid:   named(`{"short_message": "NAME"}`),
		read:    oddItems{"odd types": named(`{"short_message": "NAME", "level": "high", "host": 1, "timestamp": {}}`)},
		skipped: oddItems{"no JSON": "text"},
	}, {
		kind: "faro.receiver", body: "server { listen_port = PORT }\noutput { logs = [loki.write.out.receiver] }",
		send:    post("/collect", typeJSON, joinJSON(`{"meta": {"session": {"attributes": []}, "view": "home"}, "logs": [%s]}`)),
		valid:   named(`{"message": "NAME"}`),
		read:    oddItems{"a number as level": named(`{"message": "NAME", "level": 3}`)},
		skipped: oddItems{"a string": `"text"`},
	}}
}

func listRecordCodecs() []codec {
	type list = []any
	type fields = map[string]any
	record := fields{"log": placeholder}
	var nested any
	for range 200 {
		nested = list{nested}
	}

	fluent := codec{
		kind: "otelcol.receiver.fluentforward", format: "forward", body: `endpoint = "ADDRESS" TO_LOGS`,
		send: write("tcp", func(items []string) string {
			return "\x92\xa1t" + string(msgp.AppendArrayHeader(nil, uint32(len(items)))) + joinAll(items)
		}),
		valid: pack(list{1, record}),
		read: oddItems{
			"a number as key": "\x92\x01\x82\x01\x81\x02\x03" + pack("log") + pack(placeholder),
			"a float as time": pack(list{1.5, record}),
			"log and message": "\x92\x01\x82" + pack("log") + pack(placeholder) + pack("message") + pack("text"),
		},
		skipped: oddItems{"no map": pack(list{1, "text"}), "no entry": pack(1), "too deep": pack(list{1, fields{"a": nested}})},
	}
	packed := fluent
	packed.format = "packed"
	packed.send = write("tcp", func(items []string) string { return pack(list{"t", []byte(joinAll(items))}) })

	long := strings.Repeat("x", 200_000)
	message := named("<14>1 - host app - - - NAME")
	return []codec{fluent, packed, {
		kind: "otelcol.receiver.tcplog", body: "listen_address = \"ADDRESS\"\nmax_log_size = \"64KiB\" TO_LOGS",
		send:    write("tcp", joinLines),
		valid:   placeholder,
		read:    oddItems{"invalid UTF-8": named("\xff NAME")},
		skipped: oddItems{"a long line": long},
	}, {
		kind: "otelcol.receiver.syslog", body: "tcp {\nlisten_address = \"ADDRESS\"\nmax_log_size = \"64KiB\"\n} TO_LOGS",
		send:    write("tcp", joinLines),
		valid:   message,
		read:    oddItems{"no header": placeholder},
		skipped: oddItems{"a long line": message + long},
		repeats: true, // in the body, and as an attribute
	}, {
		kind: "otelcol.receiver.kafka", format: "Azure", body: readTopic("logs", "azure_resource_logs") + "TO_LOGS",
		send:  produce(joinJSON(`{"records": [%s]}`)),
		valid: named(`{"time": "2025-01-01T00:00:00Z", "category": "NAME"}`),
		skipped: oddItems{
			"no time":           `{"category": "a"}`,
			"a list as a field": `{"time": "2025-01-01T00:00:00Z", "category": []}`,
		},
	}}
}

var (
	traceID = strings.Repeat("t", 16)
	spanID  = strings.Repeat("s", 8)

	jsonSpan = named(`{"traceId": "0123456789abcdef0123456789abcdef", "spanId": "0123456789abcdef", "name": "NAME"}`)
	otlpSpan = field(2, field(1, traceID), field(2, spanID), field(5, placeholder))

	joinJSONSpans = joinJSON(`{"resourceSpans": [{"scopeSpans": [{"spans": [%s]}]}]}`)
)

func joinOTLP(items []string) string { return field(1, field(2, items...)) }

func listSpanCodecs() (list []codec) {
	zipkinSpan := func(more string) string {
		return named(`{"traceId": "0123456789abcdef", "id": "0123456789abcdef", "name": "NAME"` + more + `}`)
	}
	badID := `{"traceId": "order-17", "id": "0123456789abcdef"}`
	const (
		otlp   = `http { endpoint = "ADDRESS" } TO_SPANS`
		zipkin = `endpoint = "ADDRESS" TO_SPANS`
	)

	// Each of these formats arrives over HTTP and from Kafka.
	for _, c := range []struct {
		codec
		path, contentType string
		join              func([]string) string
	}{{
		codec{
			kind: "otelcol.receiver.otlp", format: "otlp_json", body: otlp, valid: jsonSpan,
			read:    oddItems{"null": named(`{"name": "NAME", "kind": null}`)},
			skipped: oddItems{"a short ID": `{"traceId": "01"}`},
		}, "/v1/traces", typeJSON, joinJSONSpans,
	}, {
		codec{
			kind: "otelcol.receiver.otlp", format: "otlp_proto", body: otlp, valid: otlpSpan,
			read:    oddItems{"invalid UTF-8": field(2, field(5, placeholder+"\xff"))},
			skipped: oddItems{"a short ID": field(2, field(1, "t"))},
		}, "/v1/traces", typeProtobuf, joinOTLP,
	}, {
		codec{
			kind: "otelcol.receiver.zipkin", format: "zipkin_json", body: zipkin, valid: zipkinSpan(""),
			read: oddItems{
				"a number as tag":    zipkinSpan(`, "tags": {"status": 200}`),
				"null as annotation": zipkinSpan(`, "annotations": [null]`),
			},
			skipped: oddItems{"an invalid ID": badID, "a string": `"text"`},
		}, "/api/v2/spans", typeJSON, joinJSON("[%s]"),
	}, {
		codec{
			kind: "otelcol.receiver.zipkin", format: "zipkin_proto", body: zipkin,
			valid:   field(1, field(1, traceID), field(3, spanID), field(5, placeholder)),
			skipped: oddItems{"a short ID": field(1, field(1, "t"))},
		}, "/api/v2/spans", typeProtobuf, joinAll,
	}} {
		c.send = post(c.path, c.contentType, c.join)
		list = append(list, c.codec)

		c.kind = "otelcol.receiver.kafka"
		c.body = readTopic("traces", c.format) + "TO_SPANS"
		c.send = produce(c.join)
		list = append(list, c.codec)
	}

	return append(list, codec{
		kind: "otelcol.receiver.zipkin", format: "version 1", body: zipkin,
		send:    post("/api/v1/spans", typeJSON, joinJSON("[%s]")),
		valid:   zipkinSpan(""),
		skipped: oddItems{"an invalid ID": badID},
	}, codec{
		kind: "otelcol.receiver.otlp", format: "gRPC", body: `grpc { endpoint = "ADDRESS" } TO_SPANS`,
		send:    call(wire.Traces.Method(), joinOTLP),
		valid:   otlpSpan,
		skipped: oddItems{"a short ID": field(2, field(1, "t"))},
	}, codec{
		kind: "otelcol.receiver.jaeger", body: "protocols {\ngrpc { endpoint = \"ADDRESS\" }\n} TO_SPANS",
		send:    call("/jaeger.api_v2.CollectorService/PostSpans", func(items []string) string { return field(1, items...) }),
		valid:   field(1, field(1, traceID), field(2, spanID), field(3, placeholder)),
		skipped: oddItems{"a short ID": field(1, field(1, "t"))},
	})
}

func listOtherCodecs() []codec {
	name := field(1, field(1, "__name__"), field(2, placeholder))
	now := string(protowire.AppendVarint(nil, uint64(time.Now().UnixMilli())))
	sample := field(2, "\x10"+now)
	cpu := field(1, field(1, "__name__"), field(2, "cpu"))
	profile := field(2, field(1, placeholder))

	return []codec{{
		kind: "prometheus.receive_http", body: "HTTP forward_to = [prometheus.remote_write.out.receiver]",
		send:    post("/api/v1/metrics/write", typeProtobuf, joinSnappy),
		valid:   field(1, name, sample),
		skipped: oddItems{"no name": field(1, sample), "a count without buckets": field(1, name, field(4, "\x08\x05"))},
	}, {
		kind: "prometheus.exporter.statsd", body: "listen_tcp = \"ADDRESS\"\nlisten_udp = \"\"",
		others:  scrapeExporter("statsd"),
		send:    write("tcp", joinLines),
		valid:   named("NAME:1|c"),
		read:    oddItems{"fields of DogStatsD": named("NAME:1|c|@0.5|#a:b|c:83c0|e:it-false|T1700000000")},
		skipped: oddItems{"no type": "a:1", "a long line": "a:1|c|#a:" + strings.Repeat("x", 200_000)},
		repeats: true,
	}, {
		kind: "pyroscope.receive_http", body: "HTTP forward_to = [pyroscope.write.out.receiver]",
		send:  post("/push.v1.PusherService/Push", "application/proto", joinAll),
		valid: field(1, cpu, profile),
		skipped: oddItems{
			"no profile":           field(1, cpu, field(2)),
			"a label without name": field(1, field(1, field(2, "a")), profile),
		},
	}}
}

func listEncoders() []codec {
	gauge := func(value string) string {
		now := string(protowire.AppendFixed64(nil, uint64(time.Now().UnixNano())))
		point := field(1, "\x19"+now, "\x31"+now, field(7, field(1, "a"), field(2, value)))
		return field(2, field(1, placeholder), field(5, point))
	}

	return []codec{newKafkaEncoder("otlp_proto"), newKafkaEncoder("raw"), {
		kind: "otelcol.exporter.zipkin", body: `client { endpoint = "URL" }`,
		others:  forwardOTLP("traces", "otelcol.exporter.zipkin"),
		send:    post("/v1/traces", typeProtobuf, joinOTLP),
		valid:   otlpSpan,
		skipped: oddItems{"no ID": field(2, field(5, "a"))},
	}, {
		kind: "otelcol.exporter.loki", body: "TO_LINES",
		others: forwardOTLP("logs", "otelcol.exporter.loki"),
		send:   sendLogs,
		valid:  logRecord(placeholder),
		read: oddItems{
			"invalid UTF-8": logRecord(placeholder + "\xff"),
			"NaN":           field(2, field(5, field(1, placeholder)), field(6, field(1, "a"), field(2, "\x21\x01\x00\x00\x00\x00\x00\xf8\x7f"))),
		},
	}, {
		kind: "otelcol.exporter.prometheus", body: "forward_to = [prometheus.remote_write.out.receiver]",
		others:  forwardOTLP("metrics", "otelcol.exporter.prometheus"),
		send:    post("/v1/metrics", typeProtobuf, joinOTLP),
		valid:   gauge(field(1, "b")),
		read:    oddItems{"invalid UTF-8": gauge(field(1, "\xff")), "a list": gauge(field(5))},
		skipped: oddItems{"no name": field(2, field(5, field(1, "\x31"+strings.Repeat("\x00", 8))))},
	}, {
		kind: "otelcol.exporter.syslog", body: "endpoint = \"127.0.0.1\"\nport = PORT\nnetwork = \"udp\"",
		others: forwardOTLP("logs", "otelcol.exporter.syslog") +
			"loki.source.syslog \"back\" {\nlistener {\naddress = \"ADDRESS\"\nprotocol = \"udp\"\n} TO_LINES }",
		send:    sendLogs,
		valid:   field(2, field(6, field(1, "message"), field(2, field(1, placeholder)))),
		skipped: oddItems{"no room in a datagram": field(2, field(6, field(1, "message"), field(2, field(1, strings.Repeat("x", 70_000)))))},
	}}
}

func newKafkaEncoder(encoding string) codec {
	return codec{
		kind: "otelcol.exporter.kafka", format: encoding,
		body: fmt.Sprintf("brokers = [\"BROKER\"]\nlogs {\ntopic = \"items\"\nencoding = %q\n}", encoding),
		others: forwardOTLP("logs", "otelcol.exporter.kafka") +
			"otelcol.receiver.kafka \"back\" {\n" + readTopic("logs", "text") + "TO_LOGS }",
		send:  sendLogs,
		valid: logRecord(placeholder),
		skipped: oddItems{
			"too large for the topic":    logRecord(strings.Repeat("x", topicBytes)),
			"too large for the exporter": logRecord(strings.Repeat("x", 1_000_000)),
		},
	}
}

var sendLogs = post("/v1/logs", typeProtobuf, joinOTLP)

func logRecord(body string) string { return field(2, field(5, field(1, body))) }

func forwardOTLP(signal, kind string) string {
	return fmt.Sprintf("otelcol.receiver.otlp \"in\" {\nhttp { endpoint = \"ADDRESS\" }\noutput { %s = [%s.a.input] }\n}\n", signal, kind)
}

func scrapeExporter(name string) string {
	return fmt.Sprintf(`prometheus.scrape "a" {
		targets         = prometheus.exporter.%s.a.targets
		scrape_interval = "500ms"
		scrape_timeout  = "500ms"
		forward_to      = [prometheus.remote_write.out.receiver]
	}`, name)
}

func readTopic(signal, encoding string) string {
	const body = "brokers = [\"BROKER\"]\ninitial_offset = \"earliest\"\n%s {\ntopics = [\"items\"]\nencoding = %q\n}\n"
	return fmt.Sprintf(body, signal, encoding)
}

// field returns a length-delimited field of protobuf.
func field(number protowire.Number, content ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), joinAll(content)))
}

// pack returns a value in MessagePack.
func pack(value any) string {
	b, _ := msgp.AppendIntf(nil, value)
	return string(b)
}

func encodeFirehoseRecord(data []byte) string {
	return fmt.Sprintf(`{"data": %q}`, base64.StdEncoding.EncodeToString(data))
}

func joinAll(items []string) string    { return strings.Join(items, "") }
func joinLines(items []string) string  { return strings.Join(items, "\n") + "\n" }
func joinSnappy(items []string) string { return string(snappy.Encode(nil, []byte(joinAll(items)))) }

func joinJSON(format string) func([]string) string {
	return func(items []string) string { return fmt.Sprintf(format, strings.Join(items, ",")) }
}

const (
	typeJSON     = "application/json"
	typeProtobuf = "application/x-protobuf"
)

// post fails if the response asks for a retry, which would repeat the valid items.
func post(path, contentType string, join func([]string) string) sender {
	return func(n *codecNode, items []string) {
		response, err := http.Post("http://"+n.address+path, contentType, strings.NewReader(join(items)))
		if err != nil {
			n.t.Fatal(err)
		}
		defer response.Body.Close()

		if text, _ := io.ReadAll(response.Body); response.StatusCode > http.StatusBadRequest {
			n.t.Errorf("%s: %s", response.Status, text)
		}
	}
}

func call(method string, join func([]string) string) sender {
	return func(n *codecNode, items []string) {
		conn, err := grpc.NewClient(n.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			n.t.Fatal(err)
		}
		defer conn.Close()

		var request, response emptypb.Empty
		request.ProtoReflect().SetUnknown([]byte(join(items)))
		if err := conn.Invoke(n.t.Context(), method, &request, &response); err != nil {
			n.t.Error(err)
		}
	}
}

// write leaves the connection open, so that its end completes no item.
func write(network string, join func([]string) string) sender {
	return func(n *codecNode, items []string) {
		conn, err := net.Dial(network, n.address)
		if err != nil {
			n.t.Fatal(err)
		}
		n.t.Cleanup(func() { conn.Close() })

		if _, err := io.WriteString(conn, join(items)); err != nil {
			n.t.Error(err)
		}
	}
}

func produce(join func([]string) string) sender {
	return func(n *codecNode, items []string) { n.kafka.ProduceValues("items", join(items)) }
}
