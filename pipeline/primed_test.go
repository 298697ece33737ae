package pipeline

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A fakePrimer is a component.Primer that the test controls.
type fakePrimer struct {
	fakeInstance[textValue]
	primed *atomic.Bool
}

func (p *fakePrimer) Primed() bool { return p.primed.Load() }

// A node is ready once all components, including components in modules, are built and primed.
func TestUnprimedListsPendingComponents(t *testing.T) {
	const config = `
		declare "inner" { test.primer "in" { value = "x" } }
		inner "a" { }
		test.late "targets" { value = "x" }
		test.source "reads" {
			every      = test.late.targets.value
			forward_to = []
		}
		`
	synctest.Test(t, func(t *testing.T) {
		rec := newRecorder()
		cfg := newTestConfig(rec, nil)
		var primed atomic.Bool
		cfg.Kinds = append(cfg.Kinds, component.Of[textValue, component.None]("test.primer",
			func(env component.Env, args textValue) (component.Instance[textValue], error) {
				return &fakePrimer{fakeInstance[textValue]{rec: rec, env: env, args: args, check: acceptAll[textValue]}, &primed}, nil
			}))
		f := func(p *Pipeline, want ...string) {
			t.Helper()
			synctest.Wait()
			if diff := cmp.Diff(want, p.Unprimed()); diff != "" {
				t.Errorf("unprimed (-want +got):\n%s", diff)
			}
		}
		f(New(cfg))
		p, stop := startPipeline(t, cfg, config)
		f(p, "inner.a/test.primer.in", "test.source.reads")
		rec.exportFuncs["test.late.targets"](textValue{Value: "1m"})
		f(p, "inner.a/test.primer.in")
		primed.Store(true)
		f(p)
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}
