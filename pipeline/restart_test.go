package pipeline

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// faults controls the instances of test.faulty, which export their value and their number.
type faults struct {
	trigger chan string // where the running instance is to panic

	mu         sync.Mutex
	builds     int
	starts     []time.Time
	failsBuild bool
}

type faulty struct {
	*faults
	env    component.Env
	number int
}

func (f *faults) build(env component.Env, args textValue) (component.Instance[textValue], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failsBuild {
		return nil, errors.New("the file is gone")
	}
	f.builds++
	env.Registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "test_faulty", Help: "."}))
	c := &faulty{f, env, f.builds}
	return c, c.Update(args)
}

func (f *faults) setBuildFails(fails bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failsBuild = fails
}

func (f *faults) listStarts() []time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.starts)
}

func (f *faulty) Update(args textValue) error {
	if args.Value == "panic" {
		panic("bad arguments")
	}
	f.env.Export(textValue{fmt.Sprint(args.Value, f.number)})
	return nil
}

func (f *faulty) Run(ctx context.Context) error {
	f.mu.Lock()
	f.starts = append(f.starts, time.Now())
	f.mu.Unlock()
	g := supervise.NewGroup(ctx)
	defer g.Wait()
	g.Go(func() { <-ctx.Done() })
	select {
	case where := <-f.trigger:
		if where == "Run" {
			panic("broken")
		}
		g.Go(func() { panic("broken") })
		if where == "goroutine that holds a lock" {
			time.Sleep(time.Hour)
			f.env.Registry.Unregister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "test_faulty", Help: "."}))
			f.env.Export(textValue{"outdated"})
		}
		<-ctx.Done()
	case <-ctx.Done():
	}
	return nil
}

func (f *faulty) ReceiveMessage(string, []byte) { panic("bad message") }

func (f *faulty) Handler() http.Handler {
	return http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("bad request") })
}

// A faultTest is a running pipeline in which test.pass.next reads test.faulty.x.
type faultTest struct {
	*testing.T
	*faults
	p       *Pipeline
	events  *recorder
	metrics *prometheus.Registry
}

func formatFaultyConfig(value string) string {
	return `test.faulty "x" { value = "` + value + `" }` + "\n" + `test.pass "next" { value = test.faulty.x.value }`
}

func runFaultTest(t *testing.T, test func(faultTest)) {
	synctest.Test(t, func(t *testing.T) {
		ft := faultTest{T: t, faults: &faults{trigger: make(chan string)}, events: newRecorder(), metrics: prometheus.NewRegistry()}
		cfg := Config{Kinds: append(testKinds(ft.events), component.Of[textValue, textValue]("test.faulty", ft.build)), Env: component.Env{Registry: ft.metrics}}
		p, stop := startPipeline(t, cfg, formatFaultyConfig("a"))
		ft.p = p
		synctest.Wait()
		test(ft)
		if events := ft.events.drainEvents(); strings.Contains(events, "stopped") {
			t.Errorf("another component has stopped:\n%s", events)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// expect waits, and then checks the health of test.faulty.x and the value that test.pass.next has.
func (t faultTest) expect(after time.Duration, health, value string) {
	t.Helper()
	synctest.Sleep(after)
	x, _ := t.p.Component("test.faulty.x")
	next, _ := t.p.Component("test.pass.next")
	if got := x.Health.State.String() + ": " + x.Health.Message; !strings.HasPrefix(got, health) || next.Arguments != (textValue{value}) {
		t.Errorf("got %q and %v; want %q and %s", got, next.Arguments, health, value)
	}
}

func (t faultTest) expectPanics(count int) {
	t.Helper()
	want := fmt.Sprintf(`# HELP divvy_component_panics_total Panics that were recovered.
		# TYPE divvy_component_panics_total counter
		divvy_component_panics_total{component_id="test.faulty.x",component_path="/"} %d
		# HELP test_faulty .
		# TYPE test_faulty gauge
		test_faulty{component_id="test.faulty.x",component_path="/"} 0`+"\n", count)
	if err := testutil.GatherAndCompare(t.metrics, strings.NewReader(want), "divvy_component_panics_total", "test_faulty"); err != nil {
		t.Error(err)
	}
}

func TestComponentRestartsAfterAPanic(t *testing.T) {
	for _, where := range []string{"Run", "goroutine"} {
		runFaultTest(t, func(t faultTest) {
			t.trigger <- where
			t.expect(0, "unhealthy: restarting after a panic in pipeline.(*faulty).Run", "a2")
			t.expect(minRestartBackoff, "unhealthy: recovered from a panic in pipeline.(*faulty).Run", "a2")
			t.expect(reportPanicFor, "healthy", "a2")
			t.expectPanics(1)
		})
	}
}

func TestRestartBackoffGrowsAndResets(t *testing.T) {
	runFaultTest(t, func(t faultTest) {
		for range 12 {
			t.trigger <- "Run"
		}
		time.Sleep(maxRestartBackoff + reportPanicFor)
		t.trigger <- "Run"
		time.Sleep(time.Second)
		starts, waits := t.listStarts(), []time.Duration{}
		for i := range starts[1:] {
			waits = append(waits, starts[i+1].Sub(starts[i]))
		}
		if got, want := fmt.Sprint(waits), "[100ms 200ms 400ms 800ms 1.6s 3.2s 6.4s 12.8s 25.6s 51.2s 1m0s 1m0s 2m0.1s]"; got != want {
			t.Errorf("waits: %s; want %s", got, want)
		}
		t.expectPanics(13)
		t.trigger <- "Run" // the pipeline stops during the backoff
	})
}

func TestComponentThatHangsAfterAPanicIsReplaced(t *testing.T) {
	runFaultTest(t, func(t faultTest) {
		t.trigger <- "goroutine that holds a lock"
		t.expect(stopGracePeriod, "unhealthy: recovered from a panic", "a2")
		t.expect(2*time.Hour, "healthy", "a2")
		t.expectPanics(1)
	})
}

func TestReloadDuringTheBackoffReachesTheNewComponent(t *testing.T) {
	runFaultTest(t, func(t faultTest) {
		t.trigger <- "Run"
		synctest.Wait()
		if err := t.p.Load(mainSource(formatFaultyConfig("b"))); err != nil {
			t.Fatal(err)
		}
		t.expect(time.Second, "unhealthy: recovered", "b2")
		t.trigger <- "Run"
		t.expect(time.Second, "unhealthy: recovered", "b3")
	})
}

func TestRestartRetriesABuildThatFails(t *testing.T) {
	runFaultTest(t, func(t faultTest) {
		t.setBuildFails(true)
		t.trigger <- "Run"
		t.expect(time.Minute, "unhealthy: cannot restart after a panic", "a1")
		t.setBuildFails(false)
		t.expect(reportPanicFor, "healthy", "a2")
		t.expectPanics(1)
	})
}

func TestPanicInACallFailsOnlyThatCall(t *testing.T) {
	runFaultTest(t, func(t faultTest) {
		t.p.ReceiveMessage("test.faulty.x", "peer", nil)
		_ = supervise.Catch(func() error {
			t.p.Handler("test.faulty.x").ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
			return nil
		})
		for _, config := range []string{formatFaultyConfig("panic"), formatFaultyConfig("a") + "\n" + `test.faulty "y" { value = "panic" }`} {
			if err := t.p.Load(mainSource(config)); !strings.Contains(fmt.Sprint(err), "bad arguments") {
				t.Errorf("load: %v; want the panic", err)
			}
		}
		t.expect(time.Second, "unhealthy: recovered from a panic in pipeline.(*faulty).Update", "a1")
		t.expectPanics(3)
		if n := len(t.listStarts()); n != 1 {
			t.Errorf("the component has started %d times", n)
		}
	})
}
