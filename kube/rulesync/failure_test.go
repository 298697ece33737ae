package rulesync

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// inVirtualTime runs a test with a Writer and a fixture whose ruler requests go to handle.
func inVirtualTime(t *testing.T, handle func(ruler *fakeRuler, w http.ResponseWriter, r *http.Request), test func(s *rulerFixture, w *Writer)) {
	synctest.Test(t, func(t *testing.T) {
		network := testnet.New()
		api, stop := kubefake.StartIn(t, network)
		s := &rulerFixture{t: t, api: api, ruler: &fakeRuler{groups: map[Place]string{}}}
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(s.ruler, w, r) })}
		served := make(chan error)
		go func() { served <- srv.Serve(network.Listen("10.0.0.9:80")) }()
		transport := &http.Transport{DialContext: network.Dialer("10.0.0.1")}
		w := New(Config{
			API: api.Config(), Every: 5 * time.Minute, Log: slog.New(slog.DiscardHandler),
			Settings: Settings{Prefix: "alloy", Separator: "/"},
			Ruler:    Ruler{URL: "http://10.0.0.9/api/v1/rules", Client: &http.Client{Transport: transport}},
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- w.Write(ctx, func() bool { return true }) }()
		test(s, w)
		before := time.Now()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if took := time.Since(before); took > time.Second {
			t.Errorf("a reload would have waited %s", took)
		}
		transport.CloseIdleConnections()
		_ = srv.Close()
		<-served
		stop()
	})
}

// waitUntil waits until cond returns true, and returns the elapsed time.
func waitUntil(t *testing.T, cond func() bool) time.Duration {
	t.Helper()
	start := time.Now()
	for !cond() {
		if time.Since(start) > time.Hour {
			t.Fatal("timed out waiting for the condition")
		}
		time.Sleep(time.Second)
	}
	return time.Since(start)
}

// A ruler that hangs or fails for ten minutes has all groups soon after it recovers.
func TestRulerIsSyncedSoonAfterLongOutage(t *testing.T) {
	f := func(fail http.HandlerFunc, limit time.Duration) {
		t.Helper()
		recovered := false
		inVirtualTime(t, func(ruler *fakeRuler, w http.ResponseWriter, r *http.Request) {
			ruler.mu.Lock()
			failing := !recovered
			ruler.mu.Unlock()
			if failing {
				fail(w, r)
				return
			}
			ruler.ServeHTTP(w, r)
		}, func(s *rulerFixture, w *Writer) {
			s.addObject(1, "up")
			s.addObject(2, "up")
			time.Sleep(10 * time.Minute)
			if w.Status().Err == "" {
				t.Error("no error")
			}
			s.ruler.mu.Lock()
			recovered = true
			s.ruler.mu.Unlock()
			took := waitUntil(t, func() bool { n, _, _ := s.ruler.counts(); return n == 2 })
			if took > limit {
				t.Errorf("took %s; want at most %s", took, limit)
			}
		})
	}
	f(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, time.Minute+2*time.Second)
	f(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }, 31*time.Second)
}

// If the CRD or the permission to list it is missing, the status reports that, the writer does not
// block, and the ruler keeps its groups.
func TestRulerIsUnchangedIfObjectsCannotBeListed(t *testing.T) {
	f := func(status int, want string) {
		t.Helper()
		inVirtualTime(t, (*fakeRuler).ServeHTTP, func(s *rulerFixture, w *Writer) {
			s.api.Deny("prometheusrules", status)
			s.addObject(1, "up")
			s.ruler.mu.Lock()
			s.ruler.groups[Place{"alloy/shop/o9/61061eff-4b08-4b19-8b5c-000000000009", "g"}] = "name: g"
			s.ruler.mu.Unlock()
			waitUntil(t, func() bool { return strings.Contains(w.Status().Err, want) })
			if n, writes, deletes := s.ruler.counts(); n != 1 || writes+deletes != 0 {
				t.Errorf("%d groups, %d writes, %d deletes", n, writes, deletes)
			}
			s.api.Deny("prometheusrules", 0)
			waitUntil(t, func() bool { _, writes, deletes := s.ruler.counts(); return writes == 1 && deletes == 1 })
		})
	}
	f(http.StatusForbidden, "prometheusrules")
	f(http.StatusNotFound, "prometheusrules")
}

// A rejection suggests a fix for two likely causes: a proxy that decodes %2F, and a rule in another
// query language.
func TestRejectionSuggestsFix(t *testing.T) {
	f := func(status int, response, want string) {
		t.Helper()
		inVirtualTime(t, func(ruler *fakeRuler, w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				http.Error(w, response, status)
				return
			}
			ruler.ServeHTTP(w, r)
		}, func(s *rulerFixture, w *Writer) {
			s.addObject(1, "up")
			waitUntil(t, func() bool {
				list := w.Status().Objects
				return len(list) == 1 && strings.Contains(list[0].Err, want)
			})
		})
	}
	f(http.StatusNotFound, "404 page not found", "use a namespace separator other than a slash")
	f(http.StatusBadRequest, `could not parse expression: 1:3: parse error: unexpected "{"`, "choose objects by label with rule_selector")
}
