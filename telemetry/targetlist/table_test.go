package targetlist

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestMergedGroupsEqualARecomputation(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 1))
		g, plain := Groups{}, map[string][]telemetry.Target{}
		for range 200 {
			next := Group{Source: fmt.Sprint(random.IntN(12))}
			for range random.IntN(3) {
				next.Targets = append(next.Targets, labels.FromStrings("n", fmt.Sprint(random.IntN(4))))
			}
			if changed := g.Merge([]Group{next}); changed == slices.Equal(plain[next.Source], next.Targets) {
				t.Fatalf("seed %d: changed is %t for %v after %v", seed, changed, next, plain[next.Source])
			}
			plain[next.Source] = next.Targets
			if random.IntN(4) > 0 {
				continue
			}
			var want []telemetry.Target
			for _, source := range slices.Sorted(maps.Keys(plain)) {
				want = append(want, plain[source]...)
			}
			if got := g.List(); !slices.Equal(got, want) {
				t.Fatalf("seed %d: got %v, want %v", seed, got, want)
			}
		}
	}
}
