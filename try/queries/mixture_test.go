package queries

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestOperandsMustHaveTheSameLag(t *testing.T) {
	const recordings = `
- {record: "a:rate", expr: "sum(rate(a_total[5m]))"}
- {record: "a:twice", expr: "2 * a:rate"}
- {record: "b:rate", expr: "sum(rate(b_total[5m]))"}
- {record: "raw:rate", expr: "sum(rate(raw_total[5m]))"}
- {record: "pod:owner", expr: "topk by (pod) (1, kube_pod_owner)"}
- {record: "is_busy", expr: "raw > 1"}
- {record: "now", expr: "time()"}
- {record: "cycle", expr: "cycle + raw"}
`
	effects := []Effect{
		Aggregate(Aggregation{Rule: newRule(t, "a_total", "")}),
		Aggregate(Aggregation{Rule: newRule(t, "b_total", "")}),
		Aggregate(Aggregation{Rule: newRule(t, "late_total", ""), Delay: time.Minute}),
		Aggregate(Aggregation{Rule: newRule(t, `part_total{job="j"}`, "")}),
	}
	f := func(text, want string, alone Verdict) {
		t.Helper()
		set := newSet(t, fmt.Sprintf("%s- expr: %q", recordings, strings.ReplaceAll(text, "A", "sum(rate(a_total[5m]))")))
		narrow := set.Narrow(effects[0].scope)

		got := set.CheckEach(effects...)[0]
		if !strings.Contains(summarise(got), want) || !reflect.DeepEqual(got, narrow.CheckEach(effects...)[0]) {
			t.Errorf("%s\n got %s\nwant %s, also from the narrow set", text, summarise(got), want)
		}
		if got := narrow.CheckAlone(effects[0]).Verdict; got != alone {
			t.Errorf("%s alone: got %s, want %s", text, got, alone)
		}
	}

	f(`A / sum(rate(b_total[5m] offset 1d))`, "safe", Safe)
	f(`A / sum(rate(part_total{job="j"}[5m]))`, "safe", Safe)
	f(`(A or vector(0)) / b:rate or raw`, "safe", Safe)
	f(`A * on () group_left (node) pod:owner unless on () raw`, "safe", Safe)
	f(`sum(rate(a_total[5m]) * on (job) group_left (team) job_info)`, "safe", Safe)
	f(`raw > 1 and on (job) a_total`, "safe", Safe)

	f(`A / sum(rate(raw_total[5m]))`, "lag by up to 1m15s with raw_total, which is not aggregated", Safe)
	f(`A / sum(rate(late_total[5m]))`, "late_total, which has another interval or delay", Safe)
	f(`A / sum(rate(part_total[5m]))`, "part_total, which may be partly raw", Safe)
	f(`a:twice / raw:rate`, "raw_total, which is not", Safe)
	f(`A / sum(kube_pod_info)`, "kube_pod_info, which is not", Safe)
	f(`A == 0 and on () is_busy`, "raw, which is not", Safe)
	f(`clamp_max(A, scalar(raw))`, "raw, which is not", Safe)
	f(`sum(rate(a_total[5m]) * on (job) group_left raw)`, "raw, which is not", Safe)

	f(`A / cycle`, "unknown", Unknown)
	f(`now - a:twice`, "with the time", Unknown)
	f(`timestamp(b:rate) - A`, "with the time", Unknown)
	f(`$__to / 1000 - A`, "with the time", Unknown)
	f(`A - a:rate offset 30s`, "combines times", Unknown)
	f(`A - a:rate offset $o`, "combines times", Unknown)
	f(`a:rate offset 7s - max_over_time((a:rate offset 7s)[5m:1m])`, "unknown", Unknown)
	f(`max_over_time(A[5m:10s])`, "has a subquery", Unknown)
	f(`idelta(a:rate[5m])`, "adjacent samples", Unknown)
	f(`a:rate default raw`, "does not parse", Unknown)
	f(`deriv(a:twice[1m])`, "has a range of 1m", Breaks)
}
