package queries

import (
	"slices"
	"strings"
	"testing"
)

const safeTarget = `{refId: A, expr: "sum(rate(a_total[5m]))"}`

func TestLibraryPanelHasTheContextOfEachDashboard(t *testing.T) {
	const (
		panel  = `{title: L, targets: [{expr: "sum(rate(a_total[$w]))"}, {expr: "sum(rate(a_total[$__range]))"}]}`
		uses   = "\n---\npanels: [{libraryPanel: {uid: u}}]\n"
		window = "variables: [{type: interval, name: w, query: 5m}]\n"
	)
	for _, definition := range []string{
		"uid: u\nmodel: " + panel,
		"kind: GrafanaLibraryPanel\nspec: {uid: u, json: '" + panel + "'}",
	} {
		f := newFileChecker(t, definition+"%s")

		f("", "unknown")
		f(uses+window, "safe")
		f(uses+window+uses+"variables: [{type: interval, name: w, query: 1m}]", "breaks")
		f(uses+window+"time: {from: now-1m}", "breaks")
		f(uses+window+uses+window+"templating: {list: [{type: adhoc, filters: [{key: pod}]}]}", "breaks")
	}
}

func TestVariableInInvalidQueryMayBeAMetricName(t *testing.T) {
	f := newChecker(t, Drop(selectMetric("g0")))

	f(`$f(g$v)`, "unknown")
	f(`$f(${v}0) by (job)`, "unknown")
	f(`$f($metric)`, "unknown")
	f(`up $op on (job) $metric`, "unknown")
	f(`$f(up or {__name__="g$v"})`, "unknown")

	f(`$f(h$v)`, "not used")
	f(`$f by ($label) (rate(up{job="$job", $more}[$w] offset $o)) $op 1`, "not used")
}

func TestListOfMetricsNeedsTheMatchingNames(t *testing.T) {
	f := newChecker(t, Drop(selectMetric("go_threads")))

	f(`metrics(g.*)`, "breaks")
	f(`metrics(^go_)`, "breaks")
	f(`metrics(thread)`, "breaks")
	f(`metrics(go_$v)`, "unknown")
	f(`metrics(go(?!_gc))`, "unknown")
	f(`metrics(^thread)`, "not used")
	f(`metrics(.+)`, "not used")
	f(`metrics()`, "not used")

	f = newChecker(t, Aggregate(Aggregation{Rule: newRule(t, "a_total", "")}))
	f(`metrics(a_.*)`, "safe")
}

func TestVariablesAddLabelsToQueries(t *testing.T) {
	f := newFileChecker(t, "targets: ["+safeTarget+"]\nvariables: [%s]")

	f(`{type: adhoc, baseFilters: [{key: pod}]}`, "breaks")
	f(`{kind: AdhocVariable, spec: {baseFilters: [{key: pod}]}}`, "breaks")
	f(`{type: adhoc, baseFilters: [{key: job}]}`, "safe")
	f(`{type: groupby, current: {value: [pod]}}`, "breaks")
	f(`{type: groupby}`, "unknown")
}

func TestAdHocVariableGivesACondition(t *testing.T) {
	for kind, want := range map[string]bool{"adhoc": true, "custom": false} {
		set := newSet(t, "targets: ["+safeTarget+"]\nvariables: [{type: "+kind+"}]")

		r := set.Check(Aggregate(Aggregation{Rule: newRule(t, "a_total", "")}))
		if r.Verdict != Safe || slices.Contains(r.Conditions, adHocCondition) != want {
			t.Errorf("%s: got %+v", kind, r)
		}
	}
}

func TestVariableOverridesTheDeclaredDataSource(t *testing.T) {
	f := newFileChecker(t, `variables: [{type: datasource, name: ds, query: %s}]
panels: [{datasource: {type: loki, uid: "${ds}"}, targets: [{expr: a_total}]}]`)

	f("prometheus", "breaks")
	f("loki", "not used")
}

func TestOperandsOfGrafanaExpressionsMustHaveTheSameLag(t *testing.T) {
	const math = `{refId: C, datasource: {type: __expr__}, expression: "$A != $B"}`

	f := newFileChecker(t, "targets: ["+safeTarget+", %s]")
	f(math, "safe")
	f(`{refId: B, expr: raw}`, "safe")
	f(math+`, {refId: B, expr: vector(1)}`, "safe")
	f(math+`, {refId: B, expr: raw}`, "unknown")
	f(math+`, {refId: B, datasource: {type: mysql}, rawSql: SELECT 1}`, "unknown")

	f = newFileChecker(t, "data: [{refId: A, model: "+safeTarget+"}, {refId: C, model: "+math+"}, {refId: B, %s}]")
	f("model: {expr: raw}", "unknown: f: may be read by a Grafana expression that combines")
	f("relativeTimeRange: {to: 60}, model: "+safeTarget, "safe")
	f("relativeTimeRange: {to: 30}, model: "+safeTarget, "unknown")

	f = newFileChecker(t, "data: {spec: {queries: [{spec: "+safeTarget+"}, {spec: {refId: B, expr: raw}}, %s]}}")
	f("{spec: {refId: C, query: {kind: DataQuery, group: __expr__}}}", "unknown")
}

func TestURLWithoutSchemeIsReportedWithoutCredentials(t *testing.T) {
	for _, argument := range []string{"host:3000", "host,token=secret", "me:secret,@host", "host?key=secret"} {
		_, err := Read(argument)
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "http://") {
			t.Errorf("%s: got %v", argument, err)
		}
	}
}
