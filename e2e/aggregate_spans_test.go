package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// The example counts each span once, whichever node receives it. New span names keep appearing, so
// the restarting node has series whose first sample is also their last.
func TestSpanMetricsOfTheExampleAreExactThroughARestart(t *testing.T) {
	t.Parallel()
	a := newAggregateCluster(t, aggregateTiming{scrape: 2 * time.Second, interval: 2 * time.Second, delay: 6 * time.Second})
	a.configureSpanMetrics()
	a.startNodes()

	requests := 0
	balancer := roundRobin{host: a.host, path: "/v1/traces"}
	stop := a.repeat(200*time.Millisecond, func() {
		if !balancer.post(encodeSpans(fmt.Sprint("pod", requests%2), "GET /", fmt.Sprint("step ", requests/4))) {
			t.Error("no node accepts the spans")
		}
		requests++
	})
	a.wait(2 * a.scrape)
	a.restartWithoutProblems("b")
	a.wait(2 * a.scrape)
	stop()

	// A total that is too high must not pass while it still rises.
	a.wait(a.scrape + a.delay + a.interval)
	for _, selector := range []string{"calls_total", "duration_milliseconds_count", `duration_milliseconds_bucket{le="10"}`} {
		a.awaitIncrease("traces_span_metrics_"+selector, float64(2*requests))
	}
	if got, want := a.queryNumber("count(traces_span_metrics_calls_total)"), float64(1+(requests+3)/4); got != want {
		t.Errorf("there are %v counters for %v span names", got, want)
	}
	a.awaitGoodStatus()
	a.checkNoRejections()
}

// configureSpanMetrics gives all nodes the example, with their own ports and the timing of the test.
func (a *aggregateCluster) configureSpanMetrics() {
	a.t.Helper()
	example, err := os.ReadFile("../examples/span-metrics.alloy")
	check(a.t, err)

	text := string(example)
	for old, replacement := range map[string]string{
		`":4318"`:                `":" + sys.env("PORT")`,
		`flush_interval = "15s"`: fmt.Sprintf("flush_interval = %q", a.scrape),
		`interval   = "30s"`:     fmt.Sprintf("interval = %q\ndelay = %q", a.interval, a.delay),
	} {
		if !strings.Contains(text, old) {
			a.t.Fatalf("the example lacks %s", old)
		}
		text = strings.Replace(text, old, replacement, 1)
	}

	for _, name := range aggregateNodes {
		d := a.node(name)
		d.configure(text)
		d.env = []string{
			"LISTEN_ADDRESS=" + a.host,
			fmt.Sprint("PORT=", findListenPort(name)),
			"REMOTE_WRITE_URL=http://" + a.host + ":29010/api/v1/write",
		}
	}
}

// encodeSpans returns an OTLP request with a span of 9 ms for each name.
func encodeSpans(pod string, names ...string) protobufBody {
	d := ptrace.NewTraces()
	r := d.ResourceSpans().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", "shop")
	r.Resource().Attributes().PutStr("service.instance.id", pod)

	spans := r.ScopeSpans().AppendEmpty().Spans()
	for _, name := range names {
		s := spans.AppendEmpty()
		s.SetName(name)
		s.SetEndTimestamp(pcommon.Timestamp(9 * time.Millisecond))
	}

	data, err := ptraceotlp.NewExportRequestFromTraces(d).MarshalProto()
	if err != nil {
		panic(err)
	}
	return protobufBody{data: data}
}

// awaitIncrease waits until the selected series have together risen by want since their first samples.
func (a *aggregateCluster) awaitIncrease(selector string, want float64) {
	a.t.Helper()
	var got float64
	defer func() { a.t.Logf("%s has risen by %v of %v", selector, got, want) }()

	a.waitUntil(time.Minute, "all spans are counted", func() bool {
		got = a.queryNumber(fmt.Sprintf("sum(last_over_time(%[1]s[1h]) - min_over_time(%[1]s[1h]))", selector))
		return got == want
	})
}
