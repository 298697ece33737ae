package remotewrite

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

func TestEveryItemGoesToItsTenant(t *testing.T) {
	for _, message := range []string{Message1, Message2} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) {
				c.Endpoints[0].Message = message
				c.Endpoints[0].Headers = map[string]string{"x-scope-orgid": "static"}
				c.Endpoints[0].Metadata.Send = true
			})
			defer g.close()
			store := newTenantStore(g.rcv)

			b := telemetry.Batch{Epoch: g.Epoch()}
			for _, tenant := range []string{"a", "", "b"} {
				resolve := func(name string) telemetry.Handle {
					md := &telemetry.Metadata{Family: name, Type: model.MetricTypeGauge}
					return g.Resolve(withTenant(tenant, labels.FromStrings("__name__", name)), md)
				}
				h := resolve("m" + tenant)
				trace := exemplar.Exemplar{Labels: labels.FromStrings("id", "x"+tenant), Ts: 1, HasTs: true}
				b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: 1, V: 1})
				b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: 2, V: math.Float64frombits(value.StaleNaN)})
				b.Exemplars = append(b.Exemplars, telemetry.ExemplarSample{Handle: h, Exemplar: trace})
				b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: resolve("h" + tenant), T: 3, H: &histogram.Histogram{}})
			}
			if err := g.Append(&b); err != nil {
				t.Fatal(err)
			}
			advance(70 * time.Second)

			for header, tenant := range map[string]string{"a": "a", "b": "b", "static": ""} {
				var got []string
				for _, p := range store.list(header) {
					got = append(got, fmt.Sprint(p.Series, p.T, value.IsStaleNaN(p.V), p.H != nil, p.Exemplar))
				}
				slices.Sort(got)

				want := []string{
					`{__name__="h` + tenant + `"}3 false true`,
					`{__name__="m` + tenant + `"}1 false false`,
					`{__name__="m` + tenant + `"}1 false false{id="x` + tenant + `"}`,
					`{__name__="m` + tenant + `"}2 true false`,
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s, %s: %s", message, header, diff)
				}

				families := store.families[header]
				if message == Message1 && !slices.Equal(families, []string{"h" + tenant, "m" + tenant}) {
					t.Errorf("%s has the metadata of %q", header, families)
				}
			}
		})
	}
}

func TestInterleavedTenantsKeepTheirStartTimestamps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Message = Message2 })
		store := newTenantStore(g.rcv)

		tenants := []string{"a", "a", "b"}
		b := telemetry.Batch{Epoch: g.Epoch()}
		for i := range 150 {
			h := g.Resolve(withTenant(tenants[i%3], seriesLabels(i)), nil)
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: 1_700_000_000_000, V: float64(i)})
			if i%7 == 1 {
				b.Starts = append(b.Starts, telemetry.Start{Index: i, T: int64(i)})
			}
		}
		if err := g.Append(&b); err != nil {
			t.Fatal(err)
		}
		g.close()

		for tenant, want := range map[string]int{"a": 100, "b": 50} {
			points := store.list(tenant)
			if len(points) != want {
				t.Errorf("%s has %d samples; want %d", tenant, len(points), want)
			}

			for _, p := range points {
				i, start := int(p.V), int64(0)
				if i%7 == 1 {
					start = int64(i)
				}
				if tenants[i%3] != tenant || p.ST != start || p.Series != seriesLabels(i).String() {
					t.Errorf("%s has %+v", tenant, p)
				}
			}
		}
	})
}

func TestRulesAndExternalLabelsSelectTheTenantOfEachEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rule := relabel.DefaultRelabelConfig
		rule.SourceLabels = model.LabelNames{"n"}
		rule.TargetLabel = telemetry.TenantLabel
		rule.Replacement = "n$1"
		rule.NameValidationScheme = model.UTF8Validation

		g := newRig(t, func(c *Config) {
			c.ExternalLabels = labels.FromStrings(telemetry.TenantLabel, "external")
			c.Endpoints = append(c.Endpoints, Endpoint{Name: "second", URL: c.Endpoints[0].URL, Rules: []*relabel.Config{&rule}})
		})
		store := newTenantStore(g.rcv)
		g.appendSamples(1, 0, 1, 2)
		g.close()

		for tenant, want := range map[string]int{"external": 2, "n1": 1, "n2": 1, "": 0} {
			if got := len(store.list(tenant)); got != want {
				t.Errorf("tenant %q has %d samples; want %d", tenant, got, want)
			}
		}
	})
}

func TestSamplesOfATenantAreOnDiskSoonAndShareARequest(t *testing.T) {
	for _, message := range []string{Message1, Message2} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].Message = message })
			defer g.close()
			store := newTenantStore(g.rcv)

			for n := range 10 {
				g.appendRound(n, 2, "a", "bb")
				advance(250 * time.Millisecond)
				if queued := g.Status()[0].Backlog; queued != int64(4*(n+1)) {
					t.Fatalf("%d samples are queued after round %d", queued, n)
				}
			}

			advance(2750 * time.Millisecond)
			store.check(t, 2, 10, "a", "bb")
			if diff := cmp.Diff(map[string]int{"a": 1, "bb": 1}, store.requests); diff != "" {
				t.Error(diff)
			}

			start := time.Now()
			g.appendRound(10, 2, "a")
			if err := g.Delivered(t.Context()); err != nil || time.Since(start) > 100*time.Millisecond {
				t.Errorf("Delivered returns %v after %s", err, time.Since(start))
			}
			store.check(t, 2, 11, "a")
		})
	}
}

func TestAFaultyTenantDelaysNoOtherAndKeepsItsOrder(t *testing.T) {
	hang := func(w http.ResponseWriter, r request) bool {
		time.Sleep(40 * time.Second)
		return true
	}
	faults := map[string]tenantFault{"401": failWith(401), "429": failWith(429), "500": failWith(500), "503": failWith(503), "hang": hang}

	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig(t, func(c *Config) {
					c.Endpoints[0].Queue = Queue{Retry429: true, Capacity: 10, BatchDeadline: time.Second}
				})
				defer g.close()
				store := newTenantStore(g.rcv)
				store.setFault("faulty", fault)

				const rounds = 25
				for n := range rounds {
					g.appendRound(n, 3, "faulty", "a", "")
					advance(2 * time.Second)
					store.check(t, 3, n+1, "a", "")
				}

				first := g.Status()[0].Tenants[0]
				if first.Name != "faulty" || first.Backlog != 3*rounds || first.Err == "" || first.Retried == 0 {
					t.Errorf("the first tenant of the status is %+v", first)
				}

				store.setFault("faulty", nil)
				advance(2 * time.Minute)
				store.check(t, 3, rounds, "faulty")
			})
		})
	}
}

func TestMoreThrottledTenantsThanQueuesStayInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		store := newTenantStore(g.rcv)

		var tenants []string
		for i := range 105 {
			tenants = append(tenants, fmt.Sprint("t", i))
			store.setFault(tenants[i], failWith(429, "Retry-After", "12"))
		}

		for n := range 2 {
			g.appendRound(n, 1, append(tenants, "a")...)
			advance(6 * time.Second)
			store.check(t, 1, n+1, "a")
		}

		if s := g.Status()[0]; s.TenantCount != 106 || len(s.Tenants) != 20 || s.Tenants[19].Backlog != 2 {
			t.Errorf("the status lists %+v of %d tenants", s.Tenants, s.TenantCount)
		}

		for _, tenant := range tenants {
			store.setFault(tenant, nil)
		}
		advance(7 * time.Second)
		store.check(t, 1, 2, tenants...)
	})
}

func TestAnOutageGivesFewTenantsAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.MinBackoff = time.Second })
		defer g.close()
		store := newTenantStore(g.rcv)

		// The outage begins between the requests of one round.
		store.setFault(everyTenant, func(w http.ResponseWriter, r request) bool {
			if r.header.Get(telemetry.TenantHeader) != "last" {
				return failWith(503)(w, r)
			}
			time.Sleep(time.Millisecond)
			return false
		})

		var tenants []string
		for i := range 40 {
			tenants = append(tenants, fmt.Sprint("t", i))
		}
		g.appendRound(0, 1, append(tenants, "last")...)
		advance(30 * time.Second)
		if n := len(g.endpoint().ListTenantQueues(time.Now())); n > 10 {
			t.Errorf("%d tenants have a queue", n)
		}

		store.setFault(everyTenant, nil)
		advance(10 * time.Second)
		store.check(t, 1, 1, tenants...)
	})
}

func TestALargeTenantGetsConcurrentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.MaxSamples = 20 })
		defer g.close()
		store := newTenantStore(g.rcv)
		store.setFault("large", func(http.ResponseWriter, request) bool {
			time.Sleep(time.Second)
			return false
		})

		// One request at a time would need 200 s.
		for n := range 40 {
			g.appendRound(n, 100, "large")
			advance(time.Second)
		}
		advance(15 * time.Second)
		store.check(t, 100, 40, "large")
	})
}

func TestARejectedSeriesOfOneTenantIsDeliveredForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		store := newTenantStore(g.rcv)

		rejectSeries := func(w http.ResponseWriter, r request) bool {
			hasSeries := slices.ContainsFunc(r.points, func(p sinktest.Point) bool { return !strings.Contains(p.Series, `n="0"`) })
			if hasSeries {
				http.Error(w, "series limit exceeded", 400)
			}
			return hasSeries
		}
		store.setFault("bb", rejectSeries)
		store.setFault("ccc", rejectSeries)

		const rounds = 10
		for n := range rounds {
			g.appendRound(n, 4, "a", "bb", "ccc")
			advance(6 * time.Second)
			store.check(t, 4, n+1, "a")
		}
		store.check(t, 1, rounds, "bb", "ccc")

		store.setFault("bb", nil)
		store.setFault("ccc", nil)
		advance(3 * time.Minute)

		for _, s := range g.Status()[0].Tenants {
			points := store.list(s.Name)
			isForeign := func(p sinktest.Point) bool { return p.V != float64(len(s.Name)) }
			if s.Sent != int64(len(points)) || s.Sent+s.Dropped != 4*rounds || slices.ContainsFunc(points, isForeign) {
				t.Errorf("%+v has received %v", s, points)
			}
		}
	})
}

func TestAThrottledTenantLosesOnlyItsOwnSamplesToTheDiskBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const budget = 64 << 10
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].MaxBytes = budget
			c.Endpoints[0].Queue.Capacity = 10
			c.Endpoints[0].Queue.MaxSamples = 300 // records in memory survive the budget
			c.Endpoints[0].Queue.BatchDeadline = time.Second
		})
		defer g.close()
		store := newTenantStore(g.rcv)
		store.setFault("large", failWith(429))
		store.setFault("a", failWith(429))

		const rounds = 40
		for n := range rounds {
			g.appendRound(n, 300, "large")
			g.appendRound(n, 1, "a", "bb")
			advance(time.Second)
		}
		advance(2 * time.Second)

		if s := g.endpoint().Stats(); s.DiskBytes > budget || s.DroppedItems == 0 {
			t.Errorf("%d bytes are on disk, and %d samples were dropped", s.DiskBytes, s.DroppedItems)
		}
		store.setFault("a", nil)
		advance(10 * time.Second)
		store.check(t, 1, rounds, "a", "bb")
	})
}

func TestInvalidAndSurplusTenantsAreDroppedAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		registry := prometheus.NewRegistry()
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].MaxTenants = 2
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
			c.Registry = registry
		})
		defer g.close()
		store := newTenantStore(g.rcv)

		g.appendRound(0, 3, "a", "two\nlines", "bb", " a", "ccc", "")
		advance(6 * time.Second)
		store.check(t, 3, 1, "a", "bb", "")

		s := g.Status()[0]
		if diff := cmp.Diff(map[string]int64{invalidTenant: 6, tooManyTenants: 3}, s.Dropped); diff != "" {
			t.Error(diff)
		}
		_, err := g.Health()
		for _, text := range []string{s.TenantErr, fmt.Sprint(err), log.String()} {
			if !strings.Contains(text, "max_tenants is 2: raise it") {
				t.Errorf("%q does not name the limit", text)
			}
		}
		if !strings.Contains(log.String(), "cannot be sent in a header") {
			t.Errorf("%q does not name the invalid tenant", log.String())
		}
		if n := testutil.CollectAndCount(registry, "divvy_remote_tenant_sent_samples_total"); n != 2 {
			t.Errorf("%d tenants have metrics; want 2", n)
		}

		advance(tenantTTL + 2*time.Minute)
		g.appendRound(0, 3, "ccc")
		advance(6 * time.Second)
		store.check(t, 3, 1, "ccc")
		if _, err := g.Health(); err != nil || g.Status()[0].TenantCount != 1 {
			t.Errorf("after the expiry: %v, %+v", err, g.Status()[0].Tenants)
		}
	})
}

// Older versions send the queue of an endpoint with its static headers, and skip directories with a dot.
func TestOnlySamplesWithATenantAreStoredInTheNewDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Name = "out" })
		defer g.rcv.close()
		g.rcv.setHandler(respondWith(503))

		g.appendRound(0, 1, "")
		advance(time.Second)
		if names, _ := g.disk.List("log/tenants.v1/out"); len(names) > 0 {
			t.Errorf("%q exist without a tenant", names)
		}

		g.appendRound(1, 2, "", "a")
		g.stop()

		for dir, want := range map[string]int64{"log/out": 3, "log/tenants.v1/out": 2} {
			q, err := queue.Open(queue.Config{FS: g.disk, Dir: dir})
			if err != nil {
				t.Fatal(err)
			}
			if got := q.Stats().Items; got != want {
				t.Errorf("%s has %d samples; want %d", dir, got, want)
			}
			_ = q.Close()
		}
	})
}

func TestQueuedAndHeldSamplesKeepTheirTenantsThroughACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		store := newTenantStore(g.rcv)
		store.setFault(everyTenant, failWith(503))

		g.appendRound(0, 1, "a", "")
		held := telemetry.Batch{Epoch: g.Epoch()}
		for _, tenant := range []string{"a", ""} {
			h := g.Resolve(withTenant(tenant, seriesLabels(0)), nil)
			held.Samples = append(held.Samples, telemetry.Sample{Handle: h, T: 1, V: float64(len(tenant))})
		}
		g.SaveCopy(&held)
		advance(time.Second)

		g.cfg.FS = g.disk.Crash()
		g.stop()
		store.setFault(everyTenant, nil)
		g.start()
		advance(time.Second)
		store.check(t, 1, 2, "a", "")
	})
}

func FuzzTenantRecord(f *testing.F) {
	f.Add(kindTenant|wire.KindWrite1, []byte("\x01a\x00\x00\x00\x00"))
	f.Add(kindTenant|wire.KindWrite2, []byte("\x05ab"))
	f.Add(kindTenant|wire.KindWrite1, []byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Add(kindTenant|wire.KindMetadata1, []byte("\x00"))
	f.Add(wire.KindWrite1, []byte("\x01a"))

	f.Fuzz(func(t *testing.T, kind uint8, payload []byte) {
		tenant, rest, err := cutTenant(queue.Record{Kind: kind, Payload: payload})
		if err != nil {
			return
		}

		again, same, err := cutTenant(addTenant(string(tenant), rest))
		isSame := bytes.Equal(again, tenant) && same.Kind == rest.Kind && bytes.Equal(same.Payload, rest.Payload)
		if err != nil || !isSame || len(tenant) == 0 {
			t.Errorf("tenant %q becomes %q, %v", tenant, again, err)
		}
	})
}
