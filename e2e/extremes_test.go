package e2e

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/configgen"
	"github.com/divvy-collector/divvy/testkit/reference"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Every number, size and duration gets 0, -1, the smallest and huge values. With each value that
// is valid the component runs, first with a server that works and then with one that fails.
func TestEveryValidExtremeValueRuns(t *testing.T) {
	testenv.RequireLong(t)
	if !enterSandbox(t) {
		return
	}
	r := &extremeRun{t: t, fakeServer: startFakeServer(t, 80, 443, 9163), processes: make(chan struct{}, 4), rejections: map[string]string{}}
	usual, busy := generateExtremes(t, newVariantFactory(t, r.fakeServer, "hints-start.txt"))
	t.Logf("starting %d variants", len(usual)+len(busy))
	batches := slices.Concat(slices.Collect(slices.Chunk(usual, 80)), slices.Collect(slices.Chunk(busy, 20)))
	forEach(batches, cap(r.processes), func(batch []variant) { r.bisect(batch) })

	r.checkCoverage(slices.Concat(usual, busy))
	for _, path := range sinkPaths {
		if *startOnly == "" && len(r.fakeServer.readSink(path)) == 0 {
			t.Errorf("no data has passed through the components to %s", path)
		}
	}
}

// generateExtremes returns the valid variants. Variants with the smallest duration are returned
// separately, because an interval of 1 ms keeps a process busy by design.
func generateExtremes(t *testing.T, f *variantFactory) (usual, busy []variant) {
	f.visitArguments(f.kinds, func(kind component.Kind, g configgen.Generator, a reference.Argument) {
		values, before := configgen.ListExtremes(a), len(usual)+len(busy)
		for _, value := range values {
			if v := f.newVariant(kind, g, a, value); f.validate(v) != nil {
				continue
			} else if value == configgen.SmallestDuration {
				busy = append(busy, v)
			} else {
				usual = append(usual, v)
			}
		}
		if len(values) > 0 && len(usual)+len(busy) == before { // the cause must be the values
			if err := f.validate(f.newVariant(kind, g, a, "")); err != nil && !needsTag(err.Error()) {
				t.Errorf("%s %s needs a hint in testdata/hints-start.txt: %v", kind.Name, a.Path(), err)
			}
		}
	})
	return usual, busy
}

// An extremeRun runs batches of variants.
type extremeRun struct {
	t          *testing.T
	fakeServer *fakeServer
	processes  chan struct{} // holds a token for each process

	mu         sync.Mutex
	rejections map[string]string // by label: the errors of valid variants that cannot be built
}

// bisect runs a batch, and reports the smallest parts of it that fail.
func (r *extremeRun) bisect(batch []variant) (passed bool) {
	err := r.runBatch(batch)
	if err == nil {
		return true
	}
	var passes [2]bool
	if halves := [2][]variant{batch[:len(batch)/2], batch[len(batch)/2:]}; len(batch) > 1 {
		forEach([]int{0, 1}, 2, func(i int) { passes[i] = r.bisect(halves[i]) })
	}
	if len(batch) == 1 || (passes[0] && passes[1]) {
		r.t.Errorf("%v: %v", batch, err)
	}
	return false
}

func (r *extremeRun) runBatch(batch []variant) error {
	r.processes <- struct{}{}
	defer func() { <-r.processes }()
	p, err := startProcess()
	defer p.close()
	if err == nil {
		err = r.exerciseBatch(p, batch)
	}
	for _, v := range batch {
		r.fakeServer.failures.Delete(v.server)
	}
	if err == nil {
		err = p.stop()
	}
	return p.explainError(err)
}

func (r *extremeRun) exerciseBatch(p *sandboxProcess, batch []variant) error {
	loaded, rejected, err := loadVariants(p, batch, sinks)
	if err != nil {
		return err
	}
	r.mu.Lock()
	maps.Copy(r.rejections, rejected)
	r.mu.Unlock()
	for range 2 {
		exerciseVariants(p, loaded)
		time.Sleep(time.Second) // for batches and scrapes
		if batch[0].value != configgen.SmallestDuration {
			if err := p.awaitIdle(); err != nil {
				return err
			}
		}
		for _, v := range loaded {
			r.fakeServer.failures.Store(v.server, http.StatusServiceUnavailable)
		}
	}
	var all []componentDetail
	if err := p.getJSON("/api/v0/web/components", &all); err != nil {
		return err
	}
	for _, c := range all {
		if !c.isRunning() {
			err = errors.Join(err, fmt.Errorf("%s is %s: %s", c.LocalID, c.Health.State, c.Health.Message))
		}
	}
	return err
}

// checkCoverage reports the arguments for which no value produced a running component.
func (r *extremeRun) checkCoverage(variants []variant) {
	reasons := map[string]string{}
	for _, v := range variants {
		name := v.kind + " " + v.argument
		if reason, seen := reasons[name]; !seen || reason != "" {
			reasons[name] = r.rejections[v.label]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if reason := reasons[name]; reason != "" && !needsTag(reason) {
			r.t.Errorf("%s was never started, and needs a hint in testdata/hints-start.txt: %s", name, strings.TrimSpace(reason))
		}
	}
	r.t.Logf("%d arguments; %d variants were rejected when they were built", len(reasons), len(r.rejections))
}
