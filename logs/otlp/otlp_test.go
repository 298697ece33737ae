package otlp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// parseLogs parses OTLP JSON.
func parseLogs(t *testing.T, text string) plog.Logs {
	t.Helper()
	data, err := (&plog.JSONUnmarshaler{}).UnmarshalLogs([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// newSingleRecord returns logs with one record, of a resource with these attributes.
func newSingleRecord(t *testing.T, resource, record string) plog.Logs {
	t.Helper()
	return parseLogs(t, `{"resourceLogs": [{"resource": {"attributes": [`+resource+`]},
		"scopeLogs": [{"scope": {"name": "lib", "version": "v1"}, "logRecords": [{`+record+`}]}]}]}`)
}

const (
	shop   = `{"key": "service.name", "value": {"stringValue": "shop"}}`
	asFmt  = shop + `, {"key": "loki.format", "value": {"stringValue": "logfmt"}}`
	asRaw  = shop + `, {"key": "loki.format", "value": {"stringValue": "raw"}}`
	ids    = `"traceId": "01020304050607080102030405060708", "spanId": "0102030405060708", "severityText": "error"`
	nested = `"attributes": [{"key": "a", "value": {"kvlistValue": {"values": [{"key": "b", "value": {"intValue": "5"}}]}}},
		{"key": "loki.attribute.labels", "value": {"stringValue": "a.b, user.name"}},
		{"key": "user.name", "value": {"stringValue": "eva"}}]`
)

// Labels and texts match the Collector's Loki exporter.
func TestLinesOfRecords(t *testing.T) {
	f := func(resource, record, lset, text string) {
		t.Helper()
		list, err := Lines(newSingleRecord(t, resource, record), &logsource.StreamTable{}, 7)
		if err != nil || len(list) != 1 {
			t.Fatalf("%d lines, %v", len(list), err)
		}
		if got := list[0].Stream.Labels.String(); got != lset {
			t.Errorf("labels are %s; want %s", got, lset)
		}
		if got := string(list[0].Line); got != text {
			t.Errorf("the text is %s\nwant %s", got, text)
		}
	}
	f(shop, ids+`, "body": {"stringValue": "sold"}`, `{exporter="OTLP", job="shop"}`,
		`{"body":"sold","traceid":"01020304050607080102030405060708","spanid":"0102030405060708","severity":"error","resources":{"service.name":"shop"},"instrumentation_scope":{"name":"lib","version":"v1"}}`)
	f(asFmt, ids+`, "severityNumber": 17, "body": {"stringValue": "msg=\"hello world\" n=1"}`, `{exporter="OTLP", job="shop", level="ERROR"}`,
		`msg="hello world" n=1 traceID=01020304050607080102030405060708 spanID=0102030405060708 severity=error resource_service.name=shop instrumentation_scope_name=lib instrumentation_scope_version=v1`)
	f(asFmt, `"body": {"arrayValue": {"values": [{"stringValue": "x"}, {"intValue": "2"}]}}`, `{exporter="OTLP", job="shop"}`,
		`body_0=x body_1=2 resource_service.name=shop instrumentation_scope_name=lib instrumentation_scope_version=v1`)
	f(asRaw, nested+`, "body": {"stringValue": "sold"}`, `{a_b="5", exporter="OTLP", job="shop", user_name="eva"}`, `sold`)
}

func TestUnknownFormatSkipsOnlyItsRecord(t *testing.T) {
	data := newSingleRecord(t, shop, `"body": {"stringValue": "a"}, "attributes": [{"key": "loki.format", "value": {"stringValue": "xml"}}]`)
	newSingleRecord(t, shop, `"body": {"stringValue": "b"}`).ResourceLogs().MoveAndAppendTo(data.ResourceLogs())
	list, err := Lines(data, &logsource.StreamTable{}, 7)
	if err == nil || len(list) != 1 || list[0].Time != 7 {
		t.Errorf("%d lines, %v", len(list), err)
	}
}

// After a round trip, a line has its original labels and the labels that Lines adds.
func TestRoundTripPreservesLabels(t *testing.T) {
	stream := &logs.Stream{Labels: labels.FromStrings("__path__", "x", "app", "shop", "filename", "/var/log/a.log")}
	data := Records([]logs.Entry{{Stream: stream, Time: 5, Line: []byte("sold"), Meta: labels.FromStrings("id", "1")}}, 9)
	r := data.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().At(0)
	if name, _ := r.Attributes().Get("log.file.name"); name.AsString() != "a.log" {
		t.Errorf("attributes are %v", r.Attributes().AsRaw())
	}
	list, err := Lines(data, &logsource.StreamTable{}, 9)
	if err != nil || len(list) != 1 || list[0].Time != 5 {
		t.Fatalf("%v, %v", list, err)
	}
	if got, want := list[0].Stream.Labels.String(), `{app="shop", exporter="OTLP", filename="/var/log/a.log"}`; got != want {
		t.Errorf("labels are %s; want %s", got, want)
	}
}

// Every record with a known format becomes a line with valid labels.
func FuzzLines(f *testing.F) {
	for _, format := range []string{shop, asFmt, asRaw} {
		data, err := (&plog.JSONUnmarshaler{}).UnmarshalLogs([]byte(`{"resourceLogs": [{"resource": {"attributes": [` + format + `]},
			"scopeLogs": [{"logRecords": [{` + nested + `, "severityNumber": 9, "body": {"doubleValue": "NaN"}}]}]}]}`))
		if err != nil {
			f.Fatal(err)
		}
		text, err := (&plog.ProtoMarshaler{}).MarshalLogs(data)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		data, err := (&plog.ProtoUnmarshaler{}).UnmarshalLogs(text)
		if err != nil {
			return
		}
		list, err := Lines(data, &logsource.StreamTable{}, 7)
		if n := data.LogRecordCount(); err == nil && len(list) != n {
			t.Errorf("%d lines of %d records", len(list), n)
		}
		for _, e := range list {
			e.Stream.Labels.Range(func(l labels.Label) {
				if !model.LegacyValidation.IsValidLabelName(l.Name) || !utf8.ValidString(l.Value) {
					t.Errorf("invalid label %s=%q", l.Name, l.Value)
				}
			})
		}
	})
}

func TestSettingsSelectLabelsAndTenant(t *testing.T) {
	const record = `"severityNumber": 9, "attributes": [{"key": "loki.tenant", "value": {"stringValue": "service.name"}},
		{"key": "loki.attribute.labels", "value": {"stringValue": "_a__b"}}, {"key": "_a__b", "value": {"stringValue": "c"}}]`
	f := func(s Settings, want string) {
		t.Helper()
		list, err := s.Lines(newSingleRecord(t, shop, record), &logsource.StreamTable{}, 7)
		if err != nil || len(list) != 1 {
			t.Fatalf("%d lines, %v", len(list), err)
		}
		if got := list[0].Stream.Labels.String(); got != want {
			t.Errorf("labels are %s; want %s", got, want)
		}
	}
	f(Settings{}, `{_a_b="c", exporter="OTLP", job="shop", level="INFO"}`)
	f(Settings{TenantHint: true, LegacyNames: true}, `{__tenant_id__="shop", exporter="OTLP", job="shop", key_a__b="c", level="INFO"}`)
	f(Settings{DefaultLabels: map[string]bool{"exporter": false, "job": true, "level": false}}, `{_a_b="c", job="shop"}`)
}

func TestSenderChoosesNeitherTenantNorNamespace(t *testing.T) {
	attribute := func(key, value string) string {
		return `{"key": "` + key + `", "value": {"stringValue": "` + value + `"}}`
	}
	f := func(s Settings, resource, name, want string) {
		t.Helper()
		record := `"attributes": [` + attribute(name, "bank") + "," + attribute(recordHint, name) + "]"
		list, err := s.Lines(newSingleRecord(t, resource, record), &logsource.StreamTable{}, 7)
		if err != nil {
			t.Fatal(err)
		}
		if got := list[0].Stream.Labels.String(); got != want {
			t.Errorf("%s gives %s; want %s", name, got, want)
		}
	}

	for _, name := range []string{"__tenant_id__", "__tenant.id__"} {
		f(Settings{}, "", name, `{exported___tenant_id__="bank", exporter="OTLP"}`)
	}

	enforced := Settings{NamespaceLabel: true}
	f(enforced, attribute("k8s.namespace.name", "shop"), "namespace", `{exported_namespace="bank", exporter="OTLP", namespace="shop"}`)
	f(enforced, attribute("k8s.namespace.name", "bank"), "namespace", `{exporter="OTLP", namespace="bank"}`)
	f(enforced, "", "namespace", `{exported_namespace="bank", exporter="OTLP"}`)
}

func TestCollidingNamesLoseNoField(t *testing.T) {
	encode := func(pairs ...string) string {
		var list []string
		for pair := range slices.Chunk(pairs, 2) {
			list = append(list, fmt.Sprintf(`{"key": %q, "value": {"stringValue": %q}}`, pair[0], pair[1]))
		}
		return strings.Join(list, ",")
	}
	f := func(resource, record, want string) {
		t.Helper()
		list, err := Lines(newSingleRecord(t, resource, record), &logsource.StreamTable{}, 7)
		if err != nil {
			t.Fatal(err)
		}
		if got := list[0].Stream.Labels.String() + string(list[0].Line); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
	f(shop, `"attributes": [`+encode("job", "mail")+`]`, `job="shop"}{"attributes":{"job":"mail"}`)
	f(shop, `"attributes": [`+encode("a.b", "1", "a_b", "2", recordHint, "a.b, a_b")+`]`, `{a_b="2", exported_a_b="1"`)
	f(encode("a", "r"), `"attributes": [`+encode("a", "own", recordHint, "a")+`]`, `{a="own", exporter="OTLP"}{"resources":{"a":"r"}`)
	f(asFmt, `"severityText": "error", "body": {"stringValue": "severity=3"}`, "exported_severity=3 severity=error")
	f(asFmt, `"severityText": "error", "body": {"stringValue": "severity=error"}`, "}severity=error resource_")
}
