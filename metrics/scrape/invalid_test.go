package scrape

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// An invalid target is reported as long as it is discovered, and logged once.
func TestInvalidTargetsAreReported(t *testing.T) {
	var log bytes.Buffer
	cfg := defaultConfig()
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	runPool(t, cfg, func(r *runningPool) {
		good := makeTargets("a:80")
		bad := append(makeTargets("a:80", "http://a:80"), labels.FromStrings("__address__", "b:80", "__scrape_interval__", "1s"))
		for range 3 {
			r.pool.SetTargets(bad)
			time.Sleep(time.Second)
		}
		list, n, since := r.pool.LeftOut()
		if n != 2 || len(list) != 2 || time.Since(since) != 3*time.Second ||
			!strings.Contains(list[0].Reason, "not a valid hostname") || !strings.Contains(list[1].Reason, "set __scrape_timeout__ to 1s") {
			t.Errorf("%d are left out since %s: %+v", n, since, list)
		}
		if got := strings.Count(log.String(), "target is left out"); got != 2 {
			t.Errorf("logged %d times:\n%s", got, log.String())
		}
		var many []telemetry.Target
		for i := range 1000 {
			many = append(many, labels.FromStrings("__address__", fmt.Sprintf("http://%d", i)))
		}
		r.pool.SetTargets(many)
		if list, n, _ := r.pool.LeftOut(); n != 1000 || len(list) != maxInvalidShown || strings.Count(log.String(), "\n") > 20 {
			t.Errorf("%d of %d are reported:\n%s", len(list), n, log.String())
		}
		r.pool.SetTargets(good)
		if _, n, _ := r.pool.LeftOut(); n != 0 {
			t.Errorf("%d are still left out", n)
		}
	})
}

func TestQueryInPathIsSent(t *testing.T) {
	cfg := defaultConfig()
	cfg.MetricsPath = "/metrics?format=prometheus&x=1"
	cfg.Params = map[string][]string{"x": {"2"}}
	runPool(t, cfg, func(r *runningPool) {
		var got string
		r.serve("a:80", func(_ http.ResponseWriter, q *http.Request) { got = q.URL.String() })
		r.nextInterval()
		if got != "/metrics?format=prometheus&x=2" {
			t.Errorf("requested %s", got)
		}
	})
}

// The log names one of the rejected series, once.
func TestRejectedSeriesIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	cfg := defaultConfig()
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	runPool(t, cfg, func(r *runningPool) {
		r.serveText("a:80", "x 1\ny{a=\"1\"} 1\ny{a=\"1\"} 2\nz 1\nz 1\n")
		r.nextInterval()
		r.nextInterval()
		r.nextInterval()
	})
	if strings.Count(log.String(), "samples rejected") != 1 || !strings.Contains(log.String(), `y{a=\"1\"}`) {
		t.Error(log.String())
	}
}

// A host name is resolved again after a failure, after Renew, and periodically. An IP address keeps
// its connection.
func TestNamesAreResolvedAgain(t *testing.T) {
	dials := func(addr string, wait time.Duration, during func(r *runningPool)) (n int) {
		runPool(t, defaultConfig(), func(r *runningPool) {
			r.serveText(addr, "x 1\n")
			r.pool.SetTargets(makeTargets(addr))
			time.Sleep(30 * time.Second)
			r.mu.Lock()
			before := len(r.conns)
			r.mu.Unlock()
			during(r)
			synctest.Sleep(wait)
			r.mu.Lock()
			n = (len(r.conns) - before) / 2
			r.mu.Unlock()
		})
		return n
	}
	f := func(desc string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %d new connections; want %d", desc, got, want)
		}
	}
	fail := func(r *runningPool) {
		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
		time.Sleep(10 * time.Second)
		r.serveText("a:80", "x 1\n")
	}
	noop := func(*runningPool) {}
	f("IP", dials("10.0.0.1:80", 20*time.Minute, func(r *runningPool) { r.pool.Renew() }), 0)
	f("name, periodically", dials("a:80", 20*time.Minute, noop), 4)
	f("name, after Renew", dials("a:80", 30*time.Second, func(r *runningPool) { r.pool.Renew() }), 1)
	f("name, after a failure", dials("a:80", 30*time.Second, fail), 1)
}

// The time that Fault returns changes only with the state.
func TestFaultReportsTimeOfLastChange(t *testing.T) {
	cfg := defaultConfig()
	cfg.TargetLimit = 2
	runPool(t, cfg, func(r *runningPool) {
		f := func(fails string, addresses ...string) {
			t.Helper()
			began := time.Now()
			for range 3 {
				r.pool.SetTargets(makeTargets(addresses...))
				time.Sleep(time.Second)
			}
			since, err := r.pool.Fault()
			if !since.Equal(began) || (err == nil) != (fails == "") || (err != nil && !strings.Contains(err.Error(), fails)) {
				t.Errorf("%v since %s; want %q since %s", err, since, fails, began)
			}
		}
		f("left out", "a:80", "http://a:80")
		f("", "a:80")
		f("__address__ has a curly quote (U+201C)", "a:80", "“b:80”")
		f("", "a:80")
		f("target_limit", "a:80", "b:80", "c:80")
		f("", "a:80", "b:80")
	})
}
