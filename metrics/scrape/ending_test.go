package scrape

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestSeriesThatNoComponentContinuesAreMarkedOnce(t *testing.T) {
	// f gives the node a pool with the job as its successor, locally or on its peers.
	f := func(isLocal bool, job string, hasTargets bool, wantMarkers int) {
		t.Helper()
		runCluster(t, 12, func(c *testCluster) {
			cfg := defaultConfig()
			cfg.JobName += job
			successor, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer successor.releaseResources()
			if hasTargets {
				successor.SetTargets(makeTargets(c.hosts...))
			}

			a := c.node("a").pool
			a.mu.Lock()
			a.set.cfg.FindEnded = func(node string, refs []status.TargetRef) (ended []owner.Key) {
				for _, ref := range refs {
					if isLocal == (node == "") && successor.FindListing(ref) != status.Continued {
						ended = append(ended, ref.Key)
					}
				}
				return ended
			}
			a.mu.Unlock()

			want := map[string]int{}
			for _, host := range c.hosts {
				if c.nextOwner(host) == "a" {
					want[host] = wantMarkers
				}
			}
			if isLocal {
				c.kill("a")
			} else {
				c.leave("a")
			}
			c.advance(time.Minute)

			for _, host := range c.hosts {
				if x, up := c.markers(host, "x"), c.markers(host, "up"); len(x) != want[host] || len(up) != want[host] {
					t.Errorf("local: %t, job %q: %s has the markers %v and %v", isLocal, job, host, x, up)
				}
			}
			if len(want) == 0 {
				t.Error("a has no target")
			}
		})
	}

	for _, isLocal := range []bool{true, false} {
		f(isLocal, "-other", true, 1)
		f(isLocal, "", true, 0)
	}
	f(true, "-other", false, 1)
	f(true, "", false, 0)
}
