package pipeline

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestReloadThatStopsAPipelineIsFound(t *testing.T) {
	const source = `test.source "s" { forward_to = [test.filter.f.receiver] }`
	const config = source + `
		test.filter "f" { forward_to = [test.sink.out.receiver] }
		test.sink "out" { }`
	changedSource := strings.Replace(source, "{", "{\nlimit = 1\n", 1)

	// Items arrive with the given pause until the reload, and then no more.
	f := func(pause time.Duration, old, edited, want string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			rec := newRecorder()
			cfg := newTestConfig(rec, nil)
			cfg.Kinds = append(cfg.Kinds, newFilterKind(rec))
			p, stop := startPipeline(t, cfg, config)
			defer stop()

			for range 5 {
				time.Sleep(pause)
				for _, ledger := range p.store.listLedgers("") {
					ledger.AddForwarded(accounting.Profiles, 1, nil)
					ledger.Record(time.Now())
				}
			}
			if err := p.Load(mainSource(strings.Replace(config, old, edited, 1))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			if awaited := p.ListAwaited(); (len(awaited) > 0) != strings.HasSuffix(want, "is-silent") {
				t.Errorf("with %q: awaits %q", edited, awaited)
			}

			time.Sleep(time.Minute)
			got := strings.Join(p.ListAwaited(), " ")
			for _, finding := range p.Diagnose() {
				got += finding.Component + " " + string(finding.Kind)
			}
			if got != want {
				t.Errorf("with %q: got %q; want %q", edited, got, want)
			}
		})
	}

	const steady = accounting.RecordEvery
	f(steady, "[test.sink.out.receiver]", "[]", "test.filter.f is-cut-off")
	f(steady, "test.sink.out.receiver] }", "test.filter.new.receiver] }\n"+`test.filter "new" { forward_to = [] }`, "test.filter.f is-cut-off")
	f(steady, source, changedSource, "test.source.s is-silent")
	f(time.Minute, source, changedSource, "")
	f(steady, source, "", "")
	f(steady, `"out" { }`, `"out" { name = "other" }`, "")
}

func TestComponentWithoutReceiversFromTheStartIsListed(t *testing.T) {
	const config = `test.source "s" { forward_to = [test.filter.f.receiver] }
		test.filter "f" { forward_to = [] }
		test.sink "out" { }`

	synctest.Test(t, func(t *testing.T) {
		rec := newRecorder()
		cfg := newTestConfig(rec, nil)
		cfg.Kinds = append(cfg.Kinds, newFilterKind(rec))
		p, stop := startPipeline(t, cfg, config)
		defer stop()

		if got := strings.Join(p.ListUnconnected(), " "); got != "test.filter.f" {
			t.Errorf("got %q; want test.filter.f", got)
		}

		if err := p.Load(mainSource(strings.Replace(config, "[]", "[test.sink.out.receiver]", 1))); err != nil {
			t.Fatal(err)
		}
		if got := p.ListUnconnected(); len(got) > 0 {
			t.Errorf("got %q after the reload; want none", got)
		}
	})
}
