package push

import (
	"bytes"
	"fmt"
	"net/http"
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

// A stop does not drain the quarantine, but must not cancel a request that the receiver then accepts.
func TestStopRepeatsNoRequestOfTheQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBackoff = 2 * time.Second })
		defer fx.close()

		var isRepaired atomic.Bool
		arrivals := make(chan struct{}, 10)
		fx.setIntercept(func(w http.ResponseWriter, body []byte) bool {
			if !bytes.Contains(body, []byte("poison")) {
				return false
			}
			if !isRepaired.Load() {
				w.WriteHeader(http.StatusInternalServerError)
				return true
			}

			arrivals <- struct{}{}
			time.Sleep(time.Second)
			return false
		})

		fx.appendLine("poison", "pod", "a")
		for n := range 60 {
			fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
			time.Sleep(time.Second)
		}
		if fx.Status()[0].Apart == 0 {
			t.Fatal("the line is not in the quarantine")
		}

		isRepaired.Store(true)
		<-arrivals
		fx.stop()
		fx.start()
		time.Sleep(5 * time.Minute)

		if len(arrivals) > 0 || len(fx.Lines()) != 61 {
			t.Errorf("%d repeated requests, and %d lines; want 0 and 61", len(arrivals), len(fx.Lines()))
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
