package otlpjson

import (
	"errors"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

func countSpans(text []byte) (int, error) {
	d, err := new(ptrace.JSONUnmarshaler).UnmarshalTraces(text)
	if err != nil {
		return 0, err
	}
	return d.SpanCount(), nil
}

func countRecords(text []byte) (int, error) {
	d, err := new(plog.JSONUnmarshaler).UnmarshalLogs(text)
	if err != nil {
		return 0, err
	}
	return d.LogRecordCount(), nil
}

func countPoints(text []byte) (int, error) {
	d, err := new(pmetric.JSONUnmarshaler).UnmarshalMetrics(text)
	if err != nil {
		return 0, err
	}
	return d.DataPointCount(), nil
}

var partlyValid = []struct {
	count         func([]byte) (int, error)
	text          string
	kept, invalid int
}{
	{countSpans, `{"resourceSpans":[{"scopeSpans":[{"spans":[{"name":"a"},{"traceId":"x"},{"name":"<b>"},7]}]}]}`, 2, 2},
	{countSpans, `{"resourceSpans":[{"resource":7,"scopeSpans":[{"spans":[{},{}]}]},{"scopeSpans":[{"spans":[{}]}]}]}`, 1, 2},
	{countRecords, `{"resource_logs":[{"scope_logs":[{"log_records":[{"timeUnixNano":"soon"},{"body":{"doubleValue":null}}]}]}]}`, 1, 1},
	{countPoints, `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"sum":{"dataPoints":[{"asInt":1.5},{"asInt":"1"}]}},{"gauge":7}]}]}]}`, 1, 1},
}

func TestAnInvalidItemAffectsOnlyItself(t *testing.T) {
	for _, c := range partlyValid {
		kept, err := Decode([]byte(c.text), c.count)

		partial, ok := errors.AsType[*PartialError](err)
		if !ok || kept != c.kept || partial.Items != c.invalid {
			t.Errorf("%s: got %d items and %v; want %d, and %d invalid ones", c.text, kept, err, c.kept, c.invalid)
		}
	}
}

func TestARequestWithoutValidItemsIsRejected(t *testing.T) {
	for _, text := range []string{
		`{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"x"}]}]}]}`,
		`{"resourceSpans":[{"scopeSpans":[{"spans":[{},`,
		`[]`,
	} {
		_, err := Decode([]byte(text), countSpans)

		if _, isPartial := errors.AsType[*PartialError](err); err == nil || isPartial {
			t.Errorf("%s: got the error %v", text, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, c := range partlyValid {
		f.Add([]byte(c.text))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		for _, count := range []func([]byte) (int, error){countSpans, countRecords, countPoints} {
			_, err := Decode(text, count)

			if partial, ok := errors.AsType[*PartialError](err); ok && partial.Items < 0 {
				t.Errorf("%s has %d invalid items", text, partial.Items)
			}
		}
	})
}
