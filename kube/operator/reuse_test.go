package operator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// Pods come and go at random. Without ReusesTargets, old lists must also stay as they were.
func TestChangedJobsEqualTheirPods(t *testing.T) {
	for _, reuses := range []bool{false, true} {
		t.Run(fmt.Sprint(reuses), func(t *testing.T) {
			t.Parallel()
			s, random := kubefake.Start(t), rand.New(rand.NewPCG(1, 2))
			s.Set("podmonitors", podMonitor(t, "m", webPort))
			_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config(), ReusesTargets: reuses})
			pods, lists := map[int]bool{}, map[string][]*Job{}
			for range 30 {
				if n := 1 + random.IntN(9); pods[n] {
					delete(pods, n)
					s.Delete("pods", "shop", fmt.Sprint(n))
				} else {
					pods[n] = true
					s.Set("pods", newPod(fmt.Sprint(n), fmt.Sprint("10.0.0.", n), nil))
				}
				want := "podMonitor/shop/m/0\n"
				for _, n := range slices.Sorted(maps.Keys(pods)) {
					want += fmt.Sprintf("\t10.0.0.%d:8080 job=shop/m instance=10.0.0.%[1]d:8080\n", n)
				}
				eventually(t, want, func() bool {
					got.mu.Lock() // keeps the next Publish from returning
					defer got.mu.Unlock()
					return len(got.lists) > 0 && formatJobs(got.lists[len(got.lists)-1]) == want
				})
				lists[want], _ = got.lastJobs()
			}
			for want, jobs := range lists {
				if !reuses && formatJobs(jobs) != want {
					t.Errorf("a published list has changed to:\n%s", formatJobs(jobs))
				}
			}
		})
	}
}
