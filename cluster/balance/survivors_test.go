package balance

import (
	"math"
	"slices"
	"testing"
	"time"
)

// The prediction holds with and without loans.
func TestDeathsPredictsLoadAfterFailure(t *testing.T) {
	w := newTestCluster(4, 6, 500, "zipf 0.8", 0.9)
	var names []string
	for _, m := range w.view.Members() {
		names = append(names, m.Name)
	}
	f := func() {
		t.Helper()
		whole := w.view
		loads, deaths := Deaths(whole, w.now, w.targets, names, nil)
		busiest := slices.MaxFunc(loads, func(a, b Share) int { return int(1e6 * (a.Load - b.Load)) })
		if math.Abs(busiest.Load-w.maxLoadRatio()) > 1e-6 {
			t.Errorf("%s carries %f; want %f", busiest.Node, busiest.Load, w.maxLoadRatio())
		}
		for i, d := range deaths {
			rest := slices.Clone(whole.Members())
			rest[i].Until = w.now
			w.view = whole.With(rest...)
			if d.Node != names[i] || d.Busiest == d.Node || math.Abs(d.Load-w.maxLoadRatio()) > 1e-6 {
				t.Errorf("after the death of %s, the busiest node is %s with %f; want %f", d.Node, d.Busiest, d.Load, w.maxLoadRatio())
			}
		}
		w.view = whole
	}
	f()
	w.view, w.now = Settle(w.view, w.now, w.targets, nil).View, w.now.Add(time.Hour)
	f()
}
