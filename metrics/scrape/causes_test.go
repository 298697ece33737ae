package scrape

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestCauseOfAFailedScrapeOmitsItsTarget(t *testing.T) {
	cfg := defaultConfig()
	cfg.ValidationScheme = model.LegacyValidation
	runPool(t, cfg, func(r *runningPool) {
		f := func(want string) {
			t.Helper()
			r.nextInterval()
			r.nextInterval()
			if got := r.pool.Targets()[0].Cause; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}

		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "a: busy", http.StatusServiceUnavailable) })
		f("HTTP 503")

		r.serve("a:80", func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() })
		f("the scrape timed out after " + cfg.Timeout.String() + " (scrape_timeout)")

		r.serveText("a:80", "x{\"3scale\"=\"on\"} 1\n")
		f(`the label name "3scale" is invalid`)

		r.serveText("a:80", "x 1\n")
		f("")
	})
}

func TestCollisionBlamesTheRuleThatCausesIt(t *testing.T) {
	drop := func(name string) *promrelabel.Config {
		return &promrelabel.Config{Action: promrelabel.LabelDrop, Regex: promrelabel.MustNewRegexp(name)}
	}

	f := func(page, want string) {
		t.Helper()
		cfg := defaultConfig()
		cfg.Flow = live.NewFlow()
		runPool(t, cfg, func(r *runningPool) {
			ofRules := live.NewFlow()
			rules := []*promrelabel.Config{drop("a"), drop("b"), drop("c")}
			r.pool.SetSink(relabel.New(relabel.Config{Rules: rules, Next: r.sink, Flow: ofRules}))

			r.serveText("a:80", page)
			r.nextInterval()
			r.nextInterval()

			got := append(cfg.Flow.Ledger().Diagnose("scrape", time.Now()), ofRules.Ledger().Diagnose("relabel", time.Now())...)
			if len(got) != 1 || got[0].Count != 2 || !strings.HasPrefix(got[0].Component+": "+got[0].Reason, want) {
				t.Errorf("got %+v, want %q", got, want)
			}
		})
	}

	f("y{a=\"1\"} 1\nx{b=\"1\"} 1\nx{b=\"2\"} 1\n", `relabel: rule 2 (labeldrop) gives several series the same labels, such as x{b="1"} and x{b="2"}`)
	f("x{b=\"1\"} 1\nx{b=\"1\"} 2\n", "scrape: http://a:80/metrics exposes several series with the same labels")
}
