package scrape

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// countOutOfOrder returns the number of samples of up that a receiver would reject as out of order.
func (c *testCluster) countOutOfOrder() (n int) {
	type arrival struct {
		at time.Time
		ms int64
	}
	for _, h := range c.hosts {
		var list []arrival
		for _, p := range c.all {
			p.sink.mu.Lock()
			for _, rec := range p.sink.batches {
				if i := slices.IndexFunc(rec.lines, func(l string) bool { return strings.HasPrefix(l, `{__name__="up", instance="`+h) }); i >= 0 {
					list = append(list, arrival{rec.at.Add(p.sink.lag), parseTimestamp(rec.lines[i])})
				}
			}
			p.sink.mu.Unlock()
		}
		slices.SortStableFunc(list, func(x, y arrival) int { return cmp.Compare(x.at.UnixNano(), y.at.UnixNano()) })
		newest := int64(0)
		for _, a := range list {
			if a.ms <= newest {
				n++
			}
			newest = max(newest, a.ms)
		}
	}
	return n
}

// setLag delays the arrival of a node's samples at the receiver.
func (c *testCluster) setLag(name string, lag time.Duration) {
	sink := c.node(name).sink
	sink.mu.Lock()
	defer sink.mu.Unlock()
	sink.lag = lag
}

// If the old owner is behind by an interval or more, the new one waits.
func TestABacklogIsNotOvertakenByThePlannedMove(t *testing.T) {
	f := func(desc string, move func(c *testCluster), lag time.Duration, expires, lost bool) {
		t.Helper()
		runCluster(t, 40, func(c *testCluster) {
			start := time.Now()
			for _, name := range []string{"a", "b", "c"} {
				c.setLag(name, lag)
			}
			time.Sleep(2 * interval)
			move(c)
			time.Sleep(40 * time.Second)
			c.expectEverySlotOnce(start, time.Now().Add(-time.Second))
			if n := c.countOutOfOrder(); (n > 0) != lost {
				t.Errorf("%s, %s behind: %d samples are out of order", desc, lag, n)
			}
			if expired := c.sumMetric("divvy_scrape_holds_expired_total"); (expired > 0) != expires {
				t.Errorf("%s, %s behind: %v holds expired", desc, lag, expired)
			}
			if late, most := c.maxAppendDelay(), min(lag, holdTime)+300*time.Millisecond; late > most {
				t.Errorf("%s, %s behind: a batch was appended %s late", desc, lag, late)
			}
		})
	}
	join := func(c *testCluster) { c.join("d") }
	leave := func(c *testCluster) {
		c.setLag("b", 0)
		c.setLag("c", 0)
		c.leave("a")
	}
	for _, lag := range []time.Duration{0, 3 * time.Second, 9 * time.Second, 14 * time.Second} {
		f("join", join, lag, false, false) // the old owner's last scrape is an interval older than the hold
		f("leave", leave, lag, lag > holdTime, false)
	}
	f("join", join, 17*time.Second, true, true) // longer than the hold covers
	f("leave", leave, 17*time.Second, true, true)
}

// maxAppendDelay returns the longest time between a batch's timestamp and its append.
func (c *testCluster) maxAppendDelay() (late time.Duration) {
	synctest.Wait()
	for _, p := range c.all {
		p.sink.mu.Lock()
		for _, rec := range p.sink.batches {
			late = max(late, rec.at.Sub(time.UnixMilli(parseTimestamp(rec.lines[0]))))
		}
		p.sink.mu.Unlock()
	}
	return late
}

func TestEveryHeldScrapeHasACopyInTheSink(t *testing.T) {
	runCluster(t, 40, func(c *testCluster) {
		for name := range c.nodes {
			c.setLag(name, time.Hour)
		}
		from := c.join("d")
		sink := c.node("d").sink
		count := func(at time.Duration) (copies, batches int) {
			synctest.Sleep(time.Until(from.Add(at)))
			sink.mu.Lock()
			defer sink.mu.Unlock()
			return sink.copies, len(sink.batches)
		}
		held, appended := count(holdTime - time.Second)
		if held == 0 || appended > 0 {
			t.Errorf("the sink has %d copies and %d batches; want only copies", held, appended)
		}
		if _, appended := count(2*holdTime - time.Second); appended != held {
			t.Errorf("%d held batches had %d copies", appended, held)
		}
		if copies, _ := count(interval + 2*holdTime); copies > 0 {
			t.Errorf("%d copies remain after the holds", copies)
		}
	})
}

// A new owner does not wait for a dead node.
func TestNoHoldAfterCrash(t *testing.T) {
	runCluster(t, 40, func(c *testCluster) {
		c.crash("a", 2*time.Second)
		time.Sleep(30 * time.Second)
		if late := c.maxAppendDelay(); late > 0 {
			t.Errorf("a batch was appended %s late", late)
		}
	})
}

// Held samples are appended in order even if their target is removed, the node stops, or the rules
// change.
func TestHeldSamplesAreNeverLost(t *testing.T) {
	f := func(during func(c *testCluster)) {
		t.Helper()
		runCluster(t, 20, func(c *testCluster) {
			for name := range c.nodes {
				c.setLag(name, time.Hour) // no node confirms its delivery
			}
			from := c.join("d")
			during(c)
			synctest.Sleep(40 * time.Second)
			d := c.all[3]
			d.sink.mu.Lock()
			defer d.sink.mu.Unlock()
			if len(d.sink.batches) == 0 || len(d.sink.faults) > 0 {
				t.Errorf("%d batches, faults %v", len(d.sink.batches), d.sink.faults)
			}
			last := map[string]int64{}
			for _, rec := range d.sink.batches {
				for _, l := range rec.lines {
					series, _, _ := strings.Cut(l, "} ")
					if ms := parseTimestamp(l); ms < last[series] || ms < from.UnixMilli() {
						t.Errorf("%s after %d", l, last[series])
					} else {
						last[series] = ms
					}
				}
			}
		})
	}
	f(func(c *testCluster) { time.Sleep(3 * time.Second); c.leave("d") })
	f(func(c *testCluster) { time.Sleep(2 * time.Second); c.node("d").sink.advanceEpoch() })
	f(func(c *testCluster) { time.Sleep(2 * time.Second); c.node("d").pool.SetTargets(nil) })
	f(func(c *testCluster) { time.Sleep(2 * time.Second); c.node("d").pool.SetSink(c.node("d").sink) })
}
