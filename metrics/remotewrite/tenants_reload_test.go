package remotewrite

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
)

func (r *rig) updateEndpoints(list ...Endpoint) {
	r.t.Helper()
	r.cfg.Endpoints = list
	if err := r.Update(r.cfg); err != nil {
		r.t.Fatal(err)
	}
}

func TestABacklogKeepsItsTenantWhenTheRuleIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rule := relabel.DefaultRelabelConfig
		rule.TargetLabel = telemetry.TenantLabel
		rule.Replacement = "a"
		rule.NameValidationScheme = model.UTF8Validation

		g := newRig(t, func(c *Config) { c.Endpoints[0].Rules = []*relabel.Config{&rule} })
		defer g.close()
		store := newTenantStore(g.rcv)
		store.setFault("a", failWith(429))
		g.appendSamples(1, 0, 1, 2)
		advance(6 * time.Second)

		plain := g.cfg.Endpoints[0]
		plain.Rules = nil
		g.updateEndpoints(plain)
		g.appendSamples(1, 1, 1)
		advance(time.Second)

		// The next process sees no sample with a tenant.
		g.stop()
		store.setFault("a", nil)
		g.start()
		advance(6 * time.Second)

		if ofTenant, others := store.list("a"), store.list(""); len(ofTenant) != 2 || len(others) != 1 {
			t.Errorf("the tenant has %v, and the default tenant %v", ofTenant, others)
		}
	})
}

func TestTheBacklogOfTenantsWaitsForTheNameOfItsEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Name = "first"
			c.Drain = time.Second
		})
		defer g.close()
		store := newTenantStore(g.rcv)
		store.setFault("a", failWith(401))  // moves to a queue of its own
		store.setFault("bb", failWith(503)) // stays in the shared queue
		g.appendRound(0, 2, "a", "bb")
		advance(6 * time.Second)

		// fleet plan reports this number for a renamed or removed endpoint.
		if backlog := g.Status()[0].Backlog; backlog != 4 {
			t.Errorf("the backlog has %d samples; want 4", backlog)
		}

		first := g.cfg.Endpoints[0]
		renamed := first
		renamed.Name = "second"
		g.updateEndpoints(renamed)
		advance(10 * time.Second)

		store.setFault("a", nil)
		store.setFault("bb", nil)
		g.updateEndpoints(first)
		g.appendRound(1, 2, "a", "bb")
		advance(10 * time.Second)
		store.check(t, 2, 2, "a", "bb")
	})
}

func TestMoreDeniedTenantsThanQueuesDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Queue.BatchDeadline = time.Second
			c.Endpoints[0].Queue.MinBackoff = 5 * time.Second
			c.Endpoints[0].Queue.MaxLanes = 2
		})
		defer g.close()
		store := newTenantStore(g.rcv)

		var denied []string
		for i := range 110 {
			denied = append(denied, fmt.Sprint("t", i))
			store.setFault(denied[i], failWith(401))
		}

		const rounds = 3
		for n := range rounds {
			g.appendRound(n, 1, denied...)
			g.appendRound(n, 1, "a", "")
			advance(2 * time.Second)
			store.check(t, 1, n+1, "a", "")
		}

		for _, tenant := range denied {
			store.setFault(tenant, nil)
		}
		advance(time.Minute)
		store.check(t, 1, rounds, denied...)
	})
}
