package components

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/reference"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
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
	f("loki.process", `forward_to = []; stage.multiline { firstline = "^a"; max_wait_time = "1ns" }`, "max_wait_time must be at least 1ms")
	f("discovery.dns", `names = ["a"]; refresh_interval = "1ms"`, "<nil>")
}

// Every number and duration gets 0, -1, the smallest and a huge value.
func TestExtremeValuesAreCheckedWithoutAPanic(t *testing.T) {
	base, tried := hintsOf(t), 0
	for _, kind := range All() {
		list := reference.Arguments(kind.Arguments(), func(reflect.Type) bool { return false })
		for _, a := range list {
			typ := a.Type
			if typ.Kind() == reflect.Pointer {
				typ = typ.Elem()
			}
			values := []string{"0", "-1", "1", "9223372036854775807"}
			if typ == reflect.TypeFor[time.Duration]() {
				values = []string{`"0s"`, `"-1s"`, `"1ns"`, `"2562047h"`}
			} else if typ.Kind() < reflect.Int || typ.Kind() > reflect.Float64 {
				continue
			}
			for _, value := range values {
				tried++
				s := sample{kind.Name, list, append(base[:len(base):len(base)], hints{{kind.Name + " " + a.Path(), " = ", value}}...)}
				got := validateText(s.with(a))
				isOffset := strings.HasSuffix(a.Name, "offset") || strings.HasSuffix(a.Name, "tolerance")
				if strings.Contains(got, "runtime error") || got == "<nil>" && value == `"1ns"` && !isOffset {
					t.Errorf("%s %s = %s: %s", kind.Name, a.Path(), value, got)
				}
			}
		}
	}
	if tried < 2000 {
		t.Errorf("only %d values were tried", tried)
	}
}
