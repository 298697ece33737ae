package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// Nodes join and leave in quick succession, so many targets have moved within the hour. Each time,
// the load is even again after eight plans, which take less than ten minutes.
func TestLoadsBecomeEvenAgainAfterEachChange(t *testing.T) {
	plans := map[int]int{}
	for seed := range 50 * seedCount(t) {
		rnd := rand.New(rand.NewPCG(seed, 5))
		mix := []string{"zipf 0.8", "zipf 1.1"}[seed%2]
		w := newTestCluster(seed+1, 5, 300, mix, 0.5)
		for change := range 5 {
			o := Settle(w.view, w.now, w.targets, nil)
			w.view, w.now = o.View, w.now.Add(time.Duration(o.Plans+1)*time.Minute)
			plans[o.Plans]++
			if w.maxLoadRatio() > 1.05 || o.Plans > 8 {
				t.Errorf("seed %d, %s, after %d changes: from %.2f to %.3f by %d plans", seed+1, mix, change, o.Before, w.maxLoadRatio(), o.Plans)
			}
			members := slices.Clone(w.view.Members())
			if n := len(members); n < 5 || (n == 5 && rnd.IntN(2) == 0) {
				members = append(members, owner.Member{Name: fmt.Sprint("new-", change)})
			} else {
				i := rnd.IntN(n)
				members = slices.Delete(members, i, i+1)
			}
			w.view = w.view.With(members...)
		}
	}
	t.Logf("changes by number of plans needed: %v", plans)
}
