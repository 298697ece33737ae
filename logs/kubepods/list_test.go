package kubepods

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// The source skips some lists, and reads its current one while the next ones are made.
func TestReusedListsEqualNewOnes(t *testing.T) {
	var lister Lister
	current := &List{}
	want := &List{}
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 300 {
		found := make([]telemetry.Target, 8+random.IntN(4))
		for i := range found {
			found[i] = labels.FromStrings("__pod_namespace__", "s", "__pod_name__", "p", "__pod_container_name__", "c",
				"__pod_uid__", fmt.Sprint(random.IntN(9)), "job", fmt.Sprint(random.IntN(2)))
		}
		if next, _ := lister.List(found, "", false); random.IntN(3) > 0 {
			current.release()
			current = next
			want, _ = new(Lister).List(found, "", false)
		}
		if !slices.Equal(current.entries, want.entries) {
			t.Fatalf("step %d: got %v, want %v", step, current.entries, want.entries)
		}
		for i, e := range want.entries {
			if at, _ := current.positions.Find(e.id); at != i {
				t.Fatalf("step %d: entry %d is found at %d", step, i, at)
			}
		}
	}
}
