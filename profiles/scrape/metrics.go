package scrape

import (
	"github.com/prometheus/client_golang/prometheus"
)

// poolMetrics holds the pool's own metrics. Slots are counted per profile, so a slot of a target
// with five types counts as five.
type poolMetrics struct {
	latency   prometheus.Histogram // of Sink.Append, seconds
	forwarded prometheus.Counter   // profiles that the sink accepted

	served    prometheus.Counter
	failed    prometheus.Counter
	late      prometheus.Counter
	missed    prometheus.Counter
	caughtUp  prometheus.Counter
	discarded prometheus.Counter // also counted in missed

	moved       prometheus.Counter // targets
	sent        prometheus.Counter // baselines
	received    prometheus.Counter
	deltasBegun prometheus.Counter
}

// newMetrics returns metrics that are registered with r, unless r is nil. owned is called at scrape
// time to count this node's targets.
func newMetrics(r prometheus.Registerer, owned func() float64) (*poolMetrics, error) {
	var err error
	add := func(c prometheus.Collector) {
		if r != nil && err == nil {
			err = r.Register(c)
		}
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		add(c)
		return c
	}

	add(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "divvy_profile_targets",
		Help: "Targets whose profiles this node scrapes.",
	}, owned))

	m := &poolMetrics{
		latency: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "pyroscope_fanout_latency",
			Help: "Write latency for sending to direct and indirect components.",
		}),
		forwarded: counter("pyroscope_forwarded_entries_total",
			"Profiles that were sent to downstream components."),
		served: counter("divvy_profile_slots_served_total",
			"Profile slots at which the target was scraped, successfully or not."),
		failed: counter("divvy_profiles_failed_total",
			"Profile requests that failed or returned an invalid profile."),
		late: counter("divvy_profile_slots_late_total",
			"Profile slots that were served more than a tick late."),
		missed: counter("divvy_profile_slots_missed_total",
			"Profile slots that this node owned but did not serve, "+
				"including slots at which the previous profile was still running."),
		caughtUp: counter("divvy_profile_slots_caught_up_total",
			"Profile slots that were served in place of a failed node."),
		discarded: counter("divvy_profile_slots_discarded_total",
			"Profiles that were discarded because this process was paused during the scrape."),
		moved: counter("divvy_profile_targets_moved_total",
			"Profile targets that have moved from this node to another one."),
		sent: counter("divvy_profile_baselines_sent_total",
			"Delta baselines sent to the new owner of their target."),
		received: counter("divvy_profile_baselines_received_total",
			"Delta baselines received from the previous owner of their target."),
		deltasBegun: counter("divvy_profile_deltas_begun_total",
			"Profiles that yielded no delta for lack of a baseline: "+
				"the first of a target, or the first after its node failed."),
	}
	add(m.latency)
	return m, err
}
