package balancer

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// metrics holds the metrics of an Adviser. Only the adviser exports the cluster-wide ones.
type metrics struct {
	a            *Adviser
	parts, plans *prometheus.CounterVec
	moved        prometheus.Counter

	load, paused, oversizedTargets, loans, full *prometheus.Desc
}

func newMetrics(a *Adviser) *metrics {
	return &metrics{
		a: a,
		parts: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "divvy_balance_parts_total",
			Help: "Requests that this node sent to apply load balancing plans, by reply.",
		}, []string{"reply"}),
		plans: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "divvy_balance_plans_total",
			Help: "Plans that this node made for the cluster, by result: even, moved, advised, paused or stuck.",
		}, []string{"result"}),
		moved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "divvy_balance_moved_targets_total",
			Help: "Targets and logs that the plans of this node moved.",
		}),
		load: prometheus.NewDesc("divvy_balance_load_ratio",
			"Load of a node; 1 is its fair share. One node exports it for the cluster.", []string{"node"}, nil),
		paused: prometheus.NewDesc("divvy_balance_paused",
			"1 while load balancing is paused. One node exports it for the cluster.", nil, nil),
		oversizedTargets: prometheus.NewDesc("divvy_balance_giant_targets",
			"Targets that are more than any node's fair share. One node exports it for the cluster.", nil, nil),
		full: prometheus.NewDesc("divvy_balance_full_nodes",
			"Nodes that are short of memory, and give targets away. One node exports it for the cluster.", nil, nil),
		loans: prometheus.NewDesc("divvy_balance_loans",
			"Tokens that were lent to this node.", nil, nil),
	}
}

// countReply counts a node's reply to its part of a plan.
func (m *metrics) countReply(reply string, err error) {
	if err != nil {
		reply = roster.Refused.String()
	}
	m.parts.WithLabelValues(reply).Inc()
}

// countPlan counts a plan by its result.
func (m *metrics) countPlan(s *balance.State) {
	result := "even"
	switch {
	case s.Acts:
		result = "moved"
		m.moved.Add(float64(max(s.Targets, 0)))
	case s.Paused != "":
		result = "paused"
	case s.Targets > 0:
		result = "advised"
	case s.Worst > balance.Trigger:
		result = "stuck"
	}
	m.plans.WithLabelValues(result).Inc()
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	m.parts.Describe(ch)
	m.plans.Describe(ch)
	m.moved.Describe(ch)
	for _, d := range []*prometheus.Desc{m.load, m.paused, m.oversizedTargets, m.loans, m.full} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	m.parts.Collect(ch)
	m.plans.Collect(ch)
	m.moved.Collect(ch)

	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(m.loans, float64(len(m.a.listHeldTokens(m.a.cfg.View.Load()))))

	s := m.a.State()
	if s == nil {
		return
	}

	for _, l := range s.Loads {
		gauge(m.load, l.Load, l.Node)
	}

	paused := 0.0
	if s.Paused != "" {
		paused = 1
	}
	gauge(m.paused, paused)

	gauge(m.oversizedTargets, float64(len(s.OversizedTargets)))
	gauge(m.full, float64(len(s.Full)))
}
