package coverage

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
)

// A fleetCollector exports the result of Run's latest check.
type fleetCollector struct {
	lastCheck *cell.Cell[checkResult]

	targets, unowned, multiple, disagreeing *prometheus.Desc // by component
	drifting, silent                        *prometheus.Desc
}

func newFleetCollector(lastCheck *cell.Cell[checkResult]) *fleetCollector {
	component := []string{"component_id"}
	return &fleetCollector{
		lastCheck: lastCheck,
		targets: prometheus.NewDesc("divvy_fleet_targets",
			"Targets of a component that any node of the fleet knows.", component, nil),
		unowned: prometheus.NewDesc("divvy_fleet_targets_unowned",
			"Targets of a component that no node scrapes, for longer than an interval.", component, nil),
		multiple: prometheus.NewDesc("divvy_fleet_targets_multiple",
			"Targets of a component that are scraped more than once, for longer than an interval.", component, nil),
		disagreeing: prometheus.NewDesc("divvy_fleet_nodes_disagreeing",
			"Nodes whose targets of a component differ from those of most, for longer than an interval.", component, nil),
		drifting: prometheus.NewDesc("divvy_fleet_config_drift_nodes",
			"Nodes whose configuration differs from that of most, for longer than a minute.", nil, nil),
		silent: prometheus.NewDesc("divvy_fleet_silent_nodes",
			"Nodes that did not respond to this node's last poll.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (f *fleetCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{f.targets, f.unowned, f.multiple, f.disagreeing, f.drifting, f.silent} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (f *fleetCollector) Collect(ch chan<- prometheus.Metric) {
	result := f.lastCheck.Load()
	gauge := func(d *prometheus.Desc, v int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}

	for i := range result.coverage {
		c := &result.coverage[i]
		gauge(f.targets, c.Targets, c.Component)
		gauge(f.unowned, c.Unowned, c.Component)
		gauge(f.multiple, c.Multiple, c.Component)
		gauge(f.disagreeing, len(c.Disagree), c.Component)
	}

	drift := 0
	for i := range result.drift {
		drift += len(result.drift[i].Nodes)
	}
	gauge(f.drifting, drift)
	gauge(f.silent, result.silent)
}
