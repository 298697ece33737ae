package incidents

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// writeFor writes the given series of several targets every step, and returns all items.
func writeFor(write func([]item), d, step time.Duration, series map[string]int) (all []item) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		for _, name := range slices.Sorted(maps.Keys(series)) {
			var scrape []item
			for id := range series[name] {
				scrape = append(scrape, item{target: name, name: name, id: id, time: time.Now().UnixMilli()})
			}

			write(scrape)
			all = append(all, scrape...)
			time.Sleep(step / time.Duration(len(series)))
		}
	}
	return all
}

func TestOutageBeyondTheWindowLosesOnlyExpiredSamples(t *testing.T) {
	f := func(kind fault, series int, step, window, outage, latency time.Duration) {
		t.Run(fmt.Sprint(kind.name, "/", series, "/", window, "/", latency), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReceiver(kind, latency, true)
				write := samples1.start(t, r)
				targets := map[string]int{"a": series / 2, "b": series / 2}

				writeFor(write, 2*step, step, targets)
				r.beginOutage()
				backlog := writeFor(write, outage, step, targets)

				returned := time.Now()
				r.setFailing(func(i item) bool { return time.Since(time.UnixMilli(i.time)) > window })
				fresh := writeFor(write, time.Minute, step, targets)
				time.Sleep(maxDelay)

				// The window moves on during the backoff of 5 s and the bisection, which takes up to 20 requests.
				slack := 7*time.Second + 25*latency
				missing, age := r.measure(fresh)
				if missing > 0 || age > slack+window/200 {
					t.Errorf("%d samples from after the outage are missing, and the others were up to %s old", missing, age)
				}

				// The probes overtake samples of a few series.
				hasExpired := func(i item) bool { return returned.Sub(time.UnixMilli(i.time)) > window-slack }
				acceptable := slices.DeleteFunc(backlog, hasExpired)
				if missing, _ := r.measure(acceptable); missing > len(acceptable)/series {
					t.Errorf("%d of %d acceptable samples are missing", missing, len(acceptable))
				}

				usual := 2*int(time.Minute/step) + (len(acceptable)+len(fresh))/2000
				if n := r.countRequests(); n > 2*usual+100 {
					t.Errorf("%d requests, where the accepted samples need %d", n, usual)
				}
			})
		})
	}

	outOfBounds := func(kind receivers.Kind) fault { return rejectAs(kind, receivers.OutOfBounds, samples1) }
	for _, kind := range []fault{outOfBounds(receivers.Prometheus), outOfBounds(receivers.Mimir), beyondWindow[0]} {
		for _, latency := range []time.Duration{50 * time.Millisecond, 500 * time.Millisecond} {
			f(kind, 100, 200*time.Millisecond, 2*time.Minute, 160*time.Second, latency) // records expire during each probe
			f(kind, 800, 2*time.Second, 30*time.Second, 75*time.Second, latency)
			f(kind, testenv.Pick(4000, 100_000), interval, 30*time.Second, 75*time.Second, latency)
			f(kind, testenv.Pick(100, 1000), interval, time.Hour, testenv.Pick(90*time.Minute, 5*time.Hour), latency)
		}
	}
}

// Data that fails, but is not rejected, waits on disk. It keeps its order, or the strict receiver would
// reject it.
func TestFailingSeriesArriveInOrderAfterTheIncident(t *testing.T) {
	f := func(s signal, f fault, failing int) {
		t.Run(s.name+"/"+f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReceiver(f, 50*time.Millisecond, true)
				write := s.start(t, r)
				targets := map[string]int{"requests": 10, failingName: failing}

				r.beginIncident()
				all := writeFor(write, 5*time.Minute, 5*time.Second, targets)
				r.setFailing(func(item) bool { return false })
				all = append(all, writeFor(write, 6*time.Minute, 5*time.Second, targets)...)
				if missing, _ := r.measure(all); missing > 0 {
					t.Errorf("%d of %d items are missing", missing, len(all))
				}

				missing, age := r.measure(writeFor(write, time.Minute, 5*time.Second, targets))
				if missing > 0 || age > time.Second {
					t.Errorf("afterwards %d items are missing, and the others were up to %s old", missing, age)
				}
			})
		})
	}

	f(samples1, internalError, 300)
	f(lines, internalError, 2)
	f(lines, streamRate, 2)
}

func TestTenantObeysRetryAfterWhenItMoves(t *testing.T) {
	for _, s := range []signal{samples1, lines, spans, points} {
		t.Run(s.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReceiver(fault{reply: receivers.Reply{Status: 429, RetryAfter: time.Minute}}, 0, s.isStrict)
				write := s.start(t, r)
				write([]item{{tenant: "good", target: "a", name: "up", time: time.Now().UnixMilli()}})
				time.Sleep(maxDelay)

				r.beginIncident()
				for range 5 {
					write([]item{{tenant: "bad", target: "a", name: failingName, time: time.Now().UnixMilli()}})
					time.Sleep(maxDelay)
				}
				if n := r.countRequests(); n != 1 {
					t.Errorf("%d requests within the wait, want 1", n)
				}
			})
		})
	}
}

func TestOutageBeyondTheWindowWithTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 40 * time.Second
		r := newReceiver(rejectAs(receivers.Prometheus, receivers.OutOfBounds, samples1), 500*time.Millisecond, true)
		write := withTenantPerTarget(samples1.start(t, r))
		targets := map[string]int{"a": 20, "b": 200, "c": 1000}

		r.beginOutage()
		backlog := writeFor(write, 2*window, 2*time.Second, targets)
		r.setFailing(func(i item) bool { return time.Since(time.UnixMilli(i.time)) > window })
		fresh := writeFor(write, window, 2*time.Second, targets)
		time.Sleep(maxDelay)

		lastHalfOfWindow := backlog[len(backlog)*3/4:]
		missing, _ := r.measure(slices.Concat(lastHalfOfWindow, fresh))
		if n := r.countRequests(); missing > 0 || n > 200 {
			t.Errorf("%d samples are missing after %d requests", missing, n)
		}
	})
}

func TestTenantsAreCurrentAfterALongOutageOfASlowReceiver(t *testing.T) {
	const window = 40 * time.Second

	f := func(kind receivers.Kind, tenants, series int) {
		t.Run(fmt.Sprint(kind.Name, "/", tenants), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReceiver(rejectAs(kind, receivers.OutOfBounds, samples1), time.Second, true)
				write := withTenantPerTarget(samples1.start(t, r))
				targets := map[string]int{}
				for i := range tenants {
					targets[fmt.Sprint("t", i)] = series
				}

				r.beginOutage()
				writeFor(write, 3*window, 2*time.Second, targets)
				r.setFailing(func(i item) bool { return time.Since(time.UnixMilli(i.time)) > window })
				fresh := writeFor(write, window, 2*time.Second, targets)
				time.Sleep(maxDelay)

				if missing, age := r.measure(fresh); missing > 0 || age > 3*maxDelay {
					t.Errorf("%d of %d fresh samples are missing, and the others were up to %s old", missing, len(fresh), age)
				}
			})
		})
	}

	for _, kind := range []receivers.Kind{receivers.Prometheus, receivers.Mimir} {
		f(kind, 3, 800)
		f(kind, testenv.Pick(10, 120), 200)
	}
}

// withTenantPerTarget makes each target a tenant.
func withTenantPerTarget(write func([]item)) func([]item) {
	return func(scrape []item) {
		for i := range scrape {
			scrape[i].tenant = scrape[i].target
		}
		write(scrape)
	}
}

// A target replaces its series in each scrape, and gives some of them old timestamps.
func TestNewSeriesArriveBesideOthersWithOldTimestamps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReceiver(rejectAs(receivers.Prometheus, receivers.OutOfBounds, samples1), 200*time.Millisecond, true)
		write := samples1.start(t, r)
		r.beginIncident()

		var healthy []item
		for turn := range 400 {
			target := fmt.Sprint("t", turn%10)
			round := turn / 10
			now := time.Now()

			var scrape []item
			for id := range 50 {
				if id < 10 {
					id += 100 * (round / 3)
				}
				scrape = append(scrape, item{target: target, name: fmt.Sprint("m", id%5), id: id, time: now.UnixMilli()})
			}
			healthy = append(healthy, scrape...)

			for id := range 5 {
				scrape = append(scrape, item{target: target, name: failingName, id: 5*round + id, time: now.Add(-2 * time.Hour).UnixMilli()})
			}
			write(scrape)
			time.Sleep(200 * time.Millisecond)
		}
		time.Sleep(maxDelay)

		if missing, age := r.measure(healthy); missing > 0 || age > maxDelay {
			t.Errorf("%d of %d healthy samples are missing, and the others were up to %s old", missing, len(healthy), age)
		}
	})
}

// The probes for a failing line must not lengthen the backoff.
func TestLinesArriveSoonAfterInternalErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const outage = 40 * time.Second
		r := newReceiver(internalError, 50*time.Millisecond, false)
		write := lines.start(t, r)

		r.beginIncident()
		all := writeFor(write, outage, time.Second, map[string]int{failingName: 1})
		r.setFailing(func(item) bool { return false })
		time.Sleep(outage)

		if missing, _ := r.measure(all); missing > 0 {
			t.Errorf("%d lines are missing", missing)
		}
	})
}
