package standaside

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

var errAdviseOnly = errors.New("--cluster.stand-aside is advise")

// A status is the latest result of a Monitor.
type status struct {
	Finding
	refusal  error        // the reason why a node with a fault keeps its work
	cause    roster.Fault // for which the node stands aside; it may be over
	asideAt  time.Time
	returnAt time.Time // the earliest return
}

// Describe returns a fault as a clause about its node.
func Describe(f roster.Fault) string {
	switch f {
	case roster.NoFault:
		return ""
	case roster.StaleDiscovery:
		return "its discovery is stale or incomplete"
	case roster.UnreachableTargets:
		return "it cannot connect to targets that its peers reach"
	case roster.UnreachableNode:
		return "no peer can connect to its advertised address"
	case roster.Flapping:
		return "it has repeatedly lost contact with its peers or been paused"
	}
	return "it has a fault that this version does not know"
}

// String returns the fault with its evidence.
func (f Finding) String() string {
	if f.Detail == "" {
		return Describe(f.Fault)
	}
	return Describe(f.Fault) + " (" + f.Detail + ")"
}

// DescribeFault returns the fault that the node has now, or "".
func (m *Monitor) DescribeFault() string { return Describe(m.status.Load().Fault) }

// Problem returns a sentence about the node's fault and its consequence, or "".
func (m *Monitor) Problem() string {
	switch s := m.status.Load(); {
	case s.cause == roster.NoFault && s.isRefused():
		return fmt.Sprintf("%s; it does not step aside because %s", s.Finding, s.refusal)
	case s.cause == roster.NoFault:
		return s.Finding.String()
	case s.Fault == roster.NoFault:
		return fmt.Sprintf("stands aside until %s after a fault that is over (%s)",
			humanize.TimeInUTC(s.returnAt), Describe(s.cause))
	case time.Now().Before(s.asideAt):
		return fmt.Sprintf("steps aside at %s because %s", humanize.TimeInUTC(s.asideAt), s.Finding)
	case time.Now().Before(s.returnAt):
		return fmt.Sprintf("stands aside because %s; it returns when that is over, at %s at the earliest",
			s.Finding, humanize.TimeInUTC(s.returnAt))
	default:
		return fmt.Sprintf("stands aside because %s; it returns when that is over", s.Finding)
	}
}

// isRefused reports whether the node keeps work that it cannot do.
func (s status) isRefused() bool {
	return s.refusal != nil && !errors.Is(s.refusal, roster.ErrNotServing)
}

func (s status) logChange(log *slog.Logger, before status) {
	wasAside := before.cause != roster.NoFault
	isAside := s.cause != roster.NoFault
	isNewRefusal := s.isRefused() && (!before.isRefused() || s.Fault != before.Fault)

	switch {
	case isAside && !wasAside:
		log.Warn("this node steps aside; its peers take over its targets", "at", s.asideAt, "reason", s.Finding.String())
	case wasAside && !isAside && s.Fault == roster.NoFault:
		log.Info("this node no longer stands aside")
	case wasAside && !isAside:
		log.Warn("this node returns despite its fault, because the cluster cannot spare it", "fault", s.Finding.String())
	case isNewRefusal:
		log.Warn("this node has a fault and does not step aside", "fault", s.Finding.String(), "reason", s.refusal)
	}
}

func (m *Monitor) registerMetrics() {
	addGauge := func(opts prometheus.GaugeOpts, isSet func(status) bool) {
		m.cfg.Registry.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 {
			if isSet(m.status.Load()) {
				return 1
			}
			return 0
		}))
	}

	for f := roster.StaleDiscovery; f <= roster.Flapping; f++ {
		addGauge(prometheus.GaugeOpts{
			Name:        "divvy_cluster_node_fault",
			ConstLabels: prometheus.Labels{"reason": f.String()},
			Help:        "1 while this node has a fault that most of its peers do not have.",
		}, func(s status) bool { return s.Fault == f })
	}
	addGauge(prometheus.GaugeOpts{
		Name: "divvy_cluster_standing_aside",
		Help: "1 while this node leaves its shared work to its peers.",
	}, func(s status) bool { return s.cause != roster.NoFault })

	m.steps = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "divvy_cluster_steps_aside_total",
		Help: "Times that this node has announced to stand aside.",
	})
	m.cfg.Registry.MustRegister(m.steps)
}
