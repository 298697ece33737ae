package web

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

type delayArguments struct {
	Delay time.Duration `alloy:"delay,attr"`
}

type slowListener struct {
	component.Inactive[delayArguments]
	opens time.Time
}

func newSlowListener(_ component.Env, a delayArguments) (component.Instance[delayArguments], error) {
	return &slowListener{opens: time.Now().Add(a.Delay)}, nil
}

func (l *slowListener) HasStarted() bool { return !time.Now().Before(l.opens) }

func TestReloadWaitsForNewListeners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := component.Of[delayArguments, component.None]("test.listener", newSlowListener).Listens()
		p := pipeline.New(pipeline.Config{Kinds: []component.Kind{kind}})

		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- p.Run(ctx) }()

		f := func(label string, delay, want time.Duration) {
			t.Helper()
			synctest.Wait()
			files := map[string][]byte{"a.alloy": fmt.Appendf(nil, "test.listener %q { delay = %q }", label, delay)}
			s := Server{cfg: Config{Pipeline: p, Reload: func() error { return p.Load(files) }}}

			start := time.Now()
			w := httptest.NewRecorder()
			s.serveReload(w, httptest.NewRequest(http.MethodPost, "/-/reload", nil))

			if got := time.Since(start); w.Code != http.StatusOK || got != want {
				t.Errorf("%s: got status %d after %s; want 200 after %s", label, w.Code, got, want)
			}
		}
		f("immediate", 0, 0)
		f("slow", time.Second, time.Second)
		f("hung", time.Hour, 5*time.Second)

		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
