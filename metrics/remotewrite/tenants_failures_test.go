package remotewrite

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailingTenantsAreReportedWhileOthersAreDelivered(t *testing.T) {
	for _, code := range []int{401, 429, 500} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, nil)
			defer g.close()
			store := newTenantStore(g.rcv)

			round := 0
			run := func(rounds int) {
				for range rounds {
					g.appendRound(round, 1, "a", "b", "c", "d", "healthy", "")
					advance(6 * time.Second)
					round++
				}
			}

			start := time.Now()
			for _, tenant := range []string{"a", "b", "c", "d"} {
				store.setFault(tenant, failWith(code))
			}
			run(8)

			f := g.Status()[0].FailingTenants
			if f == nil || f.Count != 4 || len(f.First) != 4 || f.Since.Sub(start) > 6*time.Second {
				t.Fatalf("%d: the failing tenants are %+v", code, f)
			}
			if first := f.First[0]; first.Name != "a" || !strings.Contains(first.Err, fmt.Sprint(code)) {
				t.Errorf("%d: the first one is %+v", code, first)
			}

			store.setFault(everyTenant, failWith(503))
			run(2)
			if s := g.Status()[0]; s.FailingTenants != nil || s.FailingSince.IsZero() {
				t.Errorf("%d: an outage is reported as %+v since %s", code, s.FailingTenants, s.FailingSince)
			}

			for _, tenant := range []string{"a", "b", "c", "d", everyTenant} {
				store.setFault(tenant, nil)
			}
			run(20)
			g.appendRound(round, 1, "healthy")
			advance(time.Second)
			if f := g.Status()[0].FailingTenants; f != nil {
				t.Errorf("%d: %+v fail after the recovery", code, f)
			}
		})
	}
}

func TestAnIdleTenantDoesNotHideAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		store := newTenantStore(g.rcv)

		g.appendRound(0, 1, "a", "idle")
		advance(6 * time.Second)

		store.setFault(everyTenant, failWith(503))
		g.appendRound(1, 1, "a")
		advance(20 * time.Second)
		if f := g.Status()[0].FailingTenants; f != nil {
			t.Errorf("an outage is reported as %+v", f)
		}
	})
}

func TestRaisingMaxTenantsEndsItsProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].MaxTenants = 1 })
		defer g.close()
		g.appendRound(0, 1, "a", "b")

		for _, limit := range []int{1, 2} {
			cfg := g.cfg
			cfg.Endpoints = []Endpoint{g.cfg.Endpoints[0]}
			cfg.Endpoints[0].MaxTenants = limit
			if err := g.Update(cfg); err != nil {
				t.Fatal(err)
			}

			_, err := g.Health()
			text := g.Status()[0].TenantErr
			wantProblem := limit == 1
			if (err != nil) != wantProblem || (text != "") != wantProblem {
				t.Errorf("with max_tenants = %d: %v, %q", limit, err, text)
			}
		}
	})
}

func TestTheAgeLimitDiscardsTheBacklogOfADeniedOrThrottledTenant(t *testing.T) {
	for _, code := range []int{401, 429} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.SampleMaxAge = 2 * time.Minute })
			defer g.close()
			store := newTenantStore(g.rcv)
			store.setFault("faulty", failWith(code))

			for range 5 {
				g.appendRound(int(time.Now().UnixMilli()), 1, "faulty", "a")
				advance(6 * time.Second)
			}
			advance(5 * time.Minute)

			s := g.Status()[0]
			if s.Backlog+s.Apart != 0 || s.FailingTenants != nil {
				t.Errorf("%d: %d and %d samples wait; %+v fail", code, s.Backlog, s.Apart, s.FailingTenants)
			}
		})
	}
}
