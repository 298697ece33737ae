package push

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/vfs"
)

// A tenant that is rate-limited or forbidden does not delay another. Its lines arrive in order once
// they are accepted, even after a restart.
func TestRejectedTenantDoesNotDelayOthers(t *testing.T) {
	f := func(name string, rejected string, status int, restart bool) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newFixture(t, func(c *Config) { c.Endpoints[0].BatchBytes, c.Drain = 2000, time.Second })
				n, late := 0, time.Duration(0)
				step := func(d time.Duration) {
					for end := time.Now().Add(d); time.Now().Before(end); n++ {
						for s := range 8 {
							tenant := []string{"a", "b"}[s/4]
							fx.appendLine(fmt.Sprintf("%d %d %s", s, n, strings.Repeat("x", 600)), "pod", fmt.Sprint(s), "__tenant_id__", tenant)
						}
						time.Sleep(3 * time.Second)
					}
				}
				step(10 * time.Second)
				fx.SetFault(func(r *http.Request) int {
					if strings.Contains(rejected, r.Header.Get("X-Scope-OrgID")) {
						return status
					}
					return 0
				})
				step(10 * time.Minute)
				if restart {
					fx.stop()
					fx.start()
					step(2 * time.Minute)
				}
				fx.checkHealth(": the receiver has accepted no lines")
				if _, err := fx.Health(); condition.FromError(err).Code != condition.WriterBlocked {
					t.Errorf("%v lacks its code", err)
				}
				if failing := fx.Status()[0].FailingTenants; failing.Has("a") != (rejected == "a") || failing.Has("b") {
					t.Errorf("the failing tenants are %+v", failing)
				}
				fx.SetFault(nil)
				step(10 * time.Minute)
				fx.close()
				next := map[string]int{}
				for _, l := range fx.Lines() {
					if l.Tenant == "b" {
						late = max(late, l.ReceivedAt.Sub(l.Time))
					}
					stream, rest, _ := strings.Cut(l.Text, " ")
					if number, _, _ := strings.Cut(rest, " "); number != fmt.Sprint(next[stream]) {
						t.Fatalf("stream %s: got line %s; want %d", stream, number, next[stream])
					}
					next[stream]++
				}
				if (rejected == "a" && late > 2*time.Second) || len(fx.Lines()) != 8*n {
					t.Errorf("%d of %d lines arrived, those of b up to %s late", len(fx.Lines()), 8*n, late)
				}
			})
		})
	}
	f("limited", "a", http.StatusTooManyRequests, false)
	f("forbidden", "a", http.StatusForbidden, false)
	f("restart", "a", http.StatusTooManyRequests, true)
	f("wrong password", "ab", http.StatusUnauthorized, false)
}

// A single tenant needs no separate queue, however it is configured.
func TestSingleTenantHasOneQueue(t *testing.T) {
	for _, edit := range []func(*Config){
		func(c *Config) { c.Endpoints[0].Tenant = "home" },
		func(c *Config) { c.ExternalLabels = map[string]string{"__tenant_id__": "home"} },
	} {
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, edit)
			fx.SetFault(func(*http.Request) int { return http.StatusTooManyRequests })
			for n := range 100 {
				fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
				time.Sleep(time.Second)
			}
			if names, _ := fx.cfg.FS.List(fx.cfg.Endpoints[0].toPlace().Dir("log") + ".tenants"); len(names) != 0 {
				t.Errorf("queues of tenants: %q", names)
			}
			fx.SetFault(nil)
			time.Sleep(5 * time.Minute)
			fx.close()
			fx.checkOrder(1, 100)
			if tenant := fx.Lines()[0].Tenant; tenant != "home" {
				t.Errorf("they are of tenant %q", tenant)
			}
		})
	}
}

// Lines that move to a tenant's queue while the disk is full survive a kill.
func TestMoveToTenantQueueSurvivesFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		fx := newFixture(t, func(c *Config) { c.FS, c.Drain = disk, 0 })
		fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
		for n := range 20 {
			for s := range 2 {
				fx.appendLine(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s), "__tenant_id__", fmt.Sprint(s))
			}
		}
		time.Sleep(time.Minute)
		disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write && strings.HasSuffix(op.Name, ".log") {
				return errors.New("no space left")
			}
			return nil
		})
		fx.SetFault(func(*http.Request) int { return http.StatusTooManyRequests })
		time.Sleep(10 * time.Minute)
		after := disk.Crash()
		fx.close()

		next := newFixture(t, func(c *Config) { c.FS = after })
		time.Sleep(time.Minute)
		next.close()
		next.checkOrder(2, 20)
	})
}
