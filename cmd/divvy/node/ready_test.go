package node

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// listeners has a configuration for each way in which a component opens a port.
var listeners = map[string]string{
	"loki.source.api":            "http {\nlisten_address = \"127.0.0.1\"\nlisten_port = %d\n}\nforward_to = []",
	"prometheus.receive_http":    "http {\nlisten_address = \"127.0.0.1\"\nlisten_port = %d\n}\nforward_to = []",
	"pyroscope.receive_http":     "http {\nlisten_address = \"127.0.0.1\"\nlisten_port = %d\n}\nforward_to = []",
	"loki.source.syslog":         "listener { address = \"127.0.0.1:%d\" }\nforward_to = []",
	"loki.source.gelf":           "listen_address = \"127.0.0.1:%d\"\nforward_to = []",
	"prometheus.exporter.statsd": "listen_tcp = \"127.0.0.1:%d\"\nlisten_udp = \"\"",
	"otelcol.receiver.otlp":      "http { endpoint = \"127.0.0.1:%d\" }\noutput { traces = [otelcol.processor.batch.x.input] }\n}\notelcol.processor.batch \"x\" {\noutput {}",
}

// A busy port does not delay readiness: the component reports it in its health.
func TestReadyMeansThatComponentsHaveTriedToListen(t *testing.T) {
	for kind, body := range listeners {
		for _, busy := range []bool{false, true} {
			t.Run(fmt.Sprint(kind, ", busy ", busy), func(t *testing.T) {
				l, err := net.Listen("tcp", testnet.ReserveAddr(t))
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				if !busy {
					l.Close()
				}
				began := time.Now()
				c := startCollector(t, fmt.Sprintf(kind+" \"x\" {\n"+body+"\n}\n", l.Addr().(*net.TCPAddr).Port))
				if time.Since(began) >= 5*time.Second {
					t.Errorf("only the timeout has ended the wait\n%s", c.log)
				}
				if kind == "loki.source.gelf" {
					if conn, err := net.ListenPacket("udp", l.Addr().String()); err == nil {
						conn.Close()
						t.Error("the port is free")
					}
				} else if conn, err := net.Dial("tcp", l.Addr().String()); err != nil {
					t.Error(err)
				} else {
					conn.Close()
				}
				if status, body := c.get("/-/ready"); status != 200 {
					t.Errorf("/-/ready answers %d: %s", status, body)
				}
			})
		}
	}
}
