package ui

import (
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/pipeline"
)

// findMinWindow returns the shortest rate window. It covers two scrapes, because samples arrive in
// bursts.
func findMinWindow(all []pipeline.ComponentState) time.Duration {
	window := accounting.RecordEvery
	for _, c := range all {
		window = max(window, 2*scrapeInterval(c.Arguments))
	}
	return min(window, accounting.MaxWindow)
}

// findDefaultWindow returns the window of the rates on pages that offer no choice, so that they agree.
func findDefaultWindow(all []pipeline.ComponentState) time.Duration {
	return max(time.Minute, findMinWindow(all))
}

// listTotals returns the data accounts by component. Those of a module or a foreach are the sums
// over its components that send out of it.
func listTotals(all []pipeline.ComponentState, balances []accounting.Balance) map[string][]accounting.Account {
	totals := map[string][]accounting.Account{}
	for _, b := range balances {
		totals[b.Component] = slices.DeleteFunc(slices.Clone(b.Totals), func(a accounting.Account) bool {
			isShown := a.Unit.IsData() || a.Rates.Failed != 0
			return a.Unit == accounting.Targets || !isShown
		})
	}

	inside := map[string][]pipeline.ComponentState{} // by module
	exists := map[string]bool{}
	for _, c := range all {
		inside[c.ModuleID] = append(inside[c.ModuleID], c)
		exists[c.ID] = true
	}

	// An inner module has a longer ID, and must be summed first.
	owners := slices.DeleteFunc(slices.Clone(all), func(c pipeline.ComponentState) bool { return len(c.ModuleIDs) == 0 })
	slices.SortFunc(owners, func(a, b pipeline.ComponentState) int { return len(b.ID) - len(a.ID) })

	for _, owner := range owners {
		var outputs []accounting.Balance
		for _, module := range owner.ModuleIDs {
			for _, c := range inside[module] {
				if sendsOut(c, exists) {
					outputs = append(outputs, accounting.Balance{Totals: totals[c.ID]})
				}
			}
		}

		for _, sum := range accounting.Merge([][]accounting.Balance{outputs}) {
			totals[owner.ID] = sum.Totals
		}
	}
	return totals
}

// formatRates returns the rates that are not 0 with their units, such as "1.5k spans/s".
func formatRates(totals []accounting.Account, choose func(accounting.Account) float64) (texts []string) {
	for _, a := range totals {
		if rate := choose(a); rate > 0 {
			texts = append(texts, formatUnitRate(rate, a.Unit))
		}
	}
	return texts
}

func formatUnitRate(rate float64, unit accounting.Unit) string {
	return formatRateNumber(rate) + " " + string(unit) + "/s"
}

// formatRateNumber abbreviates a rate. A rare loss is not rounded to 0.
func formatRateNumber(rate float64) string {
	if rate > 0 && rate < 0.05 {
		return "<0.1"
	}
	return humanize.Short(rate)
}

// formatForwarded returns the rates at which a component forwards data.
func formatForwarded(totals []accounting.Account) []string {
	return formatRates(totals, func(a accounting.Account) float64 {
		if !a.Unit.IsData() {
			return 0
		}
		return a.Rates.Forwarded()
	})
}

// describeLoss returns the first rate of failed items, or else of dropped ones.
func describeLoss(totals []accounting.Account) (text string, isFailure bool) {
	for _, a := range totals {
		if a.Rates.Failed > 0 {
			return describeFailure(a), true
		}
	}

	if list := formatRates(totals, func(a accounting.Account) float64 { return a.Rates.Dropped }); len(list) > 0 {
		return "drops " + list[0], false
	}
	return "", false
}

func isLosing(a accounting.Account) bool { return a.Unit.IsData() && a.Rates.Lost() > 0 }

// describeFailure returns the rate and the outcome of the failed items of a.
func describeFailure(a accounting.Account) string {
	switch {
	case !a.Unit.IsData():
		return formatUnitRate(a.Rates.Failed, a.Unit) + " fail"
	case a.Rates.Lost() > 0:
		return "loses " + formatUnitRate(a.Rates.Lost(), a.Unit)
	}
	return "returns " + formatUnitRate(a.Rates.Returned, a.Unit)
}

// scrapeInterval returns the argument scrape_interval; 0: there is none.
func scrapeInterval(arguments any) time.Duration {
	if v := findAttribute(arguments, "scrape_interval"); v.CanInt() {
		return time.Duration(v.Int())
	}
	return 0
}

// countTargets returns the number of targets in the exports of a component, or false if it exports none.
func countTargets(exports any) (int, bool) {
	for _, name := range []string{"targets", "output"} {
		if v := findAttribute(exports, name); v.Kind() == reflect.Slice {
			return v.Len(), true
		}
	}
	return 0, false
}

// findAttribute returns one of the arguments or exports of a component or module, or the zero Value.
func findAttribute(body any, name string) reflect.Value {
	if values, ok := body.(map[string]any); ok {
		return reflect.ValueOf(values[name])
	}

	v := reflect.Indirect(reflect.ValueOf(body))
	if v.Kind() != reflect.Struct {
		return reflect.Value{}
	}

	for i := range v.NumField() {
		if tag, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("alloy"), ","); tag == name {
			return v.Field(i)
		}
	}
	return reflect.Value{}
}

// sendsOut reports whether a component of a module sends to one of its arguments or, from the template
// of a foreach, to a component outside it. exists has the IDs of all components.
func sendsOut(c pipeline.ComponentState, exists map[string]bool) bool {
	usesArgument := false
	for _, local := range c.ReferencesTo {
		if slices.Contains(c.DataFlowTo, local) && !exists[path.Join(c.ModuleID, local)] {
			return true
		}
		usesArgument = usesArgument || strings.HasPrefix(local, "argument.")
	}

	// The argument may be a setting. It is a destination if the component has one that is not in the module.
	destinations := 1
	if list := findAttribute(c.Arguments, "forward_to"); list.Kind() == reflect.Slice {
		destinations = list.Len()
	}
	return usesArgument && destinations > len(c.DataFlowTo)
}
