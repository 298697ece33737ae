package aggregate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
)

// noticeTime is how long a fault stays a problem. It is longer than any interval.
const noticeTime = 150 * time.Second

// A reporter keeps the item counts, the problems and the own metrics of an Aggregator.
type reporter struct {
	cfg *Config

	merged, written           prometheus.Counter
	sentBytes, failedRequests prometheus.Counter
	irregular                 *prometheus.CounterVec

	lacking []string // as last logged; only Run uses it
}

func newReporter(cfg *Config, status func() Status) *reporter {
	var all []prometheus.Collector
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "divvy_aggregate_" + name, Help: help})
		all = append(all, c)
		return c
	}
	gauge := func(name, help string, read func(Status) int) {
		opts := prometheus.GaugeOpts{Name: "divvy_aggregate_" + name, Help: help}
		all = append(all, prometheus.NewGaugeFunc(opts, func() float64 { return float64(read(status())) }))
	}

	r := &reporter{
		cfg:            cfg,
		merged:         counter("merged_samples_total", "Samples that rules have taken instead of passing them."),
		written:        counter("written_samples_total", "Samples of outputs."),
		sentBytes:      counter("sent_bytes_total", "Bytes of the requests to other nodes."),
		failedRequests: counter("failed_requests_total", "Requests to other nodes that have failed."),
		irregular: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "divvy_aggregate_irregular_samples_total",
			Help: "Samples that were counted late, or not at all.",
		}, []string{"reason"}),
	}
	gauge("inputs", "Input series of the shards that this node writes.", func(s Status) int { return s.Inputs })
	gauge("outputs", "Output series of the shards that this node writes.", func(s Status) int { return s.Groups })
	gauge("shards", "Shards that this node owns.", func(s Status) int { return s.Running + s.Waiting })
	gauge("lacking_nodes", "Nodes without the component; raw series pass unless it is 0.",
		func(s Status) int { return len(s.Lacking) })

	r.irregular.WithLabelValues(divertedReason)
	for _, reason := range listReasons(shard.Counts{}) {
		r.irregular.WithLabelValues(reason.label)
	}
	if cfg.Registry != nil {
		cfg.Registry.MustRegister(append(all, r.irregular)...)
	}
	return r
}

// countBatch counts a batch with inputs, of whose split the next sink has accepted passing samples.
func (r *reporter) countBatch(samples, passing int, s *split) {
	merged := samples - (passing - s.markers) - s.dropped
	r.merged.Add(float64(merged))
	r.cfg.Flow.Add(passing)
	if s.diverted > 0 {
		r.reportDiverted(s.diverted)
	}

	r.addCounts(accounting.Counts{
		Out:     int64(passing + merged),
		Dropped: int64(s.dropped),
		Merged:  int64(merged),
		Created: int64(s.markers),
	}, "")
}

// divertedReason is the label of the samples that pass although a rule takes their series.
const divertedReason = "passed_raw"

func (r *reporter) reportDiverted(samples int) {
	const text = "samples pass as raw series, because they are too old, too far ahead or too large for an aggregate; " +
		"check the backlog and the clock of their source"

	r.irregular.WithLabelValues(divertedReason).Add(float64(samples))
	r.cfg.Flow.Ledger().SetNotice(accounting.Finding{Kind: accounting.IsLate, Reason: text}, noticeTime)
}

// countOutput counts the points of a shard, of which appended went to the next sink.
func (r *reporter) countOutput(points []shard.Point, appended int, err error) {
	counts := accounting.Counts{Created: int64(len(points)), Dropped: int64(len(points) - appended)}
	if err != nil {
		counts.Failed = int64(appended)
		r.addCounts(counts, "cannot forward the outputs: "+err.Error())
		return
	}

	counts.Out = int64(appended)
	r.addCounts(counts, "")
	r.written.Add(float64(appended))
	r.cfg.Flow.Add(appended)

	if r.cfg.Live.Watched() {
		for _, p := range points {
			r.cfg.Live.Publish(func() string { return formatPoint(p) })
		}
	}
}

func formatPoint(p shard.Point) string {
	lset := mustDecodeDescriptor(p.Descriptor).OutputLabels(p.Group, p.Run)
	if p.H != nil {
		return fmt.Sprintf("output %s %s", lset, p.H)
	}
	return fmt.Sprintf("output %s %g", lset, p.V)
}

func (r *reporter) addCounts(c accounting.Counts, failure string) {
	r.cfg.Flow.Ledger().Add(accounting.Entry{
		Unit:    accounting.Samples,
		Counts:  c,
		Failure: accounting.Failure{Error: failure},
	})
}

// A reason is a number of samples that did not count as usual, with the cause.
type reason struct {
	label   string
	samples int
	failure string // empty if the samples have not failed
}

func listReasons(c shard.Counts) []reason {
	return []reason{
		{"late", c.Late, ""},
		{"not_finite", c.NotFinite, ""},
		{"invalid", c.Invalid, "a native histogram is invalid, or larger than 256 KiB"},
		{"too_new", c.TooNew, "the timestamps are more than five minutes ahead; check the clock of their source"},
		{"too_old", c.TooOld, "the samples reached their owner too late; check the clocks of the nodes, and their connections"},
		{"no_memory", c.NoMemory, "there is no memory for new inputs; add nodes, or raise their memory limit"},
		{"undeliverable", c.Undeliverable, "no node accepted the samples before their queue was full; check the connections between nodes"},
	}
}

// reportCounts reports the irregular samples of a plan. They were counted as merged when they
// arrived, possibly on another node.
func (r *reporter) reportCounts(c shard.Counts) {
	if c == (shard.Counts{}) {
		return
	}

	for _, reason := range listReasons(c) {
		r.irregular.WithLabelValues(reason.label).Add(float64(reason.samples))
		if n := int64(reason.samples); n > 0 && reason.failure != "" {
			r.addCounts(accounting.Counts{Failed: n, Out: -n, Merged: -n}, reason.failure)
		}
	}
	skipped := int64(c.NotFinite)
	r.addCounts(accounting.Counts{Dropped: skipped, Out: -skipped, Merged: -skipped, Errors: int64(c.Late)}, "")

	ledger := r.cfg.Flow.Ledger()
	switch {
	case c.Unstable != "":
		text := fmt.Sprintf("the inputs of %s keep falling, and each fall counts as a reset; "+
			"give the rule of a gauge a function, and give different series different labels",
			mustDecodeDescriptor(c.Unstable).Labels)
		ledger.SetNotice(accounting.Finding{Kind: accounting.Resets, Count: 1, Reason: text}, noticeTime)
	case c.Late > 0:
		const text = "samples arrive later than delay allows, and count late; raise delay if this persists"
		ledger.SetNotice(accounting.Finding{Kind: accounting.IsLate, Reason: text}, noticeTime)
	}
}

func (r *reporter) countRequest(node string, bytes int, err error) {
	r.sentBytes.Add(float64(bytes))
	if err != nil && !errors.Is(err, sharding.ErrNoComponent) {
		r.failedRequests.Inc()
		r.cfg.Log.Debug("request to a peer failed", "peer", node, "err", err)
	}
}

// logLacking logs when raw series begin or cease to pass.
func (r *reporter) logLacking(nodes []string) {
	switch {
	case slices.Equal(nodes, r.lacking):
	case len(nodes) > 0:
		r.cfg.Log.Info("raw series pass until all nodes have this component", "lacking", strings.Join(nodes, ", "))
	default:
		r.cfg.Log.Info("all nodes have this component; series are aggregated")
	}
	r.lacking = nodes
}
