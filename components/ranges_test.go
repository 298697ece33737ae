package components

import (
	"fmt"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/configgen"
)

func validateText(text string) string {
	return fmt.Sprint(pipeline.Validate(pipeline.Config{Kinds: All(), Level: component.Experimental}, map[string][]byte{"a.alloy": []byte(text)}))
}

func TestValuesThatExhaustTheProcessAreRejected(t *testing.T) {
	f := func(kind, body, want string) {
		t.Helper()
		if got := validateText(kind + " \"x\" {\n" + strings.ReplaceAll(body, "; ", "\n") + "\n}"); !strings.Contains(got, want) {
			t.Errorf("%s: got %s; want %s", body, got, want)
		}
	}
	jaeger := func(text string) string { return "protocols { thrift_compact { " + text + " } }; output { }" }
	f("otelcol.receiver.jaeger", jaeger(`max_packet_size = "0B"`), "a.alloy:2:48: max_packet_size must be between 1B and 1GiB")
	f("otelcol.receiver.jaeger", jaeger(`max_packet_size = "1TiB"`), "between 1B and 1GiB")
	f("otelcol.receiver.jaeger", jaeger(`workers = 2000000000`), "workers must be between 0 and 10000")
	f("otelcol.receiver.jaeger", jaeger(`queue_size = -1`), "queue_size must be between 0 and 10000000")
	f("otelcol.receiver.jaeger", jaeger(`workers = 10000`), "<nil>")
	f("otelcol.receiver.tcplog", `listen_address = "127.0.0.1:1"; max_log_size = "1TiB"; output { }`, "max_log_size must be between")
	f("otelcol.exporter.otlp", `client { endpoint = "127.0.0.1:1"; write_buffer_size = "1TiB" }`, "write_buffer_size must be between")
	f("otelcol.exporter.otlp", `client { endpoint = "127.0.0.1:1" }; sending_queue { queue_size = 2000000000 }`, "<nil>")
	f("otelcol.receiver.otlp", `grpc { keepalive { server_parameters { max_connection_age = "-1s" } } }; output { }`, "max_connection_age must be at least 0s")
	f("otelcol.receiver.syslog", `tcp { listen_address = "127.0.0.1:1" }; max_octets = 2147483647; output { }`, "max_octets must be at most 1073741824")
	f("otelcol.receiver.filelog", `include = ["a"]; polls_to_archive = 2147483647; output { }`, "polls_to_archive must be at most 1000000")
	f("otelcol.receiver.filelog", `include = ["a"]; polls_to_archive = -1; output { }`, "<nil>")
	f("loki.process", `forward_to = []; stage.multiline { firstline = "^a"; max_wait_time = "1ns" }`, "max_wait_time must be at least 1ms")
	f("discovery.dns", `names = ["a"]; refresh_interval = "1ms"`, "<nil>")
}

// Every number, size and duration gets 0, -1, tiny and huge values. A test in e2e starts the
// components with the valid values.
func TestExtremeValuesAreCheckedWithoutAPanic(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	hints, tried := configgen.DefaultHints(), 0
	for _, kind := range All() {
		g := configgen.New(kind, hints)
		for _, a := range g.Arguments {
			for _, value := range configgen.ListExtremes(a) {
				tried++
				got := validateText(g.Generate(a, value))
				isOffset := strings.HasSuffix(a.Name, "offset") || strings.HasSuffix(a.Name, "tolerance")
				if strings.Contains(got, "runtime error") || (got == "<nil>" && value == `"1ns"` && !isOffset) {
					t.Errorf("%s %s = %s: %s", kind.Name, a.Path(), value, got)
				}
			}
		}
	}
	if tried < 2000 {
		t.Errorf("only %d values were tried", tried)
	}
}
