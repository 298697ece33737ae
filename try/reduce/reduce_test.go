package reduce

import (
	"fmt"
	"os"
	"slices"
	"testing"
)

func TestRulesRemoveWhatNoQueryNeeds(t *testing.T) {
	f := func(metric, query string, want ...string) {
		t.Helper()
		checkRules(t, newFleet(t, metric).propose(query).Rules, want...)
	}
	f("unused", "up", "unused 10 to 0: drop")
	f("up,scrape_duration_seconds,divvy_balance_needed_nodes,a|b", "other")
	f("up,unused", `absent({job="backup"})`, "unused 10 to 0: drop")
	f("up,used", `{job="shop"}`)
	f("h_bucket,h_sum", "h_sum", "h_bucket 10 to 0: drop")
	f("h_bucket le=0.1,1,5,+Inf", `h_bucket{le="1"}`, "h_bucket 40 to 20: drop le 0.1, 5")
	f("h_bucket le=0.1,1,5,+Inf", `histogram_quantile(0.9, rate(h_bucket[5m]))`)
	f("h_bucket le=0.1,1,5,+Inf", `sum(rate(h_bucket{le="1"}[5m]))`,
		"h_bucket 40 to 20: drop le 0.1, 5", "h_bucket 20 to 2: without instance; 15s")

	f("c_total twin=POD path=a,b zone=z", "sum by (path) (rate(c_total[5m]))", "c_total 20 to 2: without instance, twin; 15s")
	f("c_total path=a,b", "sum by (instance) (rate(c_total[5m]))", "c_total 20 to 10: without path; 15s")
	f("c_total path=a,b", "sum by (path) (irate(c_total[1m]))", "c_total 20 to 2: without instance; 15s")
	f("c_total path=a,b job=pushed", "sum by (path) (irate(c_total[1m]))")
	f("c_total path=a,b job=rare", "sum(rate(c_total[1h]))")

	f("inodes_total path=a,b", "sum(inodes_total)", "inodes_total 20 to 1: without instance, path; 15s sum")
	f("g path=a,b", "max(g)", "g 20 to 1: without instance, path; 15s max")
	f("g path=a,b", "sum(rate(g[5m]))", "g 20 to 1: without instance, path; 15s counter")
	f("g path=a,b", "max(g) / sum(g)")
	f("g path=a,b instance=POD,cadvisor", "max(g)")
	f("g quantile=0.5,0.9", "max(g)")

	// Writers and receivers need these labels.
	f("g team=a,b __tenant_id__=a,b prometheus_replica=a,b", "sum(g)", "g 80 to 8: without instance; 15s sum")
	f("old", "new")
	f("g path=a,b host=POD", "sum(g)")
}

func TestTheLargestBlockerIsAlwaysNamed(t *testing.T) {
	result := newFleet(t, "g").propose("g > 1", "g > 2", "g > 3", "g > 4", "g > 5", "g > 6")
	if len(result.Blockers) != 1 || len(result.Blockers[0].Findings) != 6 {
		t.Errorf("the blockers are %+v", result.Blockers)
	}
}

func TestSeriesOfMovedTargetsAreNoSaving(t *testing.T) {
	f := newFleet(t, "g path=a,b node=POD")
	f.series[0] = slices.Concat(f.series[:]...)

	r := f.propose("sum by (instance, path) (g)")
	checkRules(t, r.Rules)
	if r.Repeated != 10 {
		t.Errorf("%d series are repeated, want 10", r.Repeated)
	}
}

func TestOperandsLagEqually(t *testing.T) {
	const ratio = "sum(rate(errors_total[5m])) / sum(rate(requests_total[5m]))"
	f := newFleet(t, "requests_total path=a,b,c", "errors_total", "small_total")

	checkRules(t, f.propose(ratio, "sum(irate(errors_total[1m]))", "sum(rate(small_total[5m]))").Rules,
		"requests_total 30 to 1: without instance, path; 15s", "errors_total 10 to 1: without instance; 15s")
	checkRules(t, f.propose(ratio, "errors_total", "small_total").Rules)

	f.setMetrics("requests_total path=a,b,c", "errors_total job=pushed")
	checkRules(t, f.propose(ratio).Rules,
		"requests_total 30 to 1: without instance, path; 1m0s", "errors_total 10 to 1: without instance; 1m0s")
	checkRules(t, f.propose(ratio, "sum(irate(requests_total[1m]))").Rules)
}

func TestAcceptedBlockerSavesWhatItPromised(t *testing.T) {
	f := func(texts []string, findings int, want ...string) {
		t.Helper()
		fleet := newFleet(t, "big_total path=a,b,c,d pod=POD", "c_total")
		before := fleet.propose(texts...)
		b := before.Blockers[0]
		checkRules(t, b.Rules, want...)

		fleet.accept(b)
		if saved := before.After - fleet.propose(texts...).After; saved != b.Saved || len(b.Findings) != findings {
			t.Errorf("%v saved %d series, want %d findings and %d", b.Findings, saved, findings, b.Saved)
		}
	}
	f([]string{`sum by (path) (rate(big_total{pod="a", instance="a"}[5m]))`}, 1, "big_total 40 to 4: without instance, pod; 15s")
	f([]string{"r:x := sum by (path, pod) (rate(big_total[5m]))", "r:y := r:x", "r:y > 1"}, 3,
		"big_total 40 to 4: without instance, pod; 15s")
	f([]string{
		"sum(rate(big_total[5m])) / sum(rate(c_total[5m]))",
		"sum(rate(c_total[5m])) / sum(rate(unsent_total[5m]))",
	}, 1, "c_total 10 to 1: without instance; 15s", "big_total 40 to 1: without instance, path, pod; 15s")
}

func TestAcceptedQueryKeepsItsFunction(t *testing.T) {
	const query = `max by (path) (g{instance="a"})`
	f := newFleet(t, "g path=a,b")
	f.accept(f.propose(query).Blockers[0])
	checkRules(t, f.propose(query).Rules, "g 20 to 2: without instance; 15s max")
}

var (
	shopMetrics = []string{"unused,http.unused", "h_bucket le=0.1,1,+Inf", "c_total path=a,b code=1,2", "g path=a,b job=pushed"}
	shopQueries = []string{`h_bucket{le="1"}`, "sum by (path) (irate(c_total[1m]))", "max(g)"}
)

// newReducedFleet returns a fleet that runs the rules for shopQueries. g has no series at the moment.
func newReducedFleet(t *testing.T, selector string) *testFleet {
	f := newFleet(t, shopMetrics...)
	f.selector = selector
	f.components = f.propose(shopQueries...).FormatComponents()
	f.setMetrics("h_bucket le=1,+Inf", "c_total path=a,b instance=aggregated-x")
	return f
}

func TestLaterRunWritesTheSameRules(t *testing.T) {
	for _, selector := range []string{"", `{job=~"shop|pushed|a;b"}`} {
		f := newReducedFleet(t, selector)
		r := f.propose(shopQueries...)
		if got := r.FormatComponents(); got != f.components || r.After != r.Series || len(r.Conflicts)+len(r.Lost) > 0 {
			t.Errorf("%+v has the components\n%s\nwant\n%s", r, got, f.components)
		}
	}
}

func TestLaterRunNamesNewQueries(t *testing.T) {
	f := newReducedFleet(t, "")
	f.components += `prometheus.relabel "mine" {
		forward_to = [prometheus.remote_write.out.receiver]
		rule {
			source_labels = ["__name__"]
			regex = "go_.*"
			action = "drop"
		}
	}`
	added := []string{"unused", `h_bucket{le="0.1"}`, "sum by (code) (rate(c_total[5m]))", "go_threads"}
	r := f.propose(slices.Concat(shopQueries, added)...)

	want := `[{c_total, without instance, code true [q.yaml, alert "F": groups by code]} ` +
		`{h_bucket, drop le 0.1 true [q.yaml, alert "E": reads series that are dropped]} ` +
		`{unused, drop true [q.yaml, alert "D": reads series that are dropped]} ` +
		`{prometheus.relabel.mine, rule 1 false [q.yaml, alert "G": reads series that are dropped]}]`
	if got := fmt.Sprint(r.Conflicts); got != want {
		t.Errorf("the conflicts are\n%s\nwant\n%s", got, want)
	}
	checkRules(t, r.Rules, "c_total 2 to 2: without instance; 15s", "g 0 to 0: without instance, path; 1m0s max", "http.unused 0 to 0: drop")
}

func TestRulesForAnotherSelectorAreNamed(t *testing.T) {
	f := newReducedFleet(t, `{job=~".+"}`)
	f.selector = ""
	if lost := f.propose(shopQueries...).Lost; len(lost) != 4 {
		t.Errorf("lost rules are %q, want all four", lost)
	}
}

// The tests of the chart render the same file.
func TestValuesMatchTheChart(t *testing.T) {
	want, err := os.ReadFile("testdata/reduce.yaml")
	if err != nil {
		t.Fatal(err)
	}

	if got := newFleet(t, shopMetrics...).propose(shopQueries...).FormatValues(); got != string(want) {
		t.Errorf("the values are\n%s", got)
	}
}
