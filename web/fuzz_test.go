package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzAPIRequest(f *testing.F) {
	for _, target := range []string{
		"web/components", "web/components/test.part.a?limit=1", "web/modules/a/components", "web/peers", "web/debug/test.part.a?sampleProb=0.5",
		"web/graph?window=1", "component/test.part.a/metrics", "fleet/status", "fleet/events", "fleet/logs?q=a&state=reading&offset=1&limit=1",
		`fleet/targets?q=h&l={job=~"j.*"}&sort=url&offset=0&limit=1`, "fleet/owner?url=http://h:1/metrics", "fleet/target?component=x&key=7",
	} {
		path, query, _ := strings.Cut(target, "?")
		f.Add(path, query)
	}
	var started sync.WaitGroup
	var log fuzztest.PanicLog
	cfg := testServer(f, &started).cfg
	if err := cfg.Pipeline.Load(map[string][]byte{"a.alloy": []byte(`test.part "a" { }`)}); err != nil {
		f.Fatal(err)
	}
	started.Wait()
	cfg.Log = log.NewLogger()
	cfg.Fleet = report.New(report.Config{Self: "me", View: cfg.View, Targets: targets.Config{List: func() []status.Target {
		return []status.Target{{Component: "x", Key: 7, Job: "j", Labels: labels.FromStrings("job", "j"), URL: "http://h:1/metrics", Interval: time.Minute}}
	}}})
	s := New(cfg)
	f.Fuzz(func(t *testing.T, path, query string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond) // the timeout ends streams
		defer cancel()
		r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil), httptest.NewRecorder()
		r.URL = &url.URL{Path: "/api/v0/" + path, RawQuery: query}
		fuzztest.CheckAllocation(t, len(path)+len(query), func() { s.http.Handler.ServeHTTP(w, r) })
		log.Check(t)
		if w.Code == http.StatusInternalServerError {
			t.Errorf("got the status %d: %s", w.Code, w.Body)
		}
	})
}
