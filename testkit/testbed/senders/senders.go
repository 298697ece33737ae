// Package senders provides a configuration with every type of listener, and generates messages of
// any size for each.
package senders

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// A Node is a divvy process that listens on consecutive ports, starting at BasePort.
type Node struct {
	Host     string
	BasePort int
}

func (n Node) address(port int) string {
	return net.JoinHostPort(n.Host, strconv.Itoa(n.BasePort+port))
}

// The ports of the listeners, relative to Node.BasePort.
const (
	otlpHTTP = iota
	otlpGRPC
	zipkin
	jaegerHTTP
	jaegerGRPC
	jaegerUDP
	fluent
	tcplog
	otelSyslog
	lokiAPI
	lokiSyslog
	gelf
	remoteWrite
	pyroscope
	statsd

	// Ports is the number of ports that a Node needs.
	Ports
)

// FormatConfig returns a configuration with all listeners and the components that aggregate. It sends
// everything to the HTTP server at sink.
func (n Node) FormatConfig(sink string) string {
	const portNames = "otlpHTTP otlpGRPC zipkin jaegerHTTP jaegerGRPC jaegerUDP fluent tcplog otelSyslog " +
		"lokiAPI lokiSyslog gelf remoteWrite pyroscope statsd"

	pairs := []string{"SINK", "http://" + sink, "; ", "\n"}
	for port, name := range strings.Fields(portNames) {
		pairs = append(pairs, "@"+name, strconv.Quote(n.address(port)),
			"#"+name, fmt.Sprintf("http {\nlisten_address = %q\nlisten_port = %d\n}", n.Host, n.BasePort+port))
	}
	return strings.NewReplacer(pairs...).Replace(config)
}

const config = `
otelcol.receiver.otlp "in" {
	http { endpoint = @otlpHTTP }; grpc { endpoint = @otlpGRPC }
	output {
		metrics = [otelcol.processor.deltatocumulative.in.input]
		traces  = [otelcol.processor.tail_sampling.in.input, otelcol.connector.spanmetrics.in.input, otelcol.connector.servicegraph.in.input]
	}
}
otelcol.receiver.zipkin "in" { endpoint = @zipkin; output { traces = [otelcol.exporter.otlphttp.out.input] } }
otelcol.receiver.jaeger "in" {
	protocols { thrift_http { endpoint = @jaegerHTTP }; grpc { endpoint = @jaegerGRPC }; thrift_binary { endpoint = @jaegerUDP } }
	output { traces = [otelcol.exporter.otlphttp.out.input] }
}
otelcol.receiver.fluentforward "in" { endpoint = @fluent; output { logs = [otelcol.exporter.otlphttp.out.input] } }
otelcol.receiver.tcplog "in" { listen_address = @tcplog; output { logs = [otelcol.exporter.otlphttp.out.input] } }
otelcol.receiver.syslog "in" { tcp { listen_address = @otelSyslog }; output { logs = [otelcol.exporter.otlphttp.out.input] } }
otelcol.processor.deltatocumulative "in" { output { metrics = [otelcol.exporter.otlphttp.out.input] } }
otelcol.processor.tail_sampling "in" { policy { name = "all"; type = "always_sample" }; output { traces = [otelcol.exporter.otlphttp.out.input] } }
otelcol.connector.spanmetrics "in" { histogram { explicit { } }; output { metrics = [otelcol.exporter.otlphttp.out.input] } }
otelcol.connector.servicegraph "in" { dimensions = ["id"]; output { metrics = [otelcol.exporter.otlphttp.out.input] } }
otelcol.exporter.otlphttp "out" { client { endpoint = "SINK"; compression = "none" } }

loki.source.api "in" { #lokiAPI; forward_to = [loki.process.in.receiver] }
loki.source.syslog "in" { listener { address = @lokiSyslog }; forward_to = [loki.write.out.receiver] }
loki.source.gelf "in" { listen_address = @gelf; forward_to = [loki.write.out.receiver] }
loki.process "in" { stage.metrics { metric.counter { name = "lines"; match_all = true; action = "inc" } }; forward_to = [loki.write.out.receiver] }
loki.write "out" { endpoint { url = "SINK/loki/api/v1/push" } }

prometheus.receive_http "in" { #remoteWrite; forward_to = [prometheus.remote_write.out.receiver] }
prometheus.remote_write "out" { endpoint { url = "SINK/api/v1/write" } }
prometheus.exporter.statsd "in" { listen_udp = @statsd; listen_tcp = @statsd }

pyroscope.receive_http "in" { #pyroscope; forward_to = [pyroscope.write.out.receiver] }
pyroscope.write "out" { endpoint { url = "SINK" } }
`

// A Transport is the protocol that carries a message to its listener.
type Transport uint8

// The transports.
const (
	HTTP Transport = iota
	GRPC
	TCP
	UDP
)

// An Input is one format of one listener.
type Input struct {
	Name      string
	Transport Transport

	// Encode returns a message with the items first to first+n-1, each in a separate series.
	Encode func(first, n int) []byte

	port              int
	path, contentType string
	encoding          string // compression that Encode applies
}

// Address returns host:port of the listener.
func (in Input) Address(n Node) string { return n.address(in.port) }

// Send sends a message. The result is the HTTP status or "grpc " and its code, and "sent" for
// transports without responses. encoding names a compression that the caller has applied.
func (in Input) Send(ctx context.Context, n Node, message []byte, encoding string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if in.Transport == HTTP || in.Transport == GRPC {
		return in.post(ctx, n, message, encoding)
	}

	network := map[Transport]string{TCP: "tcp", UDP: "udp"}[in.Transport]
	conn, err := new(net.Dialer).DialContext(ctx, network, in.Address(n))
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	_, err = conn.Write(message)
	if err == nil && in.Transport == TCP {
		_ = conn.(*net.TCPConn).CloseWrite()
		_, err = io.Copy(io.Discard, conn) // until the listener has read everything
	}
	return "sent", err
}

func (in Input) post(ctx context.Context, n Node, message []byte, encoding string) (string, error) {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	defer transport.CloseIdleConnections()

	header := http.Header{"Content-Type": {in.contentType}}
	prefix := []byte{}
	if in.Transport == GRPC {
		transport.Protocols.SetUnencryptedHTTP2(true)
		prefix = binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
		if encoding != "" {
			prefix[0] = 1
			header["Grpc-Encoding"] = []string{encoding}
		}
	} else {
		transport.Protocols.SetHTTP1(true)
		if encoding+in.encoding != "" {
			header.Set("Content-Encoding", encoding+in.encoding)
		}
	}

	body := io.MultiReader(bytes.NewReader(prefix), bytes.NewReader(message))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+in.Address(n)+in.path, body)
	if err != nil {
		return "", err
	}
	req.Header = header
	req.ContentLength = int64(len(prefix) + len(message))

	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	_, err = io.Copy(io.Discard, resp.Body)
	if in.Transport == GRPC {
		return "grpc " + resp.Header.Get("Grpc-Status") + resp.Trailer.Get("Grpc-Status"), err
	}
	return strconv.Itoa(resp.StatusCode), err
}

// IsAccepted reports whether a result of Send means success.
func IsAccepted(result string) bool {
	return result == "sent" || result == "grpc 0" || strings.HasPrefix(result, "2")
}
