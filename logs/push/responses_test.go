package push

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// The receiver responds with 500 to every request that contains one particular line. No other
// traffic shows that the receiver is healthy.
func TestLineThatMakesTheReceiverFailDoesNotStopItsStream(t *testing.T) {
	for _, quiet := range []time.Duration{0, time.Minute, 30 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBackoff = 2 * time.Second })
			defer fx.close()
			fx.setIntercept(func(w http.ResponseWriter, body []byte) bool {
				if !bytes.Contains(body, []byte("poison")) {
					return false
				}
				http.Error(w, "normalization resulted in an invalid name", http.StatusInternalServerError)
				return true
			})
			fx.appendLine("0 0", "pod", "a")
			time.Sleep(quiet)
			poison := fx.newEntry("odd", "pod", "a")
			poison.Meta = labels.FromStrings("poison", "x")
			if err := fx.Append(t.Context(), []logs.Entry{poison}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(quiet)
			for n := 1; n < 20; n++ {
				fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
				time.Sleep(time.Second)
			}
			time.Sleep(30 * time.Second)
			if s := fx.Status()[0]; len(fx.Lines()) != 20 || s.Apart == 0 || s.Lag == 0 || len(s.Dropped) > 0 {
				t.Errorf("after a pause of %s: %d of 20 lines have arrived; status %+v", quiet, len(fx.Lines()), s)
			}
			fx.setIntercept(nil)
			time.Sleep(2 * time.Minute)
			if len(fx.Lines()) != 21 {
				t.Errorf("after a pause of %s: the isolated line is not retried", quiet)
			}
		})
	}
}

// startQuarantinedRequest puts one of 61 lines into the quarantine, and returns while the receiver takes delay to
// accept it. It also returns the number of requests with that line from then on; only the first is delayed.
func (fx *fixture) startQuarantinedRequest(delay time.Duration) (requests *atomic.Int64) {
	fx.t.Helper()

	var isRepaired atomic.Bool
	requests = new(atomic.Int64)
	arrived := make(chan struct{})
	fx.setIntercept(func(w http.ResponseWriter, body []byte) bool {
		if !bytes.Contains(body, []byte("poison")) {
			return false
		}
		if !isRepaired.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return true
		}

		if requests.Add(1) == 1 {
			close(arrived)
			time.Sleep(delay)
		}
		return false
	})

	fx.appendLine("poison", "pod", "a")
	for n := range 60 {
		fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
		time.Sleep(time.Second)
	}
	if fx.Status()[0].Apart == 0 {
		fx.t.Fatal("the line is not in the quarantine")
	}

	isRepaired.Store(true)
	<-arrived
	return requests
}

// A stop does not drain the quarantine. It waits for a request that the receiver is about to accept, but
// not for one that hangs.
func TestStopWaitsBrieflyForTheQuarantine(t *testing.T) {
	f := func(name string, delay time.Duration, wantRequests int64) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBackoff = 2 * time.Second })
				defer fx.close()
				requests := fx.startQuarantinedRequest(delay)

				// A request to a fast receiver is cancelled after 3 s.
				start := time.Now()
				fx.stop()
				if elapsed := time.Since(start); elapsed > 4*time.Second {
					t.Errorf("the stop took %s", elapsed)
				}

				fx.start()
				time.Sleep(5 * time.Minute)
				if requests.Load() != wantRequests || len(fx.Lines()) != 61 {
					t.Errorf("%d requests, and %d lines; want %d and 61", requests.Load(), len(fx.Lines()), wantRequests)
				}
			})
		})
	}

	f("slow", time.Second, 1)
	f("hanging", time.Minute, 2)
}

// If a reload restores an endpoint that is still being drained, its lines do not wait for a request of the quarantine.
func TestRestoredEndpointDoesNotWaitForTheQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBackoff = 2 * time.Second })
		defer fx.close()
		fx.startQuarantinedRequest(time.Minute)

		// This line keeps the drain from ending.
		fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
		fx.appendLine("old", "pod", "b")

		without := fx.cfg
		without.Endpoints = nil
		for _, cfg := range []Config{without, fx.cfg} {
			time.Sleep(100 * time.Millisecond)
			if err := fx.Update(cfg); err != nil {
				t.Fatal(err)
			}
		}

		fx.SetFault(nil)
		restored := time.Now()
		fx.appendLine("new", "pod", "b")
		time.Sleep(time.Until(restored.Add(2 * time.Second)))
		if !slices.Contains(fx.receivedLines(), "new") {
			t.Error("the new line has not arrived within 2 s")
		}

		time.Sleep(5 * time.Minute)
		if got := len(fx.Lines()); got != 63 {
			t.Errorf("%d lines have arrived; want 63", got)
		}
	})
}

func TestWebPageIsNotAnAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.setIntercept(func(w http.ResponseWriter, _ []byte) bool {
			fmt.Fprint(w, "<!DOCTYPE html><title>Sign in</title>")
			return true
		})
		fx.appendLine("0 0", "pod", "a")
		time.Sleep(10 * time.Second)
		fx.checkHealth("web page")
		fx.setIntercept(nil)
		fx.close()
		fx.checkOrder(1, 1)
	})
}
