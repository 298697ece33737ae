package balance

import (
	"slices"
	"testing"
	"time"
)

// The keys of a dead node pass to the next tokens, lent keys mostly to their previous owners. After
// any single failure, no node has more than 1.6 times the new mean.
func TestLoadAfterNodeFailureIsBounded(t *testing.T) {
	most := 0.0
	for seed := range 50 * seedCount(t) {
		w := newTestCluster(seed+1, 5, 300, "zipf 0.8", 0.5)
		even := Settle(w.view, w.now, w.targets, nil).View
		w.now = w.now.Add(2 * time.Hour)
		for i, m := range even.Members() {
			rest := slices.Clone(even.Members())
			rest[i].Until = w.now
			w.view = even.With(rest...)
			worst := w.maxLoadRatio()
			most = max(most, worst)
			if worst > 1.6 {
				t.Errorf("seed %d: after the death of %s a node has %.2f times the mean", seed+1, m.Name, worst)
			}
		}
	}
	t.Logf("the maximum is %.2f", most)
}
