package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// The paths that pages link to are served below the prefix, with the same authentication as at the
// root.
func TestPrefixedMetricsRequireAuth(t *testing.T) {
	var started sync.WaitGroup
	cfg := testServer(t, &started).cfg
	cfg.PathPrefix = "/ui/"
	s := New(cfg)
	f := func(path string, code int) {
		t.Helper()
		w := httptest.NewRecorder()
		s.http.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if w.Code != code {
			t.Errorf("%s: %d; want %d", path, w.Code, code)
		}
	}
	f("/ui/metrics", http.StatusOK)
	f("/ui/-/support?duration=x", http.StatusBadRequest)
	open := cfg.Listener.access.Load()
	guarded := *open
	guarded.basic = &BasicOptions{Username: "me", Password: "hush"}
	guarded.filter = &FilterOptions{Paths: []string{"/metrics"}, AuthenticateMatching: true}
	cfg.Listener.access.Store(&guarded)
	f("/metrics", http.StatusUnauthorized)
	f("/ui/metrics", http.StatusUnauthorized)
	f("/ui/", http.StatusOK)
}

// The fleet API also explains why a request is invalid.
func TestFleetAPIIsServedAtRootAndPrefix(t *testing.T) {
	var started sync.WaitGroup
	cfg := testServer(t, &started).cfg
	cfg.PathPrefix = "/ui/"
	cfg.Fleet = report.New(report.Config{Self: "me", View: cell.New(owner.Alone("me")), Targets: targets.Config{List: func() []status.Target {
		return []status.Target{
			{Component: "x", Key: 7, Job: "j", Labels: labels.FromStrings("job", "j"), URL: "http://h:1/metrics", Interval: time.Minute, Clustered: true, Health: status.Unknown},
			{Component: "x", Key: 8, Job: "j", Labels: labels.FromStrings("job", "j"), URL: "http://u:secret@h:2/metrics", Interval: time.Minute, Clustered: true, Health: status.Unknown},
		}
	}, Explain: func(wanted func(before, after labels.Labels) bool) []status.Relabelling {
		before := labels.FromStrings("__address__", "h:3")
		if !wanted(before, labels.EmptyLabels()) {
			return nil
		}
		return []status.Relabelling{{Before: before}}
	}}})
	s := New(cfg)
	f := func(path string, code int, want string) {
		t.Helper()
		for _, prefix := range []string{"", "/ui"} {
			w := httptest.NewRecorder()
			s.http.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, prefix+"/api/v0/fleet/"+path, nil))
			if w.Code != code || !strings.Contains(w.Body.String(), want) || strings.Contains(w.Body.String(), "secret") {
				t.Errorf("%s%s: %d %s; want %d %s", prefix, path, w.Code, w.Body, code, want)
			}
		}
	}
	f("status", 200, `"asked":"me"`)
	f("node", 200, `"name":"me"`)
	f("coverage", 200, `[]`)
	f("events", 200, `"kind":"unobserved"`)
	f("targets", 200, `"matched":2`)
	f("targets?q=h:1", 200, `"matched":1`)
	f("targets?limit=1&offset=1", 200, `"offset":1`)
	f("targets?limit=x", 400, `limit "x" is not a number`)
	f("targets?l={job", 400, "closing brace")
	f("targets?sort=age", 400, `sort "age"`)
	f("targets?owner=me", 200, `"matched":2`)
	f("targets?owner=mee", 400, `there is no node "mee"; did you mean "me"?`)
	f("logs?node=elsewhere", 400, `there is no node "elsewhere"; the cluster has me`)
	f("targets?component=x", 200, `"matched":2`)
	for _, route := range []string{"targets", "owner", "logs", "balance", "volume"} {
		f(route+"?component=xx", 400, `there is no component "xx"; did you mean "x"?`)
	}
	f("volume?by=metirc", 400, `has the label "metirc"; did you mean "metric"?`)
	f("volume?by=team", 200, `"tables":[]`)
	f("owner", 400, "name a target")
	f("owner?url=http://h:1/metrics", 200, `"matched":1`)
	f("owner?url=http://h:3/metrics", 200, `"dropped":{"count":1,`)
	f("owner?l=job=j", 200, `"matched":2`)
	f("target?component=x&key=7", 200, `"why":"the only node that serves"`)
	f("target?component=x&key=9", 404, "no node knows a target")
	f("target?component=x&key=no", 400, `key "no" is not a number`)
	f("other", 404, "")
}
