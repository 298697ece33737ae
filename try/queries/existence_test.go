package queries

import (
	"strconv"
	"testing"
)

func TestExistenceOfSeriesIsKept(t *testing.T) {
	f := newChecker(t, Aggregate(Aggregation{Rule: newRule(t, "a_total", "")}))
	f(`absent(a_total{job="a"})`, "safe")
	f(`group by (job) (a_total)`, "safe")
	f(`count(count by (job) (a_total))`, "safe")

	f(`absent(a_total{pod="a"})`, "breaks")
	f(`absent(a_total > 5)`, "breaks")
	f(`count(group by (pod) (a_total))`, "breaks")
	f(`up unless a_total`, "breaks")
	f(`a_total and on (job) up`, "breaks")
}

func TestVariableMayTakeOnlyLabels(t *testing.T) {
	f := func(query, regex, want string) {
		t.Helper()
		const format = `templating: {list: [{type: query, name: v, %s}]}`
		newFileChecker(t, format)(`query: "query_result(`+query+`)", regex: `+strconv.Quote(regex), want)
	}
	const byJob = "sum by (job) (a_total) or sum by (job) (raw)"

	f(byJob, `/.*job="([^"]*).*/`, "safe")
	f(byJob, `/job="(?<text>.+?)"/g`, "safe")
	f(byJob, ``, "breaks")
	f(byJob, `/job="(.*)/`, "breaks")
	f(byJob, `/job="([^"]*).* 0 .*/`, "breaks")
	f("topk(3, "+byJob+")", `/job="([^"]*)/`, "breaks")
	f("a_total", `/pod="([^"]*)/`, "breaks")
}

func TestFilterMustTreatInputsAndOutputsAlike(t *testing.T) {
	f := func(match, filter, want string) {
		t.Helper()
		e := Aggregate(Aggregation{Rule: newRule(t, "g{"+match+"}", "sum")})
		newChecker(t, e)("sum(g{"+filter+"})", want)
	}
	f(`instance=~"a.*"`, `instance!=""`, "safe")
	f(`pod!="a"`, `pod!="a"`, "safe")
	f(`instance=~"a.*"`, `instance="b"`, "not used")

	f(``, `instance!=""`, "breaks")
	f(`pod!=""`, `pod!=""`, "breaks")
	f(`instance!=""`, `instance!="", instance=~"$i"`, "breaks")
	f(`instance="a"`, `instance!="a"`, "breaks")
	f(`pod!=""`, `pod=""`, "breaks")
}
