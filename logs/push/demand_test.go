package push

import (
	"cmp"
	"crypto/rand"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

const smallQueue = 256 << 10

// readUnlessPaused appends a line of 2 KB for each tenant ten times a second, as a source that can read again
// does. It returns the number of these rounds.
func (fx *fixture) readUnlessPaused(d time.Duration, tenants ...string) (rounds int) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if fx.FindDemand() == telemetry.NeedsPause {
			continue
		}

		rounds++
		for _, tenant := range tenants {
			var text strings.Builder
			for text.Len() < 2000 {
				text.WriteString(rand.Text())
			}
			fx.appendLine(text.String(), "app", "shop", logs.LabelTenant, tenant)
		}
	}
	return rounds
}

func TestPauseForAFullQueueLosesNoLine(t *testing.T) {
	f := func(status, endpoints int, tenants ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, func(c *Config) {
				c.Endpoints[0].MaxBytes = smallQueue
				if endpoints == 2 {
					large := c.Endpoints[0]
					large.Name = "large"
					large.MaxBytes = 0
					c.Endpoints = append(c.Endpoints, large)
				}
			})
			defer fx.close()

			var isDown atomic.Bool
			fx.SetFault(func(*http.Request) int {
				if isDown.Load() {
					return status
				}
				return 0
			})

			rounds := fx.readUnlessPaused(3*time.Second, tenants...)
			isDown.Store(true)
			rounds += fx.readUnlessPaused(2*time.Minute, tenants...)
			isDown.Store(false)
			resumed := fx.readUnlessPaused(time.Minute, tenants...)
			time.Sleep(time.Minute)

			dropped := fx.Status()[0].Dropped[deliver.FullReason]
			if got, want := len(fx.Lines()), (rounds+resumed)*len(tenants); got != want || dropped > 0 || resumed == 0 {
				t.Errorf("%d, %q: %d of %d lines have arrived, %d are dropped; %d rounds followed", status, tenants, got, want, dropped, resumed)
			}
		})
	}

	for _, status := range []int{401, 429, 500, 503} {
		f(status, 1, "a")
	}
	f(503, 1, "a", "b", "c")
	f(503, 2, "a")
}

func TestBacklogsOfTenantsStallNoOtherAfterARestart(t *testing.T) {
	const hangs = 0

	f := func(status int, tenants ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBytes = 16 * smallQueue })
			defer fx.close()

			fx.SetFault(func(r *http.Request) int {
				if r.Header.Get(headerTenant) == "good" {
					return 0
				}
				if status == hangs {
					_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice a closed connection
					<-r.Context().Done()
				}
				return cmp.Or(status, http.StatusGatewayTimeout)
			})

			before := fx.readUnlessPaused(4*time.Minute, tenants...)
			fx.stop()
			fx.start()
			synctest.Wait()

			if after := fx.readUnlessPaused(time.Minute, tenants...); before < 2350 || after < 550 {
				t.Errorf("%d, %q: %d of 2400 rounds were read, and %d of 600 after the restart", status, tenants, before, after)
			}
		})
	}

	for _, status := range []int{503, hangs} {
		f(status, "good", "a")
		f(status, "good", "a", "b")
	}
}

func TestOutageOfAllTenantsPausesSourcesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBytes = 4 * smallQueue })
		defer fx.close()
		fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })

		fx.readUnlessPaused(time.Minute, "a", "b", "c")
		fx.stop()
		fx.start()
		synctest.Wait()

		if rounds := fx.readUnlessPaused(time.Minute, "a", "b", "c"); rounds > 0 {
			t.Errorf("%d rounds were read", rounds)
		}
	})
}

func TestFullQueueStallsNoWorkingEndpointOrTenant(t *testing.T) {
	f := func(status int, tenants ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, func(c *Config) {
				c.Endpoints[0].MaxBytes = smallQueue
				if len(tenants) == 1 {
					failing := c.Endpoints[0]
					failing.Name = "failing"
					failing.Headers = map[string]string{"X-Fails": "1"}
					c.Endpoints = append(c.Endpoints, failing)
				}
			})
			defer fx.close()

			fx.SetFault(func(r *http.Request) int {
				if r.Header.Get("X-Fails") != "" || r.Header.Get(headerTenant) == "bad" {
					return status
				}
				return 0
			})

			if rounds := fx.readUnlessPaused(time.Minute, tenants...); rounds < 550 {
				t.Errorf("%d, %q: only %d of 600 rounds were read", status, tenants, rounds)
			}
		})
	}

	for _, status := range []int{401, 429, 500, 503} {
		f(status, "good")
		f(status, "good", "bad")
	}
}
