package memorylimit

import (
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/otlp"
	"github.com/divvy-collector/divvy/otel"
)

func TestExpansionIsBoundedWithoutAMemoryLimit(t *testing.T) {
	f := func(bytes int, wantConsumed bool) {
		t.Helper()
		isConsumed := false
		err := Expand(nil, func() int { return bytes }, func() error { isConsumed = true; return nil })
		if isConsumed != wantConsumed || otel.IsTooLarge(status.Convert(err)) == wantConsumed {
			t.Errorf("%d bytes: consumed %t, %v", bytes, isConsumed, err)
		}
	}
	f(1<<30, true)
	f(3<<30, false)
}

func TestEstimateCountsTheLabelsOfExemplarsInReadOnlyMetrics(t *testing.T) {
	data := pmetric.NewMetrics()
	metric := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	point := metric.SetEmptySum().DataPoints().AppendEmpty()
	point.Attributes().PutStr("statement", strings.Repeat("x", 1<<20))
	for range 1000 {
		point.Exemplars().AppendEmpty()
	}

	data.MarkReadOnly()
	if bytes := EstimateSamples(data, false); bytes < 1000<<20 {
		t.Errorf("1,000 exemplars with 1 MiB of labels need %d bytes", bytes)
	}
}

// The text is repeated for each record, or for each element below it.
func FuzzEstimateCoversLines(f *testing.F) {
	for place := range uint8(5) {
		f.Add("logfmt", place, uint16(10_000), uint8(100))
		f.Add("json", place, uint16(10_000), uint8(100))
	}

	f.Fuzz(func(t *testing.T, format string, place uint8, length uint16, count uint8) {
		text := strings.Repeat("x", int(length))
		data := plog.NewLogs()
		resource := data.ResourceLogs().AppendEmpty()
		resource.Resource().Attributes().PutStr("loki.format", format)
		scope := resource.ScopeLogs().AppendEmpty()
		scope.Scope().SetName("library")
		first := scope.LogRecords().AppendEmpty()

		elements := make([]any, count)
		for i := range elements {
			elements[i] = true
			scope.LogRecords().AppendEmpty()
		}

		var err error
		switch place % 5 {
		case 0:
			resource.Resource().Attributes().PutStr("a", text)
		case 1:
			scope.Scope().SetVersion(text)
		case 2:
			err = first.Attributes().FromRaw(map[string]any{text: elements})
		case 3:
			err = first.Body().FromRaw(map[string]any{"a": map[string]any{text: elements}})
		case 4:
			err = scope.Scope().Attributes().FromRaw(map[string]any{text: elements[:count/16]})
		}
		if err != nil {
			t.Fatal(err)
		}

		var tables logsource.StreamTables
		list, _ := otlp.Lines(data, tables.Take(), 1) // an unknown format has no lines
		const fixedBytes = 1 << 10                    // of the names that a format adds to a line
		bytes := 0
		for _, e := range list {
			bytes += len(e.Line) - fixedBytes
		}
		if estimate := EstimateLines(data); estimate < bytes {
			t.Errorf("the estimate is %d bytes for lines of %d", estimate, bytes)
		}
	})
}
