package main

import (
	"context"
	"fmt"
	"math"
	"os/exec"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

const (
	withoutAggregation = "divvy-raw" // divvy without prometheus.aggregate
	streamRulesSuffix  = ".rules"    // of vmagent's file with the rule, after the path of its configuration
	replicas           = 20          // inputs for each output
	firstNodePort      = 12401
)

// An aggregation describes a scenario with a rule that removes the labels instance and pod.
type aggregation struct {
	nodes     int
	isMatched bool          // the rule takes all series except for the count of scrapes; otherwise none
	interval  time.Duration // between two writes; 0: the scrape interval
}

// aggregateScenarios returns the scenarios for aggregation. In all but one, outputs are written as
// often as targets are scraped, which saves the least.
func aggregateScenarios() []scenario {
	single := scenario{
		name:         "aggregate",
		description:  "a million counters, twenty for each output",
		targets:      1000,
		series:       1001,
		interval:     10 * time.Second,
		testbedFlags: []string{fmt.Sprint("-replicas=", replicas)},
		aggregation:  &aggregation{nodes: 1, isMatched: true},
		warmup:       65 * time.Second, // outputs that still catch up with a slow start fail checkOutputs
		measure:      30 * time.Second,
		peer:         "vmagent",
		limits:       limits{cpu: 0.2, memory: 1},
	}

	cluster := single
	cluster.name = "aggregate-cluster"
	cluster.description = "the same on three nodes, beside three that send the raw series"
	cluster.aggregation = &aggregation{nodes: 3, isMatched: true}
	cluster.peer = withoutAggregation
	cluster.limits = limits{}

	long := cluster
	long.name = "aggregate-cluster-30s"
	long.description = "the same with one write for three scrapes"
	long.aggregation = &aggregation{nodes: 3, isMatched: true, interval: 30 * time.Second}
	long.warmup = 80 * time.Second
	long.measure = time.Minute

	unmatched := single
	unmatched.name = "aggregate-unmatched"
	unmatched.description = "a rule that matches no series, beside no rule"
	unmatched.aggregation = &aggregation{nodes: 1}
	unmatched.warmup = 25 * time.Second
	unmatched.peer = withoutAggregation
	unmatched.limits = limits{cpu: 1.03}

	return []scenario{single, cluster, long, unmatched}
}

// writeInterval returns the time between two samples of a series at the receiver.
func (s scenario) writeInterval() time.Duration {
	if s.aggregation == nil {
		return s.interval
	}
	return max(s.interval, s.aggregation.interval)
}

func (a *aggregation) selector() string {
	if a.isMatched {
		return `{__name__=~"app_.*|node_.*"}`
	}
	return `{__name__=~"db_.*|rpc_.*"}`
}

func (a *aggregation) isSupportedBy(c collector) bool {
	return strings.HasPrefix(c.name, "divvy") || (strings.HasPrefix(c.name, "vmagent") && a.nodes == 1)
}

// streamAggregationArgs returns vmagent's flags for the rule of s. Like divvy, it drops the inputs
// and passes all other series.
func (s scenario) streamAggregationArgs(config string) []string {
	if s.aggregation == nil {
		return nil
	}
	return []string{"-streamAggr.config=" + config + streamRulesSuffix}
}

func (s scenario) renderStreamRules() []byte {
	const rules = `- match: '%s'
  interval: %s
  without: [instance, pod]
  outputs: [total]
  keep_metric_names: true
`
	return fmt.Appendf(nil, rules, s.aggregation.selector(), s.writeInterval())
}

// measureAggregation runs c in s and measures it. The samples of the result are the scraped ones.
func (p plan) measureAggregation(ctx context.Context, s scenario, c collector) (m measurement, err error) {
	hasOutputs := s.aggregation.isMatched && c.name != withoutAggregation
	if hasOutputs {
		s.testbedFlags = append([]string{"-verify"}, s.testbedFlags...)
	}
	generator, err := p.startTestbed(s)
	if err != nil {
		return m, err
	}
	defer stopProcess(generator)

	nodes, err := p.startNodes(s, c)
	defer killProcesses(nodes)
	if err != nil {
		return m, err
	}

	start := findMidInterval(time.Now().Add(p.warmupTime(s, c)), s.writeInterval())
	if !backoff.Sleep(ctx, time.Until(start)) {
		return m, ctx.Err()
	}
	before, err := p.takeSnapshot(generator, nodes...)
	if err != nil {
		return m, err
	}
	usage, err := p.sampleUsage(ctx, p.measuredSeconds(s), noEvent, nodes...)
	if err != nil {
		return m, err
	}
	after, err := p.takeSnapshot(generator, nodes...)
	if err != nil {
		return m, err
	}

	m = diffSnapshots(before, after, s.series)
	m.Lost = len(after.status.Verdict.Lost)
	m.MeanRSS = usage.mean("VmRSS")
	m.MaxRSS = usage.max("VmRSS")
	m.Anonymous = usage.mean("RssAnon")
	if m.Samples == 0 {
		return m, fmt.Errorf("no sample arrived: see the log in %s", p.runDir(c))
	}
	if !hasOutputs {
		return m, nil
	}

	m.relateToInputs(float64(after.status.Answered-before.status.Answered) * float64(s.series))
	return m, s.checkOutputs(before, after)
}

// findMidInterval returns the first time from t on that is halfway between two writes. Both
// collectors write at multiples of the interval, so no write is measured in part.
func findMidInterval(t time.Time, interval time.Duration) time.Time {
	sinceMiddle := (time.Duration(t.UnixNano()) + interval/2) % interval
	return t.Add((interval - sinceMiddle) % interval)
}

// relateToInputs converts the figures for each received sample into those for each scraped one.
func (m *measurement) relateToInputs(inputs float64) {
	m.CPU *= m.Samples / inputs
	m.Wire *= m.Samples / inputs
	m.Samples = inputs
	m.Share = 1 // checkOutputs fails otherwise
}

// checkOutputs returns an error unless each output has had one sample in each interval between two
// snapshots, and the outputs have grown like the inputs.
func (s scenario) checkOutputs(before, after snapshot) error {
	a, b := before.status.Receiver, after.status.Receiver
	elapsed := float64(after.at.Sub(before.at))
	writes := math.Round(elapsed / float64(s.writeInterval()))
	scrapes := math.Round(elapsed / float64(s.interval))

	services := (s.targets + replicas - 1) / replicas
	want := int64(writes) * int64(services*(s.series-1))
	got := (b.Samples - b.Scrapes - b.Duplicates) - (a.Samples - a.Scrapes - a.Duplicates)
	if got != want || b.Series != a.Series {
		return fmt.Errorf("%d samples of outputs arrived, and %d new series; want %d and none", got, b.Series-a.Series, want)
	}

	// A scrape at the end of an interval may count in the next one.
	const tolerance = 0.01
	share := (b.Increase - a.Increase) / (scrapes * after.status.Increase)
	if math.Abs(share-1) > tolerance {
		return fmt.Errorf("the outputs have grown by %.1f %% of the increase of the inputs", 100*share)
	}
	return nil
}

// startNodes runs c alone or as a cluster, on the first core. It returns the started processes also
// with an error.
func (p plan) startNodes(s scenario, c collector) (nodes []*exec.Cmd, err error) {
	list := []collector{c}
	if s.aggregation.nodes > 1 {
		list = listClusterNodes(c, s.aggregation.nodes)
	}

	for _, node := range list {
		cmd, err := p.startCollector(s, node)
		if err != nil {
			return nodes, err
		}
		nodes = append(nodes, cmd)
	}
	return nodes, nil
}

// listClusterNodes returns copies of a build of divvy that form a cluster.
func listClusterNodes(c collector, count int) (nodes []collector) {
	var addrs []string
	for n := range count {
		addrs = append(addrs, fmt.Sprint("127.0.0.1:", firstNodePort+n))
	}

	for n, addr := range addrs {
		name := fmt.Sprint("node-", n)
		c.node = name
		c.args = func(config, storage string, _ scenario) []string {
			return []string{
				"run", "--server.http.listen-addr=" + addr, "--storage.path=" + storage,
				"--cluster.enabled", "--cluster.node-name=" + name, "--cluster.advertise-address=" + addr,
				"--cluster.join-addresses=" + strings.Join(addrs, ","), config,
			}
		}
		nodes = append(nodes, c)
	}
	return nodes
}

// killProcesses ends programs without the handovers of a planned stop, and waits for them.
func killProcesses(cmds []*exec.Cmd) {
	for _, cmd := range cmds {
		cmd.Process.Kill()
		cmd.Wait()
	}
}
