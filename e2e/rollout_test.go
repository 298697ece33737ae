package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestRolloutOfALabelCostsNoSlot(t *testing.T) {
	c, from := startCluster(t, "a", "b", "c")
	c.rollOutLabel()
	c.checkRollout(from)
}

func TestRolloutOfALabelDuringAnOutageCostsNoSlot(t *testing.T) {
	t.Parallel()
	c := newClusterIn(t, newNetwork(t, 3), 3)
	from := c.startAndWarmUp("a", "b", "c")
	c.stopReceiver()
	c.rollOutLabel()
	c.startReceiver()
	c.awaitDelivery(time.Minute)
	c.checkRollout(from)
}

// rollOutLabel gives one node a new label by a reload, one by a restart, and the last by a reload.
func (c *cluster) rollOutLabel() {
	t := c.t
	t.Helper()
	for _, name := range []string{"a", "b", "c"} {
		d := c.node(name)
		text, err := os.ReadFile(d.path("config.alloy"))
		check(t, err)
		d.configure(strings.ReplaceAll(string(text), `"instance" =`, `"team" = "new", "instance" =`))
		if name == "b" {
			d.stop()
			d.start()
		} else {
			d.signal(syscall.SIGHUP)
		}
		c.wait(2 * slotInterval)
	}
}

// checkRollout fails the test unless each target was scraped in every interval and has the new label.
func (c *cluster) checkRollout(from time.Time) {
	t := c.t
	t.Helper()
	requireSlotGroup(t)
	for n := range clusterTargets {
		scrapes := filterScrapes(c.fleet.Scrapes(n), from, time.Now())
		if len(scrapes) == 0 || time.Since(scrapes[len(scrapes)-1].Time) > slotInterval*5/4+slotLate {
			t.Fatalf("target %d is no longer scraped", n)
		}
		for i := 1; i < len(scrapes); i++ {
			if gap := scrapes[i].Time.Sub(scrapes[i-1].Time); (gap - slotInterval).Abs() > slotInterval/4+slotLate {
				t.Errorf("target %d: %s between the scrapes by %s and %s", n, gap, scrapes[i-1].By, scrapes[i].By)
			}
		}
	}
	c.checkDelivered()
	relabelled := 0
	for name, points := range c.receiver.Series() {
		if !strings.Contains(name, `team="new"`) || !strings.Contains(name, `"up"`) {
			continue
		}
		relabelled++
		if points[len(points)-1].Stale() {
			t.Errorf("%s has ended", name)
		}
	}
	if relabelled != clusterTargets {
		t.Errorf("%d of %d targets have the new label", relabelled, clusterTargets)
	}
}
