package wire

import (
	"bytes"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// The templates have "@" in every string field, and ATTRS for a list of attributes.
const (
	attributesTemplate = `[{"key":"@","value":{"arrayValue":{"values":[{"stringValue":"@"},{"bytesValue":"/w=="},
		{"kvlistValue":{"values":[{"key":"@","value":{"stringValue":"@"}}]}}]}}}]`
	resourceTemplate = `"schemaUrl":"@","resource":{"attributes":ATTRS}`
	scopeTemplate    = `"schemaUrl":"@","scope":{"name":"@","version":"@","attributes":ATTRS}`
	pointsTemplate   = `{"dataPoints":[{"attributes":ATTRS,"exemplars":[{"filteredAttributes":ATTRS}]}]}`

	logsTemplate = `{"resourceLogs":[{` + resourceTemplate + `,"scopeLogs":[{` + scopeTemplate + `,"logRecords":[{"body":{"stringValue":"one"}},
		{"severityText":"@","eventName":"@","body":{"stringValue":"@"},"attributes":ATTRS},{"body":{"stringValue":"three"}}]}]}]}`
	tracesTemplate = `{"resourceSpans":[{` + resourceTemplate + `,"scopeSpans":[{` + scopeTemplate + `,"spans":[{"spanId":"ffffffffffffffff",
		"name":"@","traceState":"@","attributes":ATTRS,"status":{"message":"@"},
		"events":[{"name":"@","attributes":ATTRS}],"links":[{"traceState":"@","attributes":ATTRS}]}]}]}]}`
	metricsTemplate = `{"resourceMetrics":[{` + resourceTemplate + `,"scopeMetrics":[{` + scopeTemplate + `,"metrics":[
		{"name":"@","description":"@","unit":"@","metadata":ATTRS,"gauge":` + pointsTemplate + `},{"sum":` + pointsTemplate + `},
		{"histogram":` + pointsTemplate + `},{"exponentialHistogram":` + pointsTemplate + `},{"summary":{"dataPoints":[{"attributes":ATTRS}]}}]}]}]}`
)

func checkRepair[D any](t *testing.T, s Signal, template string, recode func([]byte) (D, error), marshal func(D) ([]byte, error)) {
	t.Helper()
	encode := func(text string) []byte {
		d, err := recode([]byte(strings.ReplaceAll(strings.ReplaceAll(template, "ATTRS", attributesTemplate), "@", text)))
		if err != nil {
			t.Fatal(err)
		}
		body, err := marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
	invalid, want := bytes.ReplaceAll(encode("M?ller"), []byte("M?ller"), []byte("M\xfcller")), encode("M\uFFFDller")
	if got := (Request{Signal: s, Body: invalid}).RepairUTF8().Body; !bytes.Equal(got, want) {
		t.Errorf("%s:\ngot  %q\nwant %q", s, got, want)
	}
	if got := (Request{Signal: s, Body: want}).RepairUTF8().Body; &got[0] != &want[0] {
		t.Errorf("%s: a valid request is copied", s)
	}
	for n := range invalid {
		if got := (Request{Signal: s, Body: invalid[:n]}).RepairUTF8().Body; !bytes.Equal(got, invalid[:n]) {
			t.Fatalf("%s: a malformed request of %d bytes is modified", s, n)
		}
	}
}

func TestRepairUTF8ReplacesInvalidBytesInAllStrings(t *testing.T) {
	checkRepair(t, Logs, logsTemplate, new(plog.JSONUnmarshaler).UnmarshalLogs, new(plog.ProtoMarshaler).MarshalLogs)
	checkRepair(t, Traces, tracesTemplate, new(ptrace.JSONUnmarshaler).UnmarshalTraces, new(ptrace.ProtoMarshaler).MarshalTraces)
	checkRepair(t, Metrics, metricsTemplate, new(pmetric.JSONUnmarshaler).UnmarshalMetrics, new(pmetric.ProtoMarshaler).MarshalMetrics)
}
