package otelcol

import (
	"fmt"
	"strings"
	"testing"
)

func TestIntervalForwardsDeltasAtOnce(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("processor.interval", "",
		`otelcol.processor.interval "x" { interval = "1h"; output { metrics = OUT } }`))

	const metric = `{"name": %q, %q: {"isMonotonic": true, "aggregationTemporality": %d, "dataPoints": [{"timeUnixNano": "10"}]}}`
	postJSON(t, b.in, "metrics", fmt.Sprintf(`{"resourceMetrics": [{"resource": {"attributes": [`+attributeJSON("a", "b")+`]},
		"scopeMetrics": [{"scope": {"name": "lib"}, "metrics": [`+metric+`,`+metric+`,`+metric+`]}]}]}`,
		"total", "sum", 2, "increase", "sum", 1, "durations", "histogram", 1))

	b.awaitTexts(attributeJSON("a", "b"), `"scope":{"name":"lib"}`, `"name":"increase"`, `"name":"durations"`)
	if got := fmt.Sprint(b.list()); strings.Contains(got, `"name":"total"`) {
		t.Errorf("a cumulative sum was forwarded early: %s", got)
	}
}
