package volume_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/rules"
)

func newTable(series []labels.Labels) *wire.Table {
	table := wire.NewTable(1)
	for _, lset := range series {
		table.Resolve([]labels.Labels{lset}, nil)
	}
	return table
}

// measure returns the report of a fleet in which each node has one table.
func measure(q volume.Query, tables ...*wire.Table) volume.Report {
	fleet, _ := volume.NewBuilder(q)
	for _, table := range tables {
		node, _ := volume.NewBuilder(q)
		node.AddSeries(table.TakeSnapshot())
		fleet.AddReport(node.BuildPart())
	}
	return fleet.Build()
}

func countDropped(t *testing.T, rule string, series ...labels.Labels) (dropped int64) {
	t.Helper()
	list, err := rules.Parse(rule)
	if err != nil {
		t.Fatalf("%s: %v", rule, err)
	}
	for _, lset := range series {
		if _, after, _ := rules.Apply(lset, list); after.IsEmpty() {
			dropped++
		}
	}
	return dropped
}

func TestEachRuleSavesItsRow(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	var series []labels.Labels
	for i := range 200 {
		series = append(series, labels.FromStrings("__name__", pick("a", "a_b"), "job", pick("x.y", "x-y", `"q"|`), "instance", pick("[::1]:80", "b:80"),
			"path", pick("", "/", "/a\n"), "id", fmt.Sprint(i)).WithoutEmpty())
	}
	queries := []volume.Query{
		{},
		{By: "path"},
		{Selector: `job="x.y"`},
		{Selector: `path=""`},
		{Selector: `job=~"x.*", path=~"/|/b"`},
		{Selector: `path!="/"`},
		{Selector: `job=~"x.*", job=~"x-y|z"`},
		{Selector: `job=~"x.*", job!="x-y"`},
		{Selector: `job!="x-y", job="x.y"`},
	}
	for _, q := range queries {
		report, want := measure(q, newTable(series[:80]), newTable(series[80:])), int64(0)
		matchers, _ := selector.Parse(q.Selector)
		for _, lset := range series {
			if matchers.Matches(lset) {
				want++
			}
		}
		if got := report.Labels[0]; got.Name != "id" || got.Values != want || report.Tables[0].Total.Count != want {
			t.Errorf("%+v: got %+v, want %d series", q, got, want)
		}
		for _, table := range report.Tables {
			for _, row := range table.Rows {
				needsNegation := q.Selector == `path!="/"` || strings.HasSuffix(q.Selector, `job!="x-y"`)
				if needsNegation && row.Rule == "" {
					continue
				}
				example, _ := rules.Labels(row.Example)
				if got := countDropped(t, row.Rule, series...); got != row.Count || countDropped(t, row.Rule, example) != 1 {
					t.Errorf("%+v: the rule of %+v drops %d", q, row, got)
				}
			}
		}
	}
}

func listSeries(from, to int) (series []labels.Labels) {
	for i := from; i < to; i++ {
		series = append(series, labels.FromStrings("__name__", fmt.Sprint("metric_", i%1000), "job", fmt.Sprint("job", i/1000%20), "instance", fmt.Sprint("host", i/1000),
			"id", fmt.Sprint(i), "code", "200", "method", "GET", "namespace", "shop", "cluster", "one"))
	}
	return series
}

func TestValuesOnSeveralNodesCountOnce(t *testing.T) {
	got := measure(volume.Query{}, newTable(listSeries(0, 20_000)), newTable(listSeries(10_000, 30_000))).Labels
	if got[0].Values < 27_000 || got[0].Values > 33_000 || got[1].Values != 30 {
		t.Errorf("got %+v; want about 30,000 and exactly 30 values", got[:2])
	}
}

func TestChangesAndTrafficCoverAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var churn volume.Churn
		var traffic volume.Traffic
		table, last := wire.NewTable(1), 1000
		table.CountChurn(&churn)
		resolve := func(id string) int {
			n, _, _ := table.Resolve([]labels.Labels{labels.FromStrings("__name__", "a", "id", id)}, nil)
			return n
		}
		send := func(n int) int {
			table.RLock()
			defer table.RUnlock()
			table.MarkSentLocked(n, func(volume.Origin) bool { return false })
			return n
		}
		for minute := range 180 {
			time.Sleep(time.Minute)
			table.Release(last)
			send(resolve(fmt.Sprint("stays", minute)))
			last = send(resolve(fmt.Sprint("ends", minute)))
			table.Release(resolve("beyond a limit"))
			traffic.Add(labels.FromStrings("job", "j", "__tenant_id__", "t"), 2, 100)
		}
		b, _ := volume.NewBuilder(volume.Query{})
		b.AddSeries(table.TakeSnapshot())
		b.AddChurn(&churn)
		b.AddTraffic(volume.Lines, &traffic)
		tables := b.Build().Tables
		if got := tables[0].Rows[0].Amount; got != (volume.Amount{Count: 181, Added: 120, Ended: 60}) {
			t.Errorf("the series are %+v", got)
		}
		if rows := tables[1].Rows; len(rows) != 1 || rows[0].Amount != (volume.Amount{Count: 120, Bytes: 6000}) {
			t.Errorf("the lines are %+v", rows)
		}
	})
}

// Each series has a value of its own, which is the worst case.
func BenchmarkMillionSeries(b *testing.B) {
	table := newTable(listSeries(0, 1e6))
	for _, by := range []string{"", "id"} {
		b.Run("by="+by, func(b *testing.B) {
			for b.Loop() {
				measure(volume.Query{By: by}, table)
			}
		})
	}
}

func TestMetricHasItsTopLabelAcrossNodes(t *testing.T) {
	newNode := func(ids ...string) *wire.Table {
		var series []labels.Labels
		for _, id := range ids {
			series = append(series, labels.FromStrings("__name__", "a", "id", id, "job", "j"))
		}
		return newTable(series)
	}

	report := measure(volume.Query{Selector: `a{id!="5"}`}, newNode("1", "2", "3"), newNode("3", "4", "5"))
	row := report.Tables[0].Rows[0]
	if top := row.TopLabel; top == nil || top.Name != "id" || top.Values != 4 {
		t.Errorf("the top label is %+v; want id with 4 values", top)
	}
	if want := int64(5 * len("__name__aid1jobj")); row.LabelBytes != want {
		t.Errorf("the labels have %d bytes; want %d", row.LabelBytes, want)
	}

	for _, l := range measure(volume.Query{}, newNode("1", "2")).Labels {
		if l.Rule != "" {
			t.Errorf("the rule for %s drops all series", l.Name)
		}
	}
}

func TestTopLabelCountsTheSingleValueOfANode(t *testing.T) {
	newNode := func(instances ...string) *wire.Table {
		var series []labels.Labels
		for _, instance := range instances {
			series = append(series, labels.FromStrings("__name__", "up", "env", "e", "instance", instance))
		}
		return newTable(series)
	}

	for want, first := range map[int64]*wire.Table{4: newNode("a", "b", "c"), 2: newNode("a")} {
		row := measure(volume.Query{}, first, newNode("d")).Tables[0].Rows[0]
		if top := row.TopLabel; top == nil || top.Name != "instance" || top.Values != want || row.OtherLabels != nil {
			t.Errorf("got %+v and %v; want only instance with %d values", top, row.OtherLabels, want)
		}
	}
}

func TestServiceHasTwoNames(t *testing.T) {
	var traffic volume.Traffic
	traffic.Add(labels.FromStrings(volume.ByService, "cart"), 2, 100)
	traffic.Add(labels.FromStrings(volume.ByService, "shop"), 3, 100)

	for _, name := range []string{"service", "service.name"} {
		b, _ := volume.NewBuilder(volume.Query{Selector: name + "=cart", By: name})
		b.AddTraffic("spans", &traffic)
		tables := b.Build().Tables
		if len(tables) != 1 || tables[0].Total.Count != 2 || tables[0].Rows[0].Name(tables[0].By) != "cart" {
			t.Errorf("%s: got %+v", name, tables)
		}
	}
}
