package pipeline

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// listLedgers yields the current ledgers by component ID, in the order of evaluation. With an ID it
// yields only that one.
func (st *store) listLedgers(only string) iter.Seq2[string, *accounting.Ledger] {
	return func(yield func(string, *accounting.Ledger) bool) {
		for _, n := range st.currentTree().listComponents() {
			isSelected := only == "" || n.id == only
			if n.inst == nil || !isSelected {
				continue
			}

			ledger := n.inst.flow.Ledger()
			if a, ok := st.findComponentAs[component.Accountant](n.id); ok {
				ledger.SetCopies(a.ListCounts())
			}
			if !yield(n.id, ledger) {
				return
			}
		}
	}
}

// RecordBalances keeps the history of all ledgers, and the start of each unhealthy state, until ctx is done.
func (p *Pipeline) RecordBalances(ctx context.Context) {
	for ctx.Err() == nil {
		now := time.Now()
		p.store.recordLedgers(now)
		p.store.updateArchive(now)
		p.store.listStates() // sets UnhealthySince, even if nobody requests the status

		next := time.Now().Truncate(accounting.RecordEvery).Add(accounting.RecordEvery)
		backoff.Sleep(ctx, time.Until(next))
	}
}

// ListBalances returns the balances of the components that have any counts. With q.WithIntervals, it
// adds the sums of the removed components, which have no ID.
func (p *Pipeline) ListBalances(q accounting.Query) (list []accounting.Balance) {
	showsContent := p.LiveShown()
	for id, ledger := range p.store.listLedgers(q.Component) {
		b := ledger.Report(id, q, time.Now())
		b.EditFailures(func(f *accounting.Failure) {
			f.Error = status.HidePasswords(f.Error)
			f.Content = status.HidePasswords(f.Content)
			if !showsContent {
				f.Content = ""
			}
		})

		if len(b.Totals) > 0 {
			list = append(list, b)
		}
	}

	if q.WithIntervals {
		now := time.Now()
		list = append(list, p.store.updateArchive(now).ListBalances(q.Normalize(now).End)...)
	}
	return list
}

// IsRelay reports whether a component sends its items to the nodes of its own cluster.
func (p *Pipeline) IsRelay(id string) bool {
	relay, ok := p.store.findComponentAs[component.Relay](id)
	return ok && relay.SendsToCluster()
}

// Diagnose returns the faults that the ledgers show, one for each cause.
func (p *Pipeline) Diagnose() (list []accounting.Finding) { return p.store.diagnoseLedgers() }

// ListShares returns the items of each component since the last reload.
func (p *Pipeline) ListShares() (list []accounting.Share) {
	for id, ledger := range p.store.listLedgers("") {
		list = append(list, ledger.ListShares(id, time.Now())...)
	}
	return list
}

// TracePassage returns how far the items have come since the start.
func (p *Pipeline) TracePassage() *accounting.Passage {
	unconnected := p.ListUnconnected()

	var stations []accounting.Station
	for id, ledger := range p.store.listLedgers("") {
		kind := p.FindKind(id)
		stations = append(stations, accounting.Station{
			ID:            id,
			Ledger:        ledger,
			IsRelay:       p.IsRelay(id),
			IsUnconnected: slices.Contains(unconnected, id),
			MayDefer:      kind.Traits.Has(component.Defers),
			UsesOTLP:      kind.Data == live.OpenTelemetry || kind.Role == accounting.RoleConverter,
			Exit:          findExit(kind),
		})
	}
	return accounting.TracePassage(stations, time.Now())
}

// findExit returns the signal that a component type takes out of a pipeline of Prometheus, Loki or
// Pyroscope, or "".
func findExit(k component.Kind) accounting.Unit {
	writes := func(data string) bool { return k.Role == accounting.RoleWriter && k.Data == data }

	switch {
	case writes(live.Metrics), k.Traits.Has(component.ConvertsSamples):
		return accounting.Samples
	case writes(live.Logs), k.Traits.Has(component.ConvertsLines):
		return accounting.Lines
	case writes(live.Profiles):
		return accounting.Profiles
	}
	return ""
}

// ListAwaited returns the sources that a recent reload has changed, and that are soon reported as
// silent unless items arrive.
func (p *Pipeline) ListAwaited() (ids []string) {
	for id, ledger := range p.store.listLedgers("") {
		if ledger.MayBecomeSilent(time.Now()) && !p.store.hasQuietInputs(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// diagnoseLedgers implements Pipeline.Diagnose.
func (st *store) diagnoseLedgers() (list []accounting.Finding) {
	for id, ledger := range st.listLedgers("") {
		for _, f := range ledger.Diagnose(id, time.Now()) {
			// The targets that the rules keep may all be in the parts of other nodes.
			dropsTargets := f.Kind == accounting.DropsAll && f.Unit == accounting.Targets
			if dropsTargets && st.hasPartialTargets(id) {
				continue
			}
			if f.Kind == accounting.IsSilent && st.hasQuietInputs(id) {
				continue
			}

			f.Reason = status.HidePasswords(f.Reason)
			f.Example = status.HidePasswords(f.Example)
			list = append(list, f)
		}
	}
	return accounting.RemoveEffects(list)
}

var (
	failedItems = prometheus.NewDesc("divvy_component_failed_items_total",
		"Items that a component has lost or rejected, without those that the next component has rejected.",
		[]string{"component_path", "component_id", "unit"}, nil)
	stepErrors = prometheus.NewDesc("divvy_component_step_errors_total",
		"Errors of a stage or statement after which the item has continued.",
		[]string{"component_path", "component_id", "step"}, nil)
	dataFaults = prometheus.NewDesc("divvy_component_data_faults",
		"Faults in a component's data that the overview lists as problems or notes.",
		[]string{"component_path", "component_id", "kind"}, nil)
)

// An accountCollector reports the failures in the ledgers.
type accountCollector struct{ store *store }

// Describe implements prometheus.Collector.
func (accountCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- failedItems
	ch <- stepErrors
	ch <- dataFaults
}

// Collect implements prometheus.Collector. Accounts without failures have no series.
func (c accountCollector) Collect(ch chan<- prometheus.Metric) {
	type series struct {
		desc      *prometheus.Desc
		id, label string
	}
	values := map[series]int64{}

	for id, ledger := range c.store.listLedgers("") {
		for _, e := range ledger.ListFailing() {
			switch {
			case e.Step == "":
				values[series{failedItems, id, string(e.Unit)}] += e.Failed - e.Returned
			case strings.HasPrefix(e.Step, "stage "):
				values[series{stepErrors, id, e.Step}] += e.Errors
			default: // the text of a statement may hold a secret
				values[series{stepErrors, id, "statements"}] += e.Errors
			}
		}
	}
	for _, f := range c.store.diagnoseLedgers() {
		values[series{dataFaults, f.Component, string(f.Kind)}]++
	}
	for _, fault := range c.store.listConditions() {
		values[series{dataFaults, fault.Component, string(fault.Code)}]++
	}

	for s, value := range values {
		valueType := prometheus.CounterValue
		if s.desc == dataFaults {
			valueType = prometheus.GaugeValue
		}
		if value > 0 {
			ch <- prometheus.MustNewConstMetric(s.desc, valueType, float64(value),
				componentPath(s.id), localID(s.id), s.label)
		}
	}
}
