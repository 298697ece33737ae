package remotewrite

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Rejected series are retried once at shutdown, which takes only seconds.
func TestRejectedSeriesDoNotDelayShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Drain = 10 * time.Minute })
		g.rcv.setHandler(rejectSeries(func(s string) bool { return strings.Contains(s, "3") }))
		for n := range 60 {
			g.appendMany(1, n, 100)
			time.Sleep(time.Second)
		}
		begin := time.Now()
		g.close()
		if took := time.Since(begin); took > 15*time.Second {
			t.Errorf("the stop took %s", took)
		}
	})
}

// A receiver that rejects every request as too large, as with a misconfigured proxy, gets only
// occasional requests, and all samples once it is fixed.
func TestPersistent413LosesNoSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		steps := 0
		scrape := func(n int) {
			for range n {
				g.appendMany(1, steps, 20)
				time.Sleep(time.Second)
				steps++
			}
		}
		scrape(5)
		g.rcv.setHandler(respondWith(http.StatusRequestEntityTooLarge))
		before := len(g.rcv.listRequests())
		scrape(300)
		if n := len(g.rcv.listRequests()) - before; n > 150 {
			t.Errorf("%d requests in five minutes", n)
		}
		g.rcv.setHandler(nil)
		scrape(120)
		g.close()
		checkInOrder(t, g.rcv.points(), 20, steps)
	})
}
