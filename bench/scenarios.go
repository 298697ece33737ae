package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/incident"
)

// A scenario defines the targets and the work, which is the same for all collectors.
type scenario struct {
	name        string
	description string

	targets      int
	series       int // of each target
	interval     time.Duration
	gzip         bool // scrape with compression
	https        bool // targets and receiver require TLS and a bearer token
	protobuf     bool // targets respond in protobuf, with native histograms
	v2           bool // remote write 2.0; skips collectors that lack it
	rules        bool // apply relabelRules between scrape and write
	reload       bool // a rule changes every three intervals while measured
	idle         bool // the quickstart's configuration instead of the fleet
	hasTenants   bool // rules divide each target among five tenants, which only divvy can do
	testbedFlags []string
	mode         string    // query for the testbed's /mode endpoint
	logs         *workload // if set, logs or OTLP replace the targets
	dir          string    // directory of the log files; set for each run
	credentials  string    // directory of the token and the certificate; set for each run

	aggregation *aggregation // if set, a rule removes the labels of pods

	incident  *incident.Config // if set, a real receiver rejects a part of the data
	bedAddr   string           // replaces testbedAddr; set for each run of an incident
	freeAddrs []string         // one for the collector and two for the receiver; set for each run of an incident

	warmup  time.Duration
	measure time.Duration // duration of the measurement
	peer    string        // the collector that divvy is compared with
	limits  limits

	latency    time.Duration // if set, the measurement is an outage, after which requests take this long
	secondPeer string        // also measured by default
}

// limits holds the maximum ratios of divvy's usage to the peer's; peak is relative to divvy's own
// median. Zero means no limit. See "Limits of the benchmark" in docs/dev/development.md.
type limits struct{ cpu, memory, wire, peak float64 }

// limitsAgainst returns divvy's limits relative to a collector: the scenario's limits for its peer,
// and a tenth of the memory for Alloy in scrapes, where series take most of it.
func (s scenario) limitsAgainst(collector string) limits {
	switch {
	case collector == s.peer:
		return s.limits
	case collector == "alloy" && !s.idle && s.logs == nil:
		return limits{memory: 0.1}
	default:
		return limits{}
	}
}

// metricScenarios returns the scenarios for metrics, in table order. The warm-up scrapes every
// target, twice if the interval is short. The measurement covers three intervals of 5 s, two of 15
// s or one of a minute.
func metricScenarios() []scenario {
	return []scenario{
		newScrapeScenario("rw1", "remote write 1.0, no compression of scrapes", func(s *scenario) {
			s.limits = limits{cpu: 0.26, memory: 1.12}
		}),
		newScrapeScenario("rw1-tenants", "rw1 for 1,000 tenants, five in each target", func(s *scenario) {
			s.hasTenants = true
			s.warmup += 2 * s.interval // the first samples wait for a full request
		}),
		newScrapeScenario("gzip", "the same, targets respond with gzip", func(s *scenario) {
			s.gzip, s.limits = true, limits{cpu: 0.3}
		}),
		newScrapeScenario("rw2", "the same by remote write 2.0, which vmagent does not support", func(s *scenario) {
			s.v2 = true
			s.peer = "prometheus"
			s.limits = limits{cpu: 0.1, wire: 1}
		}),
		newScrapeScenario("https", "HTTPS, a bearer token and gzip, to targets and receiver", func(s *scenario) {
			s.https = true
			s.gzip = true
			s.limits = limits{cpu: 0.34, memory: 1.05}
		}),
		newScrapeScenario("https-small", "the same with many small targets", func(s *scenario) {
			s.targets, s.series = 2000, 100
			s.https = true
			s.gzip = true
			s.limits = limits{cpu: 0.35, memory: 0.7}
		}),
		newScrapeScenario("protobuf", "protobuf pages; one series in nine is a native histogram", func(s *scenario) {
			s.protobuf = true
			s.peer = "prometheus"
			s.limits = limits{cpu: 0.5, memory: 0.25}
		}),
		newScrapeScenario("rules", "ten relabelling rules, which drop three series in ten", func(s *scenario) {
			s.rules, s.limits = true, limits{cpu: 0.15}
		}),
		newScrapeScenario("ksm", "like kube-state-metrics: few large targets, 2 % of the pods replaced each minute", func(s *scenario) {
			s.targets = 10
			s.series = 100_000
			s.interval = 15 * time.Second
			s.warmup, s.measure = 30*time.Second, 30*time.Second
			s.testbedFlags = []string{"-kube", "-renew=200"}
			s.limits = limits{cpu: 0.35, memory: 1}
		}),
		newScrapeScenario("tiny", "many small targets, each at an address of its own", func(s *scenario) {
			s.targets = 10_000
			s.series = 50
			s.interval = time.Minute
			s.warmup, s.measure = 62*time.Second, time.Minute
			s.limits = limits{memory: 0.4}
		}),
		newScrapeScenario("shuffled", "every scrape in another order, a tenth of the series new every three scrapes", func(s *scenario) {
			s.mode, s.limits = "kind=unsteady", limits{cpu: 0.4}
		}),
		newScrapeScenario("million", "a million series", func(s *scenario) {
			s.targets, s.interval = 1000, 15*time.Second
			s.warmup, s.measure = 30*time.Second, 30*time.Second
		}),
		newScrapeScenario("reload", "ten rules, of which one changes every three intervals", func(s *scenario) {
			s.rules = true
			s.reload = true
			s.limits = limits{peak: 2}
		}),
		newScrapeScenario("delay", "targets respond after 5 to 500 ms", func(s *scenario) {
			s.mode, s.limits = "kind=ok&delay=5ms&until=500ms", limits{cpu: 0.25, memory: 1}
		}),
		newScrapeScenario("idle", "the quickstart: the collector scrapes only itself", func(s *scenario) {
			s.targets = 1
			s.series = 1
			s.interval = 10 * time.Second
			s.idle = true
			s.warmup, s.measure = 70*time.Second, 10*time.Second
		}),
	}
}

// newScrapeScenario returns the targets of a typical application, after a change.
func newScrapeScenario(name, description string, change func(*scenario)) scenario {
	s := scenario{
		name: name, description: description,
		targets: 200, series: 1000, interval: 5 * time.Second, peer: "vmagent",
		warmup: 12 * time.Second, measure: 15 * time.Second,
	}
	change(&s)
	return s
}

// allScenarios returns the scenarios for metrics, aggregation, logs, OTLP, catching up and
// incidents, in that order.
func allScenarios() []scenario {
	return slices.Concat(metricScenarios(), aggregateScenarios(), logScenarios(), otlpScenarios(), catchUpScenarios(), incidentScenarios())
}

// selectScenarios returns the scenarios with the comma-separated names; "all" selects all of them.
// A name before a slash selects its variants.
func selectScenarios(names string) ([]scenario, error) {
	list := allScenarios()
	if names == "all" {
		return list, nil
	}
	var chosen []scenario
	for name := range strings.SplitSeq(names, ",") {
		before := len(chosen)
		for _, s := range list {
			if s.name == name || strings.HasPrefix(s.name, name+"/") {
				chosen = append(chosen, s)
			}
		}
		if len(chosen) == before {
			return nil, fmt.Errorf("find scenario %q: use -list to see them", name)
		}
	}
	return chosen, nil
}

// batchScenarios groups the scenarios that run at the same time.
func batchScenarios(list []scenario) (batches [][]scenario) {
	for len(list) > 0 {
		limit := list[0].concurrency()
		size := 1
		for size < min(len(list), limit) && list[size].concurrency() == limit {
			size++
		}

		batches = append(batches, list[:size])
		list = list[size:]
	}
	return batches
}

// testbedURL returns the URL of the targets and the receiver, without TLS.
func (s scenario) testbedURL() string { return "http://" + cmp.Or(s.bedAddr, testbedAddr) }

// listenAddr returns the address of the collector.
func (s scenario) listenAddr() string {
	if s.freeAddrs != nil {
		return s.freeAddrs[0]
	}
	return collectorAddr
}

// samplesPerScrape returns the number of samples in a scrape after relabelling.
func (s scenario) samplesPerScrape() int {
	if !s.rules {
		return s.series
	}
	return countKeptSamples(s.series)
}

// String describes s in a line.
func (s scenario) String() string {
	if s.logs != nil {
		return fmt.Sprintf("%-17s %s: %s", s.name, s.logs, s.description)
	}
	return fmt.Sprintf("%-17s %6d × %6d series, %3.0f s: %s", s.name, s.targets, s.series, s.interval.Seconds(), s.description)
}
