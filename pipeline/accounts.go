package pipeline

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// listLedgers yields the current ledgers by component ID, in the order of evaluation. With an ID it
// yields only that one.
func (p *Pipeline) listLedgers(only string) iter.Seq2[string, *accounting.Ledger] {
	return func(yield func(string, *accounting.Ledger) bool) {
		for _, n := range p.currentTree().listComponents() {
			if n.inst == nil || only != "" && n.id != only {
				continue
			}
			ledger := n.inst.flow.Ledger()
			if a, ok := ComponentAs[component.Accountant](p, n.id); ok {
				ledger.SetCopies(a.ListCounts())
			}
			if !yield(n.id, ledger) {
				return
			}
		}
	}
}

// RecordBalances keeps the history of all ledgers until ctx is done.
func (p *Pipeline) RecordBalances(ctx context.Context) {
	for ctx.Err() == nil {
		now := time.Now()
		for _, ledger := range p.listLedgers("") {
			ledger.Record(now)
		}
		backoff.Sleep(ctx, time.Until(time.Now().Truncate(accounting.RecordEvery).Add(accounting.RecordEvery)))
	}
}

// recordReload marks the ledgers of a tree that is about to replace another one.
func (p *Pipeline) recordReload(t *tree) {
	if p.tree == nil {
		return
	}
	for _, n := range t.nodes {
		if n.inst != nil {
			n.inst.flow.Ledger().NoteReload(time.Now())
		}
	}
}

// ListBalances returns the balances of the components that have any counts.
func (p *Pipeline) ListBalances(q accounting.Query) (list []accounting.Balance) {
	showsContent := p.LiveShown()
	for id, ledger := range p.listLedgers(q.Component) {
		b := ledger.Report(id, q, time.Now())
		b.EditFailures(func(f *accounting.Failure) {
			if f.Error, f.Content = status.HidePasswords(f.Error), status.HidePasswords(f.Content); !showsContent {
				f.Content = ""
			}
		})
		if len(b.Totals) > 0 {
			list = append(list, b)
		}
	}
	return list
}

// Diagnose returns the faults that the ledgers show, one for each cause.
func (p *Pipeline) Diagnose() (list []accounting.Finding) {
	for id, ledger := range p.listLedgers("") {
		for _, f := range ledger.Diagnose(id, time.Now()) {
			f.Reason = status.HidePasswords(f.Reason)
			list = append(list, f)
		}
	}
	return accounting.RemoveEffects(list)
}

var (
	failedItems = prometheus.NewDesc("divvy_component_failed_items_total",
		"Items that a component has lost or rejected, without those that the next component has rejected.", []string{"component_path", "component_id", "unit"}, nil)
	stepErrors = prometheus.NewDesc("divvy_component_step_errors_total",
		"Errors of a stage or statement after which the item has continued.", []string{"component_path", "component_id", "step"}, nil)
	dataFaults = prometheus.NewDesc("divvy_component_data_faults",
		"Faults in a component's data that the overview lists as problems.", []string{"component_path", "component_id", "kind"}, nil)
)

// An accountCollector reports the failures in the ledgers.
type accountCollector struct{ p *Pipeline }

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
	for id, ledger := range c.p.listLedgers("") {
		for _, e := range ledger.ListFailing() {
			if e.Step == "" {
				values[series{failedItems, id, string(e.Unit)}] += e.Failed - e.Returned
			} else if name := e.Step; strings.HasPrefix(name, "stage ") {
				values[series{stepErrors, id, name}] += e.Errors
			} else { // the text of a statement may hold a secret
				values[series{stepErrors, id, "statements"}] += e.Errors
			}
		}
	}
	for _, f := range c.p.Diagnose() {
		values[series{dataFaults, f.Component, string(f.Kind)}]++
	}
	for s, value := range values {
		valueType := prometheus.CounterValue
		if s.desc == dataFaults {
			valueType = prometheus.GaugeValue
		}
		if value > 0 {
			ch <- prometheus.MustNewConstMetric(s.desc, valueType, float64(value), componentPath(s.id), localID(s.id), s.label)
		}
	}
}
