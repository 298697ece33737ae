package scrape

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// runWithLastPages runs a cluster whose targets keep their last pages. The nth page of a target has
// the series x, and a series that no other page has.
func runWithLastPages(t *testing.T, f func(c *testCluster, targets []telemetry.Target)) {
	runCluster(t, 0, func(c *testCluster) {
		var targets []telemetry.Target
		for i := range 40 {
			host := fmt.Sprintf("h%d:80", i)
			targets = append(targets, labels.FromStrings("__address__", host, LastPageLabel, "true"))

			var scrapes atomic.Int64
			c.serve(host, func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, "x 1\nonly_%d 1\n", scrapes.Add(1))
			})
		}

		for _, node := range c.nodes {
			node.pool.SetTargets(targets)
		}
		c.advance(2 * interval)
		f(c, targets)
	})
}

func TestSeriesThatEndsDuringMoveIsMarkedAtNextScrape(t *testing.T) {
	runWithLastPages(t, func(c *testCluster, targets []telemetry.Target) {
		join := func(name string) {
			c.members[name+" before"] = c.members[name]
			c.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(leadTime)}
			c.startNode(name)
			c.node(name).pool.SetTargets(targets)
			c.publishView()
			c.advance(leadTime + time.Second/3)
		}

		// Some targets return to a restarted node before another one has scraped them.
		for _, name := range []string{"a", "b", "c"} {
			c.leave(name)
			join(name)
		}

		// Some pages reach a node that stops before their slots.
		c.leave("a")
		c.leave("b")
		c.advance(3 * interval)

		for _, target := range targets {
			host := target.Get("__address__")
			scrapes := c.points(host, "x")
			for n := 1; n < len(scrapes); n++ {
				got := c.points(host, fmt.Sprint("only_", n))
				if len(got) != 2 || got[1].value != "stale" || got[1].ms != scrapes[n].ms {
					t.Errorf("%s: the series before %v has %v", host, scrapes[n], got)
				}
			}

			if len(scrapes) < 8 || len(c.markers(host, "x"))+len(c.markers(host, "up")) > 0 {
				t.Errorf("%s: x has %v, and up has %v", host, scrapes, c.points(host, "up"))
			}
		}
	})
}

func TestTargetRemovedAfterItsOwnerHasLeftIsMarked(t *testing.T) {
	runWithLastPages(t, func(c *testCluster, targets []telemetry.Target) {
		c.leave("a")
		c.advance(time.Second)
		for _, node := range c.nodes {
			node.pool.SetTargets(nil)
		}
		c.advance(3 * interval)

		for _, target := range targets {
			host := target.Get("__address__")
			for _, series := range []string{"x", "up"} {
				got := c.points(host, series)
				if len(c.markers(host, series)) != 1 || got[len(got)-1].value != "stale" {
					t.Errorf("%s: %s has %v", host, series, got)
				}
			}
		}
	})
}
