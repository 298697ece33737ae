package main

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/config"
	_ "github.com/prometheus/prometheus/discovery/http" // so that its configuration is known

	"github.com/divvy-collector/divvy/testkit/testbed"
)

func TestMedianOfRounds(t *testing.T) {
	f := func(want float64, values ...float64) {
		t.Helper()
		if got := median(values); got != want {
			t.Errorf("%v: %g; want %g", values, got, want)
		}
	}
	f(0)
	f(1, 1)
	f(2, 3, 1)
	f(2, 9, 2, 1)
}

// Usage before the first snapshot is excluded.
func TestMeasurementIsADifference(t *testing.T) {
	at := time.Unix(1000, 0)
	a := snapshot{at: at, agentCPU: 5, testbedCPU: 1}
	a.status = testbed.Status{Answered: 1000, Receiver: testbed.Report{Samples: 1e6, WireBytes: 9e9}}
	b := snapshot{at: at.Add(10 * time.Second), agentCPU: 8, testbedCPU: 3}
	b.status = testbed.Status{Answered: 3000, Receiver: testbed.Report{Samples: 3e6, WireBytes: 9e9 + 40e6, Duplicates: 1}}
	a.machine, b.machine = machineCPU{busy: 100, stolen: 7}, machineCPU{busy: 109, stolen: 7.5}
	a.ownCPU, b.ownCPU = 1, 2
	m := diffSnapshots(a, b, 1000)
	want := measurement{Samples: 2e6, Share: 1, CPU: 1.5, Core: 0.3, Wire: 20, Again: 1, Bed: 0.2, Others: 0.3, Stolen: 0.05}
	if m != want {
		t.Errorf("%+v\nwant %+v", m, want)
	}
}

// Rounding can make the computed CPU time of other processes negative.
func TestOtherCPUIsNeverNegative(t *testing.T) {
	a := snapshot{at: time.Unix(1000, 0)}
	b := snapshot{at: time.Unix(1010, 0), agentCPU: 3, testbedCPU: 1, machine: machineCPU{busy: 3.99}}
	if m := diffSnapshots(a, b, 1); m.Others != 0 {
		t.Errorf("%g; want 0", m.Others)
	}
}

func TestMachineCPUIsParsedFromFirstLine(t *testing.T) {
	f := func(text string, want machineCPU, fails bool) {
		t.Helper()
		got, err := parseMachineCPU(text)
		if got != want || (err != nil) != fails {
			t.Errorf("%q: %+v, %v; want %+v", text, got, err, want)
		}
	}
	f("cpu  200 100 300 9999 500 10 40 70 0 0\ncpu0 1 2 3 4 5 6 7 8 0 0\n", machineCPU{busy: 6.5, stolen: 0.7}, false)
	f("cpu0 1 2 3 4 5 6 7 8 0 0\n", machineCPU{}, true)
	f("cpu 1 2 3\n", machineCPU{}, true)
	f("cpu 1 2 x 4 5 6 7 8 0 0\n", machineCPU{}, true)
	f("", machineCPU{}, true)
}

func TestRecentScrapesDoNotCountAsLost(t *testing.T) {
	at := time.Unix(1000, 0)
	lost := []testbed.Scrape{{Time: at.Add(-2 * time.Second)}, {Time: at.Add(-time.Second)}, {Time: at}, {Time: at.Add(time.Second)}}
	if n := countLostBefore(lost, at); n != 2 {
		t.Errorf("%d are lost; want 2", n)
	}
}

func TestSamplesAreCountedAgainstScrapes(t *testing.T) {
	f := func(r testbed.Report, want int64) {
		t.Helper()
		if got := missingSamples(r, 100); got != want {
			t.Errorf("%+v: %d; want %d", r, got, want)
		}
	}
	f(testbed.Report{Scrapes: 3, Samples: 300}, 0)
	f(testbed.Report{Scrapes: 3, Samples: 299}, 1)
	f(testbed.Report{Scrapes: 3, Duplicates: 1, Samples: 400}, 0)
	f(testbed.Report{Scrapes: 3, Samples: 400}, -100)
}

func TestPeakUsesWholeIntervals(t *testing.T) {
	f := func(before int, want float64, cpu ...float64) {
		t.Helper()
		u := usageSamples{}
		for _, c := range cpu {
			u = append(u, map[string]float64{"CPU": c})
		}
		if got := u.peakCPURatio(2, before); got != want {
			t.Errorf("%v: %g; want %g", cpu, got, want)
		}
	}
	f(9, 0)
	f(9, 0, 1, 2)
	f(9, 1, 1, 2, 3, 4)
	f(9, 1, 0, 2, 2, 4, 4) // busy every other second: steady
	f(9, 3, 0, 1, 2, 3, 8, 9, 10, 11, 12)
	f(4, 3, 0, 1, 2, 3, 6, 9, 12, 15) // the baseline ends before second 4
	f(2, 0, 0, 1, 2, 3, 6, 9)
}

func TestMeasuredTimeIsWholeIntervals(t *testing.T) {
	f := func(measure, interval time.Duration, want int) {
		t.Helper()
		s := scenario{interval: interval, measure: 40 * time.Second}
		if got := (plan{measure: measure}).measuredSeconds(s); got != want {
			t.Errorf("%s in intervals of %s: %d s; want %d", measure, interval, got, want)
		}
	}
	f(30*time.Second, 5*time.Second, 30)
	f(32*time.Second, 5*time.Second, 35)
	f(30*time.Second, time.Minute, 60)
	f(0, 15*time.Second, 45)
}

// Every target must be scraped before the measurement starts.
func TestWarmUpCoversAnInterval(t *testing.T) {
	for _, s := range metricScenarios() {
		if p := (plan{}); p.warmupTime(s, collector{}) < s.interval || p.measuredSeconds(s) < int(s.interval.Seconds()) {
			t.Errorf("%s: %s of warm-up and %d s for intervals of %s", s.name, p.warmupTime(s, collector{}), p.measuredSeconds(s), s.interval)
		}
	}
	if warm := (plan{warmup: time.Second}).warmupTime(metricScenarios()[0], collector{startDelay: time.Minute}); warm != time.Second+time.Minute {
		t.Errorf("warm-up of %s; want the configured time plus the start delay", warm)
	}
}

func TestFiveRoundsFitTheTimeBudget(t *testing.T) {
	f := func(names string, limit time.Duration) {
		t.Helper()
		list, err := selectScenarios(names)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range list {
			var duration time.Duration
			for _, c := range listCollectors(plan{}) {
				if (plan{}).shouldMeasure(s, c) {
					duration += 5 * (plan{}).estimateDuration(s, c)
				}
			}
			if duration > limit {
				t.Errorf("%s takes %s; want at most %s", s.name, duration, limit)
			}
		}
	}
	f("rw2", 6*time.Minute)
	f("rw1,gzip,rules,shuffled,reload,delay", 5*time.Minute)
	f("ksm,million", 12*time.Minute)
	f("tiny,idle", 22*time.Minute)
}

func TestDivvyAndPeerAreMeasuredByDefault(t *testing.T) {
	var alloy string
	f := func(only, name, want string) {
		t.Helper()
		list, err := selectScenarios(name)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, c := range listCollectors(plan{}) {
			if (plan{only: only, alloy: alloy}).shouldMeasure(list[0], c) {
				got = append(got, c.name)
			}
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%q in %s: %s; want %s", only, name, text, want)
		}
	}
	f("", "rw1", "divvy vmagent")
	f("", "rw2", "divvy prometheus")
	f("", "logs", "divvy vlagent")
	f("all", "rw1", "divvy vmagent vmagent-tuned prometheus alloy divvy-slim")
	f("all", "rw1-tenants", "divvy")
	f("all", "rw2", "divvy prometheus alloy divvy-slim")
	f("all", "logs", "divvy alloy vlagent divvy-slim")
	f("", "aggregate", "divvy vmagent")
	f("all", "aggregate-cluster", "divvy divvy-raw divvy-slim")
	f("", "otlp-spans", "divvy otelcol")
	f("alloy,divvy", "rules", "divvy alloy")

	alloy = "/usr/bin/alloy"
	f("", "rw1", "divvy vmagent alloy")
}

func TestRulesDropThreeInTen(t *testing.T) {
	share := float64(countKeptSamples(1000)) / 1000
	if share < 0.68 || share > 0.72 {
		t.Errorf("%g are kept", share)
	}
	if n := len(relabelRules(0)); n != 10 {
		t.Errorf("%d rules", n)
	}
}

// countKeptSamples relies on this, because it checks only one target.
func TestRulesTreatAllTargetsEqually(t *testing.T) {
	fleet := testbed.NewFleet(testbed.FleetConfig{Targets: 20, Series: 999})
	shape := func(n int) string {
		var b strings.Builder
		for line := range strings.Lines(string(fleet.Exposition(n, 1))) {
			name, _, _ := strings.Cut(line, "} ")
			name, _, _ = strings.Cut(name, `pod="`)
			b.WriteString(strings.ReplaceAll(name, "t000", "t00") + "\n")
		}
		return b.String()[:5000]
	}
	for n := range 20 {
		if diff := cmp.Diff(shape(0), shape(n)); diff != "" {
			t.Fatal(diff)
		}
	}
}

func TestAlloyAndDivvyConfigsAreIdentical(t *testing.T) {
	texts := map[string]string{}
	for _, c := range listCollectors(plan{}) {
		for _, s := range metricScenarios() {
			text, err := c.renderConfig(s, 1)
			if err != nil {
				t.Fatal(err)
			}
			texts[c.name+" "+s.name] = text
		}
	}
	for _, s := range metricScenarios() {
		if diff := cmp.Diff(texts["divvy "+s.name], texts["alloy "+s.name]); diff != "" {
			t.Errorf("%s: %s", s.name, diff)
		}
	}
}

// Prometheus loads the template that it shares with vmagent, including the rules.
func TestPrometheusReadsItsConfiguration(t *testing.T) {
	for _, c := range listCollectors(plan{}) {
		if c.name != "prometheus" {
			continue
		}
		for _, s := range metricScenarios() {
			text, err := c.renderConfig(s, 7)
			if err != nil {
				t.Fatal(err)
			}
			read, err := config.Load(text, nil)
			if err != nil {
				t.Fatalf("%s: %v\n%s", s.name, err, text)
			}
			if rules := len(read.ScrapeConfigs[0].MetricRelabelConfigs); (rules == 10) != s.rules {
				t.Errorf("%s: %d rules", s.name, rules)
			}
			if v2 := strings.Contains(string(read.RemoteWriteConfigs[0].ProtobufMessage), "v2"); v2 != s.v2 {
				t.Errorf("%s: by remote write 2.0: %t", s.name, v2)
			}
		}
	}
}

func TestScenariosAreChosenByName(t *testing.T) {
	f := func(names, want string) {
		t.Helper()
		list, err := selectScenarios(names)
		var got []string
		for _, s := range list {
			got = append(got, s.name)
		}
		if err != nil {
			got = []string{err.Error()}
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%s: %s; want %s", names, text, want)
		}
	}
	f("rw1", "rw1")
	f("tiny,gzip", "tiny gzip")
	f("all", "rw1 rw1-tenants gzip rw2 https https-small protobuf rules ksm tiny shuffled million reload delay idle aggregate aggregate-cluster aggregate-cluster-30s aggregate-unmatched "+
		"logs logs-https logs-json logs-stages logs-drop logs-burst logs-idle otlp-spans otlp-points otlp-batch otlp-batch-points otlp-write "+
		"catch-up/20ms catch-up/500ms catch-up/2s catch-up-logs/20ms catch-up-logs/500ms catch-up-logs/2s "+
		"incidents/series-limit/cortex/50ms incidents/series-limit/cortex/500ms "+
		"incidents/invalid-labels/cortex/50ms incidents/invalid-labels/cortex/500ms "+
		"incidents/second-writer/cortex/50ms incidents/second-writer/cortex/500ms "+
		"incidents/second-writer/prometheus/50ms incidents/second-writer/prometheus/500ms "+
		"incidents/outage/cortex/50ms incidents/outage/cortex/500ms "+
		"incidents/outage/prometheus/50ms incidents/outage/prometheus/500ms")
	f("rw3", `find scenario "rw3": use -list to see them`)
}

func TestRatioIsFormattedWithItsLimit(t *testing.T) {
	f := func(ratio, limit float64, want string) {
		t.Helper()
		if got := formatWithLimit(ratio, limit); got != want {
			t.Errorf("%g, %g: %s; want %s", ratio, limit, got, want)
		}
	}
	f(0, 1, "")
	f(0.5, 0, "0.50")
	f(0.24, 0.25, "0.24 (≤ 0.25)")
	f(0.26, 0.25, "**0.26** (≤ 0.25)")
}

// makeSampleRuns returns two rounds of every collector in every scenario that it supports. All
// collectors have the same usage.
func makeSampleRuns() (runs []run) {
	at := time.Date(2026, 11, 22, 23, 5, 0, 0, time.UTC)
	for _, s := range allScenarios() {
		for _, c := range listCollectors(plan{}) {
			if !c.supportsScenario(s) {
				continue
			}
			r := run{
				Scenario:    s.name,
				Collector:   c.name,
				Build:       "3f2a",
				Size:        75e6,
				At:          at,
				Seconds:     15,
				Series:      200_000,
				measurement: measurement{CPU: 2, Anonymous: 10, Wire: 15, Others: 0.02, Lost: 1},
			}
			runs = append(runs, r)
			r.CPU = 1
			r.Anonymous = 20
			r.Stolen = 0.02
			runs = append(runs, r)
		}
	}
	return runs
}

func isInOtherTable(r run) bool {
	return !slices.ContainsFunc(metricScenarios(), func(s scenario) bool { return s.name == r.Scenario })
}

func TestCatchUpComparesTimeAndMemoryWithEachPeer(t *testing.T) {
	list, err := selectScenarios("catch-up")
	if err != nil || len(list) != 3 {
		t.Fatalf("catch-up selects %v, %v; want three latencies", list, err)
	}

	table := formatTables([]run{
		{Scenario: "catch-up/2s", Collector: "divvy", CatchUp: time.Minute, PeakAnonymous: 60},
		{Scenario: "catch-up/2s", Collector: "prometheus", CatchUp: 2 * time.Minute, PeakAnonymous: 30},
	})
	if want := "| catch-up/2s | prometheus | 120 | 0.50 (≤ 1) | 30 | **2.00** (≤ 1) |"; !strings.Contains(table, want) {
		t.Errorf("%s\nlacks %s", table, want)
	}
}

func TestCatchUpHasNoMemoryLimitBesideVmagent(t *testing.T) {
	table := formatTables([]run{
		{Scenario: "catch-up/2s", Collector: "divvy", CatchUp: time.Minute, PeakAnonymous: 60},
		{Scenario: "catch-up/2s", Collector: "vmagent", CatchUp: 2 * time.Minute, PeakAnonymous: 30},
	})

	if want := "| 0.50 (≤ 1) | 30 | 2.00 |"; !strings.Contains(table, want) {
		t.Errorf("%s\nlacks %s", table, want)
	}
}

func TestTableRowsMatchHeadings(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(formatTables(slices.DeleteFunc(makeSampleRuns(), isInOtherTable))), "\n")[2:]
	for _, line := range lines {
		if n := strings.Count(line, "|"); n != len(metricColumns())+1 {
			t.Errorf("%d cells in %s", n-1, line)
		}
	}
	if want := 2 + 14*6 - 4 + 1; len(lines) != want { // vmagent cannot do rw2 and protobuf; only divvy has tenants
		t.Errorf("%d lines; want %d", len(lines), want)
	}
	f := func(line int, want string) {
		t.Helper()
		if !strings.Contains(lines[line], want) {
			t.Errorf("%s\nwant %s", lines[line], want)
		}
	}
	f(2, "| rw1 | divvy | 1.50 (1.00 to 2.00) |  |")
	f(2, "| 2 / 0 | 0 % | 3 % (2 % to 4 %) | 2 × 15 s | 11-22 23:05 |")
	f(3, "| rw1 | vmagent | 1.50 (1.00 to 2.00) | **1.00** (≤ 0.26) |")
	f(4, "| rw1 | vmagent-tuned | 1.50 (1.00 to 2.00) | 1.00 |")
	f(6, "| rw1 | alloy | 1.50 (1.00 to 2.00) | 1.00 |")
	f(6, "15 (10 to 20) | **1.00** (≤ 0.1) |")
}

func TestRunsRoundTrip(t *testing.T) {
	want := makeSampleRuns()
	got, err := decodeRuns(bytes.NewReader(encodeRuns(want)))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(run{})); diff != "" {
		t.Error(diff)
	}
	if _, err := decodeRuns(strings.NewReader("{\"Scenario\":\"rw1\"}\n{\"Scen")); err == nil {
		t.Error("got no error for a truncated line")
	}
}

// Runs of different builds are not mixed in one row.
func TestEarlierRunsStayUnlessTheyAreReplaced(t *testing.T) {
	p := plan{out: filepath.Join(t.TempDir(), "table.md"), keepRuns: true}
	runs := []run{
		{Scenario: "rw1", Collector: "divvy", Build: "old"},
		{Scenario: "rw1", Collector: "divvy", Build: "new"},
		{Scenario: "rw1", Collector: "vmagent", Build: "old"},
		{Scenario: "gzip", Collector: "divvy", Build: "old"},
	}
	f := func(names string, want ...run) {
		t.Helper()
		p.scenarios, _ = selectScenarios(names)
		got, err := p.loadEarlierRuns([]collector{{name: "divvy", buildID: "new"}})
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(run{})); diff != "" || err != nil {
			t.Errorf("%s: %v\n%s", names, err, diff)
		}
	}
	f("rw1") // no runs are stored yet
	if err := p.saveResults(runs); err != nil {
		t.Fatal(err)
	}
	f("rw1", runs[1:]...)
	f("gzip", runs[:3]...)
	f("tiny", runs...)
	p.keepRuns = false
	f("tiny")
}

func TestStatusIsRead(t *testing.T) {
	got := parseStatus("Name:\tdivvy\nVmRSS:\t    2048 kB\nThreads:\t9\nRssAnon:\t     512 kB\n")
	if diff := cmp.Diff(map[string]float64{"VmRSS": 2, "RssAnon": 0.5}, got); diff != "" {
		t.Error(diff)
	}
}

func TestOwnProcessIsRead(t *testing.T) {
	seconds, err := readCPUSeconds(os.Getpid())
	if err != nil {
		t.Skip(err)
	}
	if math.IsNaN(seconds) || seconds < 0 || seconds > 1000 {
		t.Errorf("CPU time %g s", seconds)
	}
}
