package pipeline

import (
	"context"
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
				synctest.Wait()
				if p.HasStarted() != want {
					t.Errorf("%s: HasStarted is %t", when, !want)
				}
			}
			expect(New(cfg), "before the load", false)
			p, stop := startPipeline(t, cfg, `test.listener "a" { value = "x" }`)
			time.Sleep(time.Second)
			expect(p, "before the component listens", false)
			started.Store(!hangs)
			if hangs {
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

type lateContent struct {
	Value string `alloy:"value,attr"`
}

// An empty value would be valid, but is not the one that the user means.
func TestPipelineHasNotStartedWhileAListenerWaitsForAValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newRecorder()
		cfg := newTestConfig(rec, nil)
		var export func(any)
		var started atomic.Bool

		source := component.Of[textValue, lateContent]("test.late", func(env component.Env, args textValue) (component.Instance[textValue], error) {
			export = env.Export
			return &fakeInstance[textValue]{rec: rec, env: env, args: args, check: acceptAll[textValue]}, nil
		})
		listener := component.Of[portArguments, component.None]("test.listener", func(_ component.Env, args portArguments) (component.Instance[portArguments], error) {
			if args.Port != "80" {
				t.Errorf("the listener is built with %+v", args)
			}
			return &portListener{&started}, nil
		})
		cfg.Kinds = append(cfg.Kinds, source.Fetches(), listener.Listens())
		p, stop := startPipeline(t, cfg, "test.late \"a\" { value = \"x\" }\ntest.listener \"a\" { port = test.late.a.value }")

		expectAfter := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d)
			if p.HasStarted() != want {
				t.Errorf("HasStarted is %t", !want)
			}
		}
		expectAfter(time.Minute, false)
		export(lateContent{"80"})
		expectAfter(time.Second, false)
		started.Store(true)
		expectAfter(time.Second, true)

		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

type portArguments struct {
	Port string `alloy:"port,attr"`
}

type portListener struct{ started *atomic.Bool }

func (l *portListener) HasStarted() bool         { return l.started.Load() }
func (*portListener) Update(portArguments) error { return nil }

func (*portListener) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}
