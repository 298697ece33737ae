package pipeline

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
)

type slowListener struct {
	fakeInstance[textValue]
	started *atomic.Bool
}

func (l *slowListener) HasStarted() bool { return l.started.Load() }

func TestPipelineHasStartedWithItsListenersOrAfterATimeout(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			rec := newRecorder()
			cfg := newTestConfig(rec, nil)
			var started atomic.Bool
			cfg.Kinds = append(cfg.Kinds, component.Of[textValue, component.None]("test.listener",
				func(env component.Env, args textValue) (component.Instance[textValue], error) {
					return &slowListener{fakeInstance[textValue]{rec: rec, env: env, args: args, check: acceptAll[textValue]}, &started}, nil
				}))
			expect := func(p *Pipeline, when string, want bool) {
				t.Helper()
				if synctest.Wait(); p.HasStarted() != want {
					t.Errorf("%s: HasStarted is %t", when, !want)
				}
			}
			expect(New(cfg), "before the load", false)
			p, stop := startPipeline(t, cfg, `test.listener "a" { value = "x" }`)
			time.Sleep(time.Second)
			expect(p, "before the component listens", false)
			if started.Store(!hangs); hangs {
				time.Sleep(startTimeout)
			}
			expect(p, "after the start", true)
			started.Store(false)
			expect(p, "during a restart of the component", true)
			if err := stop(); err != nil {
				t.Error(err)
			}
		})
	}
}
