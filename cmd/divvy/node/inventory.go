package node

import (
	"iter"
	"slices"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// An inventory answers queries about all running components of a type, such as their targets or
// endpoints. It caches nothing, and is safe for concurrent use.
type inventory struct {
	pipeline *pipeline.Pipeline // set once, before Open returns
}

// listTargets returns the targets of all components.
func (inv *inventory) listTargets() []status.Target {
	var list []status.Target
	for id, s := range inv.pipeline.ComponentsAs[component.Scraper]() {
		from := len(list)
		list = append(list, s.Targets()...)
		for i := range list[from:] {
			list[from+i].Component = id
		}
	}
	return list
}

// yieldSummaries yields the targets of all components, in short where a component offers that.
func (inv *inventory) yieldSummaries(yield func(status.Target) bool) {
	for id, s := range inv.pipeline.ComponentsAs[component.Scraper]() {
		var targets iter.Seq[status.Target]
		if summarizer, ok := s.(component.Summarizer); ok {
			targets = summarizer.Summaries
		} else {
			targets = slices.Values(s.Targets())
		}

		for t := range targets {
			t.Component = id
			if !yield(t) {
				return
			}
		}
	}
}

// listTargetSummaries returns a summary of the targets of each component.
func (inv *inventory) listTargetSummaries() []status.TargetSummary {
	var list []status.TargetSummary
	for id, s := range inv.pipeline.ComponentsAs[component.Scraper]() {
		targetSummary := s.TargetSummary()
		targetSummary.Component = id
		list = append(list, targetSummary)
	}
	return list
}

// listSharedTargetSummaries returns the summaries of the components that share targets or logs,
// except where the lists differ by design.
func (inv *inventory) listSharedTargetSummaries() (list []status.TargetSummary) {
	for id, l := range inv.pipeline.ComponentsAs[component.Lister]() {
		if targetSummary := l.TargetSummary(); targetSummary.Clustered && !inv.hasPartialTargets(id) {
			targetSummary.Component = id
			list = append(list, targetSummary)
		}
	}
	return list
}

// listFingerprints returns the fingerprints of the unshared targets of all components.
func (inv *inventory) listFingerprints() (sets []duplicates.Set) {
	for id, s := range inv.pipeline.ComponentsAs[duplicates.Source]() {
		sets = append(sets, duplicates.Collect(id, s.ListUnshared())...)
	}
	return sets
}

// countSlots sums the slots of all components. Their metrics have the same counts, but gathering
// all metrics is slow with thousands of files.
func (inv *inventory) countSlots(l *fleet.Load) {
	for _, targetSummary := range inv.listTargetSummaries() {
		l.SlotsServed += targetSummary.SlotsServed
		l.SlotsMissed += targetSummary.SlotsMissed
	}
}

// listCosts returns the costs of the targets of all components.
func (inv *inventory) listCosts() []status.Cost {
	var list []status.Cost
	for _, w := range inv.pipeline.ComponentsAs[component.Weigher]() {
		list = append(list, w.Costs()...)
	}
	return list
}

// listScrapes returns the recent scrapes of a target by this node.
func (inv *inventory) listScrapes(id string, key owner.Key) []status.Scrape {
	s, ok := inv.pipeline.ComponentAs[component.Scraper](id)
	if !ok {
		return nil
	}
	return s.Scrapes(key)
}

// findDiscoveredLabels returns the labels with which a target was discovered.
func (inv *inventory) findDiscoveredLabels(id string, key owner.Key) (telemetry.Labels, bool) {
	s, ok := inv.pipeline.ComponentAs[component.Scraper](id)
	if !ok {
		return telemetry.Labels{}, false
	}
	return s.Discovered(key)
}

// listOrigins returns the discovered labels of the targets that wanted selects.
func (inv *inventory) listOrigins(id string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	s, ok := inv.pipeline.ComponentAs[component.Scraper](id)
	if !ok {
		return nil
	}
	return s.Origins(wanted)
}

// explainRelabelling traces the selected targets through the relabelling rules of all components.
func (inv *inventory) explainRelabelling(wanted func(before, after telemetry.Labels) bool) []status.Relabelling {
	var list []status.Relabelling
	for _, r := range inv.pipeline.ComponentsAs[component.Relabeller]() {
		list = append(list, r.Explain(wanted)...)
	}
	return list
}

// hasPartialTargets reports whether a component is configured to list only a part of the targets.
func (inv *inventory) hasPartialTargets(id string) bool {
	sharer, ok := inv.pipeline.ComponentAs[component.DiscoverySharer](id)
	if ok && sharer.SharesDiscovery() {
		return true
	}
	return inv.pipeline.HasPartialTargets(id)
}

// listLogSources returns the log sources of all components.
func (inv *inventory) listLogSources() []status.Source {
	var list []status.Source
	for id, r := range inv.pipeline.ComponentsAs[component.Reader]() {
		from := len(list)
		list = append(list, r.Sources()...)
		for i := range list[from:] {
			list[from+i].Component = id
		}
	}
	return list
}

func (inv *inventory) readsLogs() bool {
	for range inv.pipeline.ComponentsAs[component.Reader]() {
		return true
	}
	return false
}

// listLosses returns the counts of dropped log lines of all components.
func (inv *inventory) listLosses() []status.Loss {
	var list []status.Loss
	for id, l := range inv.pipeline.ComponentsAs[component.LossReporter]() {
		for _, loss := range l.Losses() {
			loss.Component = id
			list = append(list, loss)
		}
	}
	return list
}

// addVolume adds the data that a component sends to b, or that of all components.
func (inv *inventory) addVolume(b *volume.Builder, only string) {
	for id, source := range inv.pipeline.ComponentsAs[component.VolumeSource]() {
		if only == "" || only == id {
			source.AddVolume(b)
		}
	}
}

// listSnapshots yields the active series of a component, or of all components.
func (inv *inventory) listSnapshots(only string) iter.Seq2[string, volume.Snapshot] {
	return func(yield func(string, volume.Snapshot) bool) {
		for id, source := range inv.pipeline.ComponentsAs[component.SeriesSource]() {
			if only != "" && only != id {
				continue
			}
			for _, snapshot := range source.TakeSnapshots() {
				if !yield(id, snapshot) {
					return
				}
			}
		}
	}
}

// sampleSeries returns about limit series of each component that sends some.
func (inv *inventory) sampleSeries(limit int) (samples []volume.Sample) {
	for id, snapshot := range inv.listSnapshots("") {
		sample := snapshot.DrawSample(limit)
		sample.Component = id
		samples = append(samples, sample)
	}
	return samples
}

// listEndpoints returns the delivery endpoints of all components.
func (inv *inventory) listEndpoints() []status.Endpoint {
	list := []status.Endpoint{}
	for id, d := range inv.pipeline.ComponentsAs[component.Deliverer]() {
		for _, e := range d.Endpoints() {
			e.Component = id
			list = append(list, e)
		}
	}
	return list
}

// listHistories returns the last hour of all endpoints.
func (inv *inventory) listHistories() []report.History {
	list := []report.History{}
	for id, d := range inv.pipeline.ComponentsAs[component.Deliverer]() {
		for _, e := range d.Endpoints() {
			list = append(list, report.History{Component: id, Endpoint: e.Name, Points: d.History(e.Name)})
		}
	}
	return list
}

// hasMetricNames reports whether the items of a component have the label __name__.
func (inv *inventory) hasMetricNames(id string) bool {
	k := inv.pipeline.FindKind(id)
	return k.Data == live.Metrics || k.Data == live.Profiles || k.Traits.Has(component.ConvertsSamples)
}
