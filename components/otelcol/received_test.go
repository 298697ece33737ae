package otelcol

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"
)

func TestReceivedBytesAreForwardedOnlyIfTheyAreStillValid(t *testing.T) {
	encode := func(scopes protowire.Number, name string) []byte { return nestFields([]byte(name), 1, scopes, 2, 5) }
	f := func(name, first string, body []byte, want ...string) {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t)
			config := b.buildConfig("", "", `
otelcol.receiver.otlp "in" { http { endpoint = IN }; output { traces = [otelcol.`+first+`.x.input] } }
otelcol.processor.attributes "x" { action { key = "k"; value = "added"; action = "insert" }; output { traces = OUT } }`)
			startNode(t, t.TempDir(), strings.Replace(config, `encoding = "json"`, "", 1))
			dialWhenListening(t, b.in)
			client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
			resp, err := client.Post(fmt.Sprint("http://", b.in, "/v1/traces"), "application/x-protobuf", bytes.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			b.awaitTexts(want...)
		})
	}
	unknownField := nestFields([]byte("unknown"), 99) // the decoder drops it
	f("direct", "exporter.otlphttp", append(encode(2, "pay"), unknownField...), string(encode(2, "pay"))+string(unknownField))
	f("changed", "processor.attributes", encode(2, "pay"), "pay", "added")
	current := ptraceotlp.NewExportRequest()
	if err := current.UnmarshalProto(encode(2, "pay")); err != nil {
		t.Fatal(err)
	}
	want, _ := current.MarshalProto()
	f("deprecated field", "exporter.otlphttp", encode(1000, "pay"), string(want))
}
