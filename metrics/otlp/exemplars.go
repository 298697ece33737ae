package otlp

import (
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// sortExemplars sorts the exemplars of histograms by value. The translator assigns them to buckets in one
// pass, but OTLP requires no order.
func sortExemplars(metrics pmetric.Metrics) {
	for m := range allMetrics(metrics) {
		if m.Type() != pmetric.MetricTypeHistogram {
			continue
		}

		for _, p := range m.Histogram().DataPoints().All() {
			if p.Exemplars().Len() > 1 {
				sortByValue(p.Exemplars())
			}
		}
	}
}

func sortByValue(list pmetric.ExemplarSlice) {
	var order []pmetric.Exemplar
	for _, e := range list.All() {
		order = append(order, e)
	}
	if slices.IsSortedFunc(order, compareExemplars) {
		return
	}

	slices.SortStableFunc(order, compareExemplars)
	sorted := pmetric.NewExemplarSlice()
	for _, e := range order {
		e.MoveTo(sorted.AppendEmpty())
	}
	sorted.CopyTo(list)
}

// compareExemplars compares by value. The value of the other type is zero.
func compareExemplars(a, b pmetric.Exemplar) int {
	return cmp.Compare(a.DoubleValue()+float64(a.IntValue()), b.DoubleValue()+float64(b.IntValue()))
}
