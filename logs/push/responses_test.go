package push

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// The receiver answers 500 to every request with one line. Nothing else is sent that could show
// that the receiver is well.
func TestLineThatMakesTheReceiverFailDoesNotStopItsStream(t *testing.T) {
	for _, quiet := range []time.Duration{0, time.Minute, 30 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].MaxBackoff = 2 * time.Second })
			defer g.end()
			g.setIntercept(func(w http.ResponseWriter, body []byte) bool {
				if !bytes.Contains(body, []byte("poison")) {
					return false
				}
				http.Error(w, "normalization resulted in an invalid name", http.StatusInternalServerError)
				return true
			})
			g.append("0 0", "pod", "a")
			time.Sleep(quiet)
			poison := g.entry("odd", "pod", "a")
			poison.Meta = labels.FromStrings("poison", "x")
			if err := g.Append(t.Context(), []logs.Entry{poison}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(quiet)
			for n := 1; n < 20; n++ {
				g.append(fmt.Sprint("0 ", n), "pod", "a")
				time.Sleep(time.Second)
			}
			time.Sleep(30 * time.Second)
			if s := g.Status()[0]; len(g.Lines()) != 20 || s.Apart == 0 || s.Lag == 0 || len(s.Dropped) > 0 {
				t.Errorf("after a pause of %s: %d of 20 lines have arrived; status %+v", quiet, len(g.Lines()), s)
			}
			g.setIntercept(nil)
			if time.Sleep(2 * time.Minute); len(g.Lines()) != 21 {
				t.Errorf("after a pause of %s: the isolated line is not retried", quiet)
			}
		})
	}
}

func TestWebPageIsNoReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.setIntercept(func(w http.ResponseWriter, _ []byte) bool {
			fmt.Fprint(w, "<!DOCTYPE html><title>Sign in</title>")
			return true
		})
		g.append("0 0", "pod", "a")
		time.Sleep(10 * time.Second)
		g.well("web page")
		g.setIntercept(nil)
		g.end()
		g.inOrder(1, 1)
	})
}
