package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A rig is a running Writer and its receiver. It must be used in a synctest bubble.
type rig struct {
	*Writer
	t    *testing.T
	rcv  *receiver
	disk *vfs.Mem
	cfg  Config
	stop func()
}

// newRig runs a Writer with one endpoint, changed by edit.
func newRig(t *testing.T, edit func(*Config)) *rig {
	t.Helper()
	g := &rig{t: t, rcv: newReceiver(t), disk: vfs.NewMem()}
	g.cfg = Config{
		Endpoints: []Endpoint{{
			URL: g.rcv.url, Exemplars: true, NativeHistograms: true,
			Queue: Queue{Retry429: true},
		}},
		Dir: "log", FS: g.disk, Drain: time.Minute, Dial: g.rcv.dial,
	}
	if edit != nil {
		edit(&g.cfg)
	}
	g.start()
	return g
}

// start runs a Writer on the rig's disk.
func (r *rig) start() {
	r.t.Helper()
	w, err := New(r.cfg)
	if err != nil {
		r.t.Fatal(err)
	}
	r.Writer = w
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.Run(ctx)
	}()
	r.stop = func() {
		cancel()
		<-done
	}
}

// close stops the Writer and the receiver.
func (r *rig) close() {
	r.stop()
	r.rcv.close()
}

// appendSamples appends a sample with timestamp and value n to each of the given series.
func (r *rig) appendSamples(key uint64, n int, series ...int) {
	r.t.Helper()
	var b telemetry.Batch
	b.Key, b.Epoch = key, r.Epoch()
	for _, i := range series {
		h := r.Resolve(seriesLabels(i), nil)
		b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: int64(n), V: float64(n)})
	}
	if err := r.Append(&b); err != nil {
		r.t.Errorf("append: %v", err)
	}
}

func seriesLabels(i int) labels.Labels {
	return labels.FromStrings("__name__", "m", "job", "test", "n", fmt.Sprint(i))
}

// timesBySeries returns the times of the points of each series, in order.
func timesBySeries(points []sinktest.Point) map[string][]int64 {
	by := map[string][]int64{}
	for _, p := range points {
		by[p.Series] = append(by[p.Series], p.T)
	}
	return by
}

// checkInOrder checks that the given number of series arrived, each with the timestamps 0 to n-1 in
// order. Duplicates are allowed.
func checkInOrder(t *testing.T, points []sinktest.Point, series, n int) {
	t.Helper()
	by := timesBySeries(points)
	if len(by) != series {
		t.Errorf("%d series arrived; want %d", len(by), series)
	}
	for name, times := range by {
		next := int64(0)
		for _, at := range times {
			if at > next {
				t.Fatalf("%s: %d came before %d", name, at, next)
			}
			next = max(next, at+1)
		}
		if next != int64(n) {
			t.Fatalf("%s: the last is %d; want %d", name, next-1, n-1)
		}
	}
}

func TestWriterIsASink(t *testing.T) {
	for _, message := range []string{Message1, Message2} {
		t.Run(message, func(t *testing.T) {
			sinktest.TestSink(t, func(t *testing.T) sinktest.Fixture {
				g := newRig(t, func(c *Config) { c.Endpoints[0].Message = message })
				external := 0
				change := func() {
					// An external label that every series already has changes only the epoch.
					external++
					g.cfg.ExternalLabels = labels.FromStrings("n", fmt.Sprint(external))
					if err := g.Update(g.cfg); err != nil {
						t.Error(err)
					}
				}
				return sinktest.Fixture{Sink: g, Change: change, Received: func() []sinktest.Point {
					g.close()
					return g.rcv.points()
				}}
			})
		})
	}
}

// A sample is on disk 250 ms after it was appended, without a Flush.
func TestCommitsWithinAQuarterOfASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		g.appendSamples(1, 0, 1)
		synctest.Sleep(249 * time.Millisecond)
		if n := len(g.rcv.points()); n != 0 {
			t.Errorf("%d samples were sent after 249 ms; want them grouped", n)
		}
		synctest.Sleep(time.Millisecond)
		if n := len(g.rcv.points()); n != 1 {
			t.Errorf("%d samples were sent after 250 ms; want 1", n)
		}
	})
}

func TestAppendSucceedsBeforeRunAndFailsAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rcv := newReceiver(t)
		defer rcv.close()
		w, err := New(Config{Endpoints: []Endpoint{{URL: rcv.url}}, FS: vfs.NewMem(), Dial: rcv.dial, Drain: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		h := w.Resolve(seriesLabels(1), nil)
		if err := w.Append(&telemetry.Batch{Epoch: w.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: 1}}}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		w.Run(ctx)
		err = w.Append(&telemetry.Batch{Epoch: w.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: 2}}})
		if !errors.Is(err, errStopped) {
			t.Errorf("append after Run: %v; want %v", err, errStopped)
		}
	})
}

func TestExternalLabelsAndRules(t *testing.T) {
	f := func(external labels.Labels, lset labels.Labels, want string) {
		t.Helper()
		got := AddExternalLabels(lset, external)
		if got.String() != want {
			t.Errorf("%s and external %s give %s; want %s", lset, external, got, want)
		}
	}
	f(labels.EmptyLabels(), labels.FromStrings("a", "1"), `{a="1"}`)
	f(labels.FromStrings("b", "2"), labels.FromStrings("a", "1"), `{a="1", b="2"}`)
	f(labels.FromStrings("a", "2"), labels.FromStrings("a", "1"), `{a="1"}`)
	f(labels.FromStrings("a", "2", "z", "9"), labels.FromStrings("b", "1"), `{a="2", b="1", z="9"}`)
}

func TestEveryEndpointHasItsOwnRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := newReceiver(t)
		other.url = "http://other/push"
		defer other.close()
		g := newRig(t, func(c *Config) {
			first := c.Dial
			c.Dial = nil
			c.Dial = func(ctx context.Context, network, addr string) (conn, error) {
				if addr == "other:80" {
					return other.dial(ctx, network, addr)
				}
				return first(ctx, network, addr)
			}
			c.Endpoints = append(c.Endpoints, Endpoint{URL: other.url, Rules: dropRule("n", "1")})
		})
		g.appendSamples(1, 0, 1, 2)
		g.close()
		names := func(r *receiver) (list []string) {
			for _, p := range r.points() {
				list = append(list, p.Series)
			}
			return list
		}
		want := [][]string{{seriesLabels(1).String(), seriesLabels(2).String()}, {seriesLabels(2).String()}}
		if diff := cmp.Diff(want, [][]string{names(g.rcv), names(other)}); diff != "" {
			t.Errorf("series at the endpoints (-want +got):\n%s", diff)
		}
	})
}

// A changed endpoint keeps its queue and sends it with the new settings. No sample from before or
// after the update is lost.
func TestUpdateLosesNoSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.rcv.setHandler(respondWith(500))
		n := 0
		steps := func(k int) {
			for range k {
				g.appendSamples(1, n, 1, 2, 3)
				n++
				time.Sleep(100 * time.Millisecond)
			}
		}
		steps(20)
		for i, edit := range []func(*Endpoint){
			func(e *Endpoint) { e.Headers = map[string]string{"X-Tenant": "a"} },
			func(e *Endpoint) { e.Queue.MinLanes = 4 },
			func(e *Endpoint) { e.Message = Message2 },
			func(e *Endpoint) { e.Rules = dropRule("n", "none") },
			func(e *Endpoint) { e.Timeout = time.Second },
		} {
			edit(&g.cfg.Endpoints[0])
			if err := g.Update(g.cfg); err != nil {
				t.Fatalf("update %d: %v", i, err)
			}
			steps(20)
		}
		g.rcv.setHandler(nil)
		g.close()
		checkInOrder(t, g.rcv.points(), 3, n)
		last := g.rcv.listRequests()
		if got := last[len(last)-1].header.Get("X-Tenant"); got != "a" {
			t.Errorf("header of the last request is %q; want that of the update", got)
		}
	})
}

func TestNamedEndpointKeepsQueueWhenURLChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Name = "main"
			c.Drain = time.Second
		})
		g.rcv.setHandler(respondWith(500))
		g.appendSamples(1, 0, 1)
		time.Sleep(time.Second)
		g.cfg.Endpoints[0].URL = "http://elsewhere/push"
		if err := g.Update(g.cfg); err != nil {
			t.Fatal(err)
		}
		g.appendSamples(1, 1, 1)
		time.Sleep(10 * time.Second)
		g.rcv.setHandler(nil)
		g.close()
		checkInOrder(t, g.rcv.points(), 1, 2)
	})
}

func TestCountsSurviveURLChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Name = "" })
		defer g.close()
		synctest.Wait() // until Run has opened the queue

		for i, url := range []string{"http://elsewhere/push", g.cfg.Endpoints[0].URL, "http://third/push"} {
			g.appendSamples(1, i, 1)
			g.cfg.Endpoints[0].URL = url
			if err := g.Update(g.cfg); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)

			if s := g.Status()[0]; s.Sent != 0 || s.Removed.Sent != int64(i+1) {
				t.Errorf("after %d samples, %s has sent %d, and the removed endpoints %+v", i+1, url, s.Sent, s.Removed)
			}
		}
	})
}

// A removed endpoint leaves its backlog on disk and delivers it when it is added again.
func TestRemovedEndpointKeepsItsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Drain = time.Second })
		g.rcv.setHandler(respondWith(500))
		g.appendSamples(1, 0, 1)
		time.Sleep(time.Second)
		without := g.cfg
		without.Endpoints = nil
		if err := g.Update(without); err != nil {
			t.Fatal(err)
		}
		if h := g.Resolve(seriesLabels(1), nil); h != telemetry.Dropped {
			t.Errorf("handle %x without endpoints; want Dropped", h)
		}
		time.Sleep(time.Minute)
		g.rcv.setHandler(nil)
		if err := g.Update(g.cfg); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		g.close()
		checkInOrder(t, g.rcv.points(), 1, 1)
	})
}

func TestUpdateWithEqualConfigIsNoOp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Rules = dropRule("n", "1") })
		defer g.close()
		before, client := g.Epoch(), g.endpoint().Client()
		g.cfg.Endpoints[0].Rules = dropRule("n", "1")
		if err := g.Update(g.cfg); err != nil {
			t.Fatal(err)
		}
		if g.Epoch() != before {
			t.Error("the epoch changed")
		}
		if g.endpoint().Client() != client {
			t.Error("the client was replaced")
		}
	})
}

// An endpoint that replaces another one registers metrics with the same labels.
func TestReplacedEndpointHasMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		g := newRig(t, func(c *Config) { c.Registry = registry })
		defer g.close()
		count := func() int {
			list, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			return len(list)
		}
		before := count()
		g.cfg.Endpoints[0].MaxBytes = 1 << 30
		if err := g.Update(g.cfg); err != nil {
			t.Fatal(err)
		}
		if after := count(); after != before {
			t.Errorf("%d metrics before, %d after", before, after)
		}
	})
}

func TestInvalidUpdateIsRejectedAtomically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		before := g.Epoch()
		bad := g.cfg
		bad.Endpoints = []Endpoint{{URL: "http://new/"}, {URL: "ftp://x"}}
		if err := g.Update(bad); err == nil {
			t.Fatal("no error")
		}
		if g.Epoch() != before || len(g.Status()) != 1 {
			t.Error("the epoch or the endpoints changed")
		}
	})
}

func TestOldGenerationsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		h := g.Resolve(seriesLabels(1), nil)
		g.cfg.ExternalLabels = labels.FromStrings("x", "1")
		if err := g.Update(g.cfg); err != nil {
			t.Fatal(err)
		}
		if n := len(g.state.Load().older); n != 1 {
			t.Fatalf("%d older generations; want 1", n)
		}
		g.Release([]telemetry.Handle{h})
		if n := len(g.state.Load().older); n != 0 {
			t.Errorf("%d older generations after the release; want none", n)
		}
	})
}

// The samples that draining leaves behind are delivered after the next start.
func TestDrainStopsEarlyIfReceiverKeepsFailing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.rcv.setHandler(respondWith(503))
		for n := range 10 {
			g.appendSamples(1, n, 1)
		}
		time.Sleep(time.Minute)
		start := time.Now()
		g.stop()
		if took := time.Since(start); took > 10*time.Second || took < (3*time.Second) {
			t.Errorf("draining took %s; want 3s to 10s", took)
		}
		if n := len(g.rcv.points()); n != 0 {
			t.Errorf("%d samples arrived", n)
		}
		g.rcv.setHandler(nil)
		g.start()
		time.Sleep(time.Second)
		g.close()
		checkInOrder(t, g.rcv.points(), 1, 10)
	})
}

// A receiver that recovers during draining gets the backlog.
func TestDrainOutlivesARestartOfTheReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.rcv.setHandler(respondWith(503))
		g.appendSamples(1, 0, 1)
		time.Sleep(time.Minute)
		back := time.AfterFunc(2*time.Second, func() { g.rcv.setHandler(nil) })
		defer back.Stop()
		g.close()
		checkInOrder(t, g.rcv.points(), 1, 1)
	})
}

func TestValidateEndpoints(t *testing.T) {
	f := func(wantErr bool, list ...Endpoint) {
		t.Helper()
		if err := (Config{Endpoints: list}).Validate(); (err != nil) != wantErr {
			t.Errorf("validate: %v; want an error: %v", err, wantErr)
		}
	}
	f(false)
	f(false, Endpoint{URL: "http://a/"}, Endpoint{URL: "http://b/"})
	f(false, Endpoint{URL: "http://a/", Name: "x"}, Endpoint{URL: "http://a/", Name: "y"})
	f(true, Endpoint{URL: "http://a/"}, Endpoint{URL: "http://a/"})
	f(true, Endpoint{URL: "http://a/", Name: "x"}, Endpoint{URL: "http://b/", Name: "x"})
	f(true, Endpoint{URL: "a"})
	f(true, Endpoint{URL: "http://a/", Message: "other"})
	f(true, Endpoint{URL: "http://a/", Headers: map[string]string{"content-type": "x"}})
	f(true, Endpoint{URL: "http://a/", Queue: Queue{MinLanes: 5, MaxLanes: 2}})
	f(true, Endpoint{URL: "http://a/", Queue: Queue{MaxSamples: -1}})
	f(true, Endpoint{URL: "http://a/", Queue: Queue{MinBackoff: -time.Minute}})
}

// These settings would make every request fail or hang.
func TestValidateRejectsUnusableSettings(t *testing.T) {
	f := func(part string, c Config) {
		t.Helper()
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("validate: %v; want %q in it", err, part)
		}
	}
	one := func(e Endpoint) Config {
		e.URL = "http://a/"
		return Config{Endpoints: []Endpoint{e}}
	}
	f("remote_timeout is -1s", one(Endpoint{Timeout: -time.Second}))
	f("send_interval is -1s", one(Endpoint{Metadata: Metadata{Interval: -time.Second}}))
	f("sample_age_limit is -1s", one(Endpoint{Queue: Queue{SampleMaxAge: -time.Second}}))
	f("max_shards ≤ 32768", one(Endpoint{Queue: Queue{MaxLanes: 40_000}}))
	f(`the name ""`, Config{ExternalLabels: labels.FromMap(map[string]string{"": "x"})})
	f(`the name "a\xff"`, Config{ExternalLabels: labels.FromStrings("a\xff", "x")})
	f(`not UTF-8: "\xff"`, Config{ExternalLabels: labels.FromStrings("a", "\xff")})
}

func TestEveryNameHasADirectory(t *testing.T) {
	seen := map[string]string{}
	for _, name := range []string{"a", "a/b", "a%2Fb", "..", ".", "a.b", "A", "ä", "a b"} {
		dir := Endpoint{Name: name}.toPlace().Dir("root")
		if before, taken := seen[dir]; taken {
			t.Errorf("%q and %q share %s", before, name, dir)
		}
		if len(dir) <= len("root/") || dir[:5] != "root/" {
			t.Errorf("%q is in %s", name, dir)
		}
		seen[dir] = name
	}
}

// The queue is never opened, so the samples accumulate in memory.
func TestAppendFailsAbovePendingLimit(t *testing.T) {
	w, err := New(Config{Endpoints: []Endpoint{{URL: "http://a/"}}})
	if err != nil {
		t.Fatal(err)
	}
	h := w.Resolve(labels.FromStrings("a", string(make([]byte, 1<<20))), nil)
	for n := range math.MaxInt16 {
		err := w.Append(&telemetry.Batch{Epoch: w.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: int64(n)}}})
		if errors.Is(err, errBusy) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Error("Append never returned errBusy")
}
