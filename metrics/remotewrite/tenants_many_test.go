package remotewrite

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// throttle returns the names of n tenants, which get 429 until restore is called.
func (s *tenantStore) throttle(n int) (tenants []string) {
	for i := range n {
		tenants = append(tenants, fmt.Sprint("t", i))
		s.setFault(tenants[i], failWith(429, "Retry-After", "4"))
	}
	return tenants
}

func (s *tenantStore) restore(tenants []string) {
	for _, tenant := range tenants {
		s.setFault(tenant, nil)
	}
}

// checkOnce is like check for one series, and allows no duplicates.
func (s *tenantStore) checkOnce(t *testing.T, rounds int, tenants ...string) {
	t.Helper()
	for _, tenant := range tenants {
		points := s.list(tenant)
		checkInOrder(t, points, 1, rounds)
		if len(points) != rounds {
			t.Fatalf("tenant %q has %d samples; want %d", tenant, len(points), rounds)
		}
	}
}

func (r *rig) countTenantQueues() int {
	return len(r.endpoint().ListTenantQueues(time.Now()))
}

func TestManyTenantQueuesAreHandedOverQuickly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenantCluster(t)
		defer c.rcv.close()
		tenants := c.store.throttle(130)

		c.callDelay = 100 * time.Millisecond
		a := c.start("a", vfs.NewMem())

		for n := range 3 {
			a.appendRound(n, 1, append(tenants, "healthy")...)
			advance(6 * time.Second)
		}
		advance(time.Second)
		if n := a.countTenantQueues(); n != len(tenants) {
			t.Fatalf("%d tenants have a queue", n)
		}

		b := c.start("b", vfs.NewMem())
		defer c.stop(b)
		advance(time.Second)
		if n := c.messages.Load(); n > 40 {
			t.Errorf("%d messages were sent within a second", n)
		}

		// One queue after the other would need 26 s.
		start := time.Now()
		c.stop(a)
		if s := a.Status()[0]; s.Backlog > 0 || time.Since(start) > 7*time.Second {
			t.Errorf("a keeps %d samples after %s", s.Backlog, time.Since(start))
		}

		b.appendRound(3, 1, tenants...)
		c.store.restore(tenants)
		advance(12 * time.Second)
		c.store.checkOnce(t, 4, tenants...)
	})
}

func TestARestartWithManyThrottledTenantsRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		store := newTenantStore(g.rcv)
		throttled := store.throttle(130)
		all := append(throttled, "healthy")

		for n := range 3 {
			g.appendRound(n, 1, all...)
			advance(6 * time.Second)
		}

		g.stop()
		store.restore(throttled)
		g.start()
		advance(6 * time.Second)
		store.checkOnce(t, 3, all...)
	})
}

func TestAWrongPasswordGivesFewTenantsAQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.MinBackoff = 4 * time.Second })
		defer g.close()
		store := newTenantStore(g.rcv)

		tenants := store.throttle(130)
		store.restore(tenants)
		g.appendRound(0, 1, tenants...)
		advance(6 * time.Second)

		store.setFault(everyTenant, failWith(401))
		g.appendRound(1, 1, tenants...)
		advance(12 * time.Second)
		if n := g.countTenantQueues(); n != 100 {
			t.Errorf("%d tenants have a queue", n)
		}

		store.setFault(everyTenant, nil)
		advance(20 * time.Second)
		store.checkOnce(t, 2, tenants...)
	})
}

func TestATenantWhoseQueueCannotBeCreatedStaysInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		store := newTenantStore(g.rcv)
		throttled := store.throttle(1)

		g.disk.Intercept(func(op vfs.Op) error {
			if strings.Contains(fmt.Sprint(op), ".tenants") {
				return errors.New("too many open files")
			}
			return nil
		})
		for n := range 3 {
			g.appendRound(n, 1, throttled[0], "healthy")
			advance(6 * time.Second)
			store.checkOnce(t, n+1, "healthy")
		}

		store.restore(throttled)
		advance(8 * time.Second)
		store.checkOnce(t, 3, throttled...)
	})
}

func TestAnotherTenantDoesNotEndAFailureInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		g := newRig(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		store := newTenantStore(g.rcv)
		store.setFault("faulty", failWith(503))

		for n := range 12 {
			g.appendRound(n, 1, "faulty")
			advance(500 * time.Millisecond)
			g.appendRound(n, 1, "healthy")
		}
		advance(15 * time.Second)
		store.setFault("faulty", nil)
		advance(10 * time.Second)
		g.close()

		recoveries := 0
		for line := range strings.Lines(log.String()) {
			if !strings.Contains(line, "accepts samples again") {
				continue
			}

			recoveries++
			if !strings.Contains(line, "tenant=faulty") {
				t.Errorf("the log has %q", line)
			}
		}
		if recoveries != 1 {
			t.Errorf("the log has %d recoveries:\n%s", recoveries, &log)
		}
	})
}
