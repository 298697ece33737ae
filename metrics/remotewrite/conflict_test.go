package remotewrite

import (
	"fmt"
	"hash/fnv"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A conflictRig is a Writer whose series are also written by a second scraper.
type conflictRig struct {
	*modelRig
	targets, series int
	canary          bool          // the targets have scrape_duration_seconds
	lead            time.Duration // of the second scraper's timestamps
	stride          int           // the second writer writes every stride-th series; 0: all

	released func(target, series int) bool // series that the second writer no longer writes; nil: none
}

// listSeries returns the series of a target.
func (c *conflictRig) listSeries(target int) (list []labels.Labels) {
	for n := range c.series {
		list = append(list, labels.FromStrings("__name__", fmt.Sprint("m", n), "instance", fmt.Sprint(target), "job", "test"))
	}
	if c.canary {
		list = append(list, labels.FromStrings("__name__", "scrape_duration_seconds", "instance", fmt.Sprint(target), "job", "test"))
	}
	return list
}

// scrapeAll scrapes each target once and returns the timestamp. For contested targets the second
// scraper writes first, with a different value in every fifth series.
func (c *conflictRig) scrapeAll(contested func(target int) bool) int64 {
	now := time.Now().UnixMilli()
	for target := range c.targets {
		b, rival := telemetry.Batch{Key: uint64(target), Epoch: c.Epoch()}, receivers.Request{Version: 1}
		for n, lset := range c.listSeries(target) {
			b.Samples = append(b.Samples, telemetry.Sample{Handle: c.Resolve(lset, nil), T: now, V: 1})
			p := receivers.Point{Series: lset.String(), T: now + c.lead.Milliseconds(), V: 1}
			if n%5 == 0 || n == c.series {
				p.V = 2
			}
			if (c.stride == 0 || (n%c.stride == 0 && n < c.series)) && (c.released == nil || !c.released(target, n)) {
				rival.Points = append(rival.Points, p)
			}
		}
		if contested(target) {
			c.model.Write(rival)
		}
		if err := c.Append(&b); err != nil {
			c.t.Fatal(err)
		}
	}
	time.Sleep(c.interval)
	return now
}

// countAbsent returns the number of series of the included targets that have no sample at the given
// time.
func (c *conflictRig) countAbsent(at int64, include func(target int) bool) (n int) {
	for target := range c.targets {
		for _, lset := range c.listSeries(target) {
			if include(target) && c.model.Written(lset.String(), at) == 0 {
				n++
			}
		}
	}
	return n
}

// Targets without a second writer lose no samples. The others are current by the second scrape
// after their conflict, even while other conflicts continue.
func TestFreshSamplesArriveAfterAConflict(t *testing.T) {
	f := func(name string, c conflictRig) {
		for _, kind := range []receivers.Kind{receivers.Prometheus, receivers.Mimir} {
			t.Run(name+"/"+kind.Name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c.modelRig = &modelRig{model: receivers.New(receivers.Config{Kind: kind}), interval: 15 * time.Second, rig: newRig(t, nil)}
					defer c.close()
					c.useStrictReceiver()
					uncontested := func(target int) bool { return target%4 == 3 }
					for scrape := range 4 {
						at := c.scrapeAll(func(target int) bool { return !uncontested(target) })
						if n := c.countAbsent(at, uncontested); n > 0 && scrape > 0 {
							t.Errorf("scrape %d: %d series without a second writer are late", scrape, n)
						}
					}
					for _, stays := range []func(int) bool{func(target int) bool { return target == 0 }, func(int) bool { return false }} {
						c.scrapeAll(stays)
						if n := c.countAbsent(c.scrapeAll(stays), func(target int) bool { return !stays(target) }); n > 0 {
							t.Errorf("%d series with one writer lack their second scrape", n)
						}
					}
					if s := c.Status()[0]; s.Lag > 0 || s.Dropped["http_400"] == 0 {
						t.Errorf("status in the end: %+v", s)
					}
				})
			})
		}
	}
	f("same timestamps", conflictRig{targets: 20, series: 200, canary: true})
	if !testenv.IsShort(t) {
		f("later timestamps", conflictRig{targets: 20, series: 200, canary: true, lead: time.Millisecond})
		f("no canary", conflictRig{targets: 20, series: 200, lead: time.Millisecond})
		f("large targets", conflictRig{targets: 4, series: testenv.Pick(2500, 5000), canary: true})
		f("many targets", conflictRig{targets: testenv.Pick(400, 4000), series: 2, canary: true})
	}
}

// The second writer has only some series of each target, for a short or a long time.
func TestFreshSamplesArriveAfterAConflictOfSingleSeries(t *testing.T) {
	f := func(c conflictRig, every time.Duration, scrapes int) {
		for _, kind := range []receivers.Kind{receivers.Prometheus, receivers.Mimir} {
			t.Run(fmt.Sprintf("%s/%d/%s/%s/%d", kind.Name, c.stride, c.lead, every, scrapes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c.modelRig = &modelRig{model: receivers.New(receivers.Config{Kind: kind}), interval: every, rig: newRig(t, nil)}
					defer c.close()
					c.useStrictReceiver()
					all, none := func(int) bool { return true }, func(int) bool { return false }
					for range scrapes {
						c.scrapeAll(all)
					}
					after := c.scrapeFor(recoveryTime, none)
					for scrape, at := range after {
						if n := c.countAbsent(at, all); n > 0 {
							t.Errorf("%d series lack scrape %d after the conflict", n, scrape)
						}
					}
					if s := c.Status()[0]; s.Apart > 0 || s.Lag > 0 {
						t.Errorf("status in the end: %+v", s)
					}
				})
			})
		}
	}
	f(conflictRig{targets: 1, series: 200, stride: 200, canary: true}, 2*time.Second, 40)
	f(conflictRig{targets: 2, series: 100, stride: 10, canary: true}, 2*time.Second, 3)
	if !testenv.IsShort(t) {
		for scrapes := 4; scrapes < 10; scrapes++ {
			f(conflictRig{targets: 1, series: 30, stride: 10, canary: true, lead: time.Millisecond}, 5*time.Second, scrapes)
		}
		f(conflictRig{targets: 2, series: 100, stride: 10, canary: true, lead: time.Millisecond}, 2*time.Second, 40)
		f(conflictRig{targets: 5, series: 200, stride: 10, canary: true, lead: time.Millisecond}, 15*time.Second, 12)
	}
}

// recoveryTime is the time within which a single series is current after its conflict.
const recoveryTime = 65 * time.Second

// scrapeFor scrapes for the given time and returns the times.
func (c *conflictRig) scrapeFor(d time.Duration, contested func(target int) bool) (times []int64) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		times = append(times, c.scrapeAll(contested))
	}
	return times
}

// scrapeRepeatedly scrapes several times and returns the times.
func (c *conflictRig) scrapeRepeatedly(scrapes int, contested bool) (times []int64) {
	for range scrapes {
		times = append(times, c.scrapeAll(func(int) bool { return contested }))
	}
	return times
}

// The outage is only between divvy and the receiver, so the second writer continues.
func (c *conflictRig) startOutage() { c.rcv.setHandler(respondWith(http.StatusServiceUnavailable)) }

func (c *conflictRig) useStrictReceiver() {
	c.rcv.setHandler(func(w http.ResponseWriter, q request) bool { return c.model.Respond(w, q.header, q.points) })
}

// checkRecovery runs a history in which every tenth series has a second writer. The history returns
// the times of its scrapes after the conflict; these scrapes and the next two must arrive within
// recoveryTime.
func checkRecovery(t *testing.T, targets, series int, history func(*conflictRig) []int64) {
	for _, kind := range []receivers.Kind{receivers.Prometheus, receivers.Mimir} {
		t.Run(fmt.Sprint(kind.Name, "/", targets*series), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &conflictRig{targets: targets, series: series, stride: 10, canary: true, lead: time.Millisecond}
				c.modelRig = &modelRig{model: receivers.New(receivers.Config{Kind: kind}), interval: 15 * time.Second, rig: newRig(t, nil)}
				defer c.close()
				c.useStrictReceiver()
				after := append(history(c), c.scrapeRepeatedly(2, false)...)
				c.scrapeFor(recoveryTime, func(int) bool { return false })

				for scrape, at := range after {
					if n := c.countAbsent(at, func(int) bool { return true }); n > 0 {
						t.Errorf("%d series lack scrape %d after the conflict", n, scrape)
					}
				}
			})
		})
	}
}

// The number of series exceeds the budget of a lane's search.
func TestHundredsOfSingleSeriesRecoverAfterAConflict(t *testing.T) {
	checkRecovery(t, testenv.Pick(5, 20), 1000, func(c *conflictRig) []int64 {
		c.scrapeRepeatedly(4, true)
		return nil
	})
}

func TestSingleSeriesRecoverAfterASecondFault(t *testing.T) {
	f := func(name string, history func(*conflictRig) []int64) {
		t.Run(name, func(t *testing.T) {
			checkRecovery(t, 1, 30, history)
			if !testenv.IsShort(t) {
				checkRecovery(t, testenv.Pick(5, 10), testenv.Pick(200, 1000), history)
			}
		})
	}
	f("restart", func(c *conflictRig) []int64 {
		c.scrapeRepeatedly(12, true)
		c.stop()
		c.start()
		c.scrapeRepeatedly(6, true)
		return nil
	})
	f("outage within the conflict", func(c *conflictRig) []int64 {
		c.scrapeRepeatedly(6, true)
		c.startOutage()
		c.scrapeRepeatedly(12, true)
		c.useStrictReceiver()
		c.scrapeRepeatedly(2, true)
		return nil
	})
	f("conflict ends in an outage", func(c *conflictRig) []int64 {
		c.scrapeRepeatedly(6, true)
		c.startOutage()
		c.scrapeRepeatedly(6, true)
		valid := c.scrapeRepeatedly(6, false) // they share requests with rejected samples of their series
		c.useStrictReceiver()
		time.Sleep(c.interval)
		return valid
	})
	f("conflict begins in an outage", func(c *conflictRig) []int64 {
		c.scrapeRepeatedly(2, false)
		c.startOutage()
		c.scrapeRepeatedly(12, true)
		c.useStrictReceiver()
		c.scrapeRepeatedly(6, true)
		return nil
	})
}

// Series that recover while others stay in conflict are complete after recoveryTime.
func TestReleasedSeriesRecoverWhileOthersStayInConflict(t *testing.T) {
	f := func(name string, targets, series, scrapes int, released func(target, series int) bool) {
		for _, kind := range []receivers.Kind{receivers.Prometheus, receivers.Mimir} {
			t.Run(name+"/"+kind.Name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := &conflictRig{targets: targets, series: series, stride: 3, canary: true, lead: time.Millisecond}
					c.modelRig = &modelRig{model: receivers.New(receivers.Config{Kind: kind}), interval: 5 * time.Second, rig: newRig(t, nil)}
					defer c.close()
					c.useStrictReceiver()
					c.scrapeRepeatedly(scrapes, true)

					c.released = released
					c.scrapeFor(recoveryTime, func(int) bool { return true })
					after := c.scrapeRepeatedly(3, true)
					c.scrapeFor(recoveryTime/2, func(int) bool { return true })

					for scrape, at := range after {
						if n := c.countReleasedAbsent(at); n > 0 {
							t.Errorf("%d series lack scrape %d after their recovery", n, scrape)
						}
					}
				})
			})
		}
	}
	for _, one := range []int{0, 30, 147} {
		f(fmt.Sprint("only series ", one), 1, 150, 16, func(_, n int) bool { return n == one })
	}
	for _, one := range []int{0, 300, 747} {
		f(fmt.Sprint("series ", one, " among 250 of each target"), 2, 750, 16, func(_, n int) bool { return n == one })
	}
	f("one of three", 1, 9, 12, func(_, n int) bool { return n == 3 })
	for _, scrapes := range []int{6, 8, 9, 12} {
		f(fmt.Sprint("all but one after ", scrapes), testenv.Pick(4, 10), 180, scrapes, func(target, n int) bool { return target+n > 0 })
		f(fmt.Sprint("half after ", scrapes), testenv.Pick(4, 10), 180, scrapes, func(_, n int) bool { return n%2 == 0 })
	}
}

// countReleasedAbsent returns the number of released series that have no sample at the given time.
func (c *conflictRig) countReleasedAbsent(at int64) (absent int) {
	for target := range c.targets {
		for n, lset := range c.listSeries(target) {
			if c.released(target, n) && c.model.Written(lset.String(), at) == 0 {
				absent++
			}
		}
	}
	return absent
}

// The request with both series is always rejected, so the recovered one must be found alone.
func TestSeriesRecoversWhileAnotherStaysInConflict(t *testing.T) {
	forEachReceiver(t, receivers.Config{}, func(t *testing.T, r *modelRig) {
		r.scrape(2, 30)
		r.model.Reject(receivers.Rejection{Series: isOneOf(3), Cause: receivers.OutOfOrder})
		r.model.Reject(receivers.Rejection{Series: isOneOf(7), Cause: receivers.OutOfOrder, Until: time.Now().Add(time.Minute), Recovery: r.recovery})
		r.scrape(12, 30)
		before, at := r.Status()[0], time.Now().UnixMilli()
		r.scrape(1, 30)
		after := r.Status()[0]
		if r.model.Written(seriesLabels(7).String(), at) != 1 || after.Sent-before.Sent != 29 {
			t.Errorf("the recovered series was written %d times, and %d samples count as sent; want 1 and 29",
				r.model.Written(seriesLabels(7).String(), at), after.Sent-before.Sent)
		}
	})
}

// Two targets have the same job and instance, so their report series and some exposed series
// collide. Their other series lose no samples.
func TestTargetsWithEqualLabelsKeepTheirOwnSeries(t *testing.T) {
	const series = 150
	labelsOf := func(name string) labels.Labels {
		return labels.FromStrings("__name__", name, "instance", "a", "job", "kubelet")
	}
	f := func(kind receivers.Kind, lag int64, pause time.Duration, shared int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			g, m := newRig(t, nil), receivers.New(receivers.Config{Kind: kind})
			g.rcv.setHandler(func(w http.ResponseWriter, q request) bool { return m.Respond(w, q.header, q.points) })
			var own []receivers.Point
			for range 4 {
				now := time.Now().UnixMilli()
				for target := range int64(2) {
					b := telemetry.Batch{Epoch: g.Epoch()}
					add := func(name string) {
						b.Samples = append(b.Samples, telemetry.Sample{Handle: g.Resolve(labelsOf(name), nil), T: now - target*lag, V: float64(target)})
					}
					for n := range series {
						name := fmt.Sprint("m", n)
						if n >= shared {
							name += fmt.Sprint("_", target)
							own = append(own, receivers.Point{Series: labelsOf(name).String(), T: now - target*lag})
						}
						add(name)
					}
					add("scrape_samples_scraped")
					add("scrape_duration_seconds")
					if err := g.Append(&b); err != nil {
						t.Fatal(err)
					}
					time.Sleep(pause)
				}
				time.Sleep(15 * time.Second)
			}
			g.close()
			if lost := slices.DeleteFunc(own, func(p receivers.Point) bool { return m.Written(p.Series, p.T) > 0 }); len(lost) > 0 {
				t.Errorf("%s, %d ms and %s apart, %d shared series: %d samples are lost", kind.Name, lag, pause, shared, len(lost))
			}
		})
	}
	for _, kind := range []receivers.Kind{receivers.Prometheus, receivers.Mimir} {
		f(kind, 0, 0, 40)
		f(kind, 0, time.Second, 0)
		f(kind, 500, 0, 40)
		f(kind, 500, time.Second, 40)
	}
}

// A tenth of 500 series is rejected in every scrape.
func TestRejectedSeriesAreFoundWithFewRequests(t *testing.T) {
	rejected := func(series string) bool {
		h := fnv.New32a()
		fmt.Fprint(h, series)
		return h.Sum32()%10 == 0
	}
	for _, every := range []time.Duration{time.Second, 5 * time.Second} {
		for _, cause := range []receivers.Cause{receivers.OutOfOrder, receivers.Duplicate, receivers.BadLabel} {
			t.Run(fmt.Sprint(cause, "/", every), func(t *testing.T) {
				forEachReceiver(t, receivers.Config{Rejections: []receivers.Rejection{{Series: rejected, Cause: cause}}}, func(t *testing.T, r *modelRig) {
					r.interval = every
					scrapes := int(30 * time.Second / every)
					r.scrape(scrapes, 500)

					most := scrapes
					if r.recovery > 0 {
						most = 2*scrapes + 500 // all searches together are cheaper than a request for each series
					}
					if n := len(r.rcv.listRequests()); n > most {
						t.Errorf("%d requests for %d scrapes; want at most %d", n, scrapes, most)
					}
				})
			})
		}
	}
}

// Mimir returns 429 with Retry-After for a request above its burst size, however long the sender
// waits.
func TestRequestAboveTheBurstSizeArrivesInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.rcv.setHandler(func(w http.ResponseWriter, q request) bool {
			if len(q.points) <= 600 {
				w.WriteHeader(http.StatusNoContent)
				return true
			}
			w.Header().Set("Retry-After", "2")
			http.Error(w, "ingestion rate limit exceeded", http.StatusTooManyRequests)
			return false
		})
		for n := range 8 {
			g.appendMany(1, n, 2000)
			time.Sleep(15 * time.Second)
		}
		if s := g.Status()[0]; s.Backlog > 0 {
			t.Errorf("%d samples wait", s.Backlog)
		}
		g.close()
		checkInOrder(t, g.rcv.points(), 2000, 8)
	})
}

// At a slow receiver one search cannot examine all series, so the rest waits in a side queue.
func TestSecondConflictLosesNoHealthySeries(t *testing.T) {
	for _, latency := range []time.Duration{50 * time.Millisecond, 500 * time.Millisecond, time.Second} {
		t.Run(latency.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newModelRig(t, receivers.Config{Kind: receivers.Prometheus}, Message1)
				r.model.SetFault(receivers.Fault{Delay: latency})
				r.scrape(2, 1000)

				r.model.Reject(receivers.Rejection{Series: everyTenth})
				r.scrape(2, 1000)

				r.model.Reject(receivers.Rejection{Series: func(s string) bool { return strings.HasSuffix(s, `3"}`) }})
				r.scrape(12, 1000)

				r.close()
				if missing := r.model.Missing(); len(missing) > 0 {
					t.Errorf("%d healthy samples are missing, over %d s", len(missing), (missing[len(missing)-1].T-missing[0].T)/1000)
				}
			})
		})
	}
}
