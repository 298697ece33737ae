package aggregate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

const (
	testInterval = 10 * time.Second
	testDelay    = 2 * time.Second
)

var stale = math.Float64frombits(value.StaleNaN)

func newRule(match string, function aggregation.Function) aggregation.Rule {
	matchers, err := selector.Parse(match)
	if err != nil {
		panic(err)
	}
	return aggregation.Rule{Match: matchers, Without: []string{"pod"}, Function: function}
}

// A fleet is a cluster of Aggregators with one receiver.
type fleet struct {
	t     *testing.T
	out   *sinktest.Recorder
	rules []aggregation.Rule
	disks map[string]vfs.FS
	dir   string // on each disk

	memory    *memory.Account   // of all nodes; may be nil
	beforeRun func(n *testNode) // may be nil

	mu      sync.Mutex
	nodes   map[string]*testNode
	lacking map[string]bool
	serving []string
}

type testNode struct {
	*Aggregator
	view       *cell.Cell[owner.View]
	isShutdown atomic.Bool
	stop       func()
	handles    map[string]telemetry.Handle
}

// newFleet returns a fleet whose rules take the gauge g, and the job shop by name.
func newFleet(t *testing.T) *fleet {
	return &fleet{
		t:       t,
		out:     sinktest.NewRecorder(),
		rules:   []aggregation.Rule{newRule("g", aggregation.Sum), newRule(`{job="shop"}`, aggregation.ByName)},
		dir:     "/data",
		disks:   map[string]vfs.FS{},
		nodes:   map[string]*testNode{},
		lacking: map[string]bool{},
	}
}

// runFleet runs a test in virtual time.
func runFleet(t *testing.T, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) { test(t, newFleet(t)) })
}

func (f *fleet) settings(rules ...aggregation.Rule) Settings {
	return Settings{Rules: rules, Interval: testInterval, Delay: testDelay, Next: f.out}
}

func (f *fleet) start(name string) *testNode {
	if f.disks[name] == nil {
		f.disks[name] = vfs.NewMem()
	}

	n := &testNode{view: cell.New(f.buildView(name)), handles: map[string]telemetry.Handle{}}
	n.isShutdown.Store(true)
	n.Aggregator = New(Config{
		ID:             "prometheus.aggregate.test",
		Log:            slog.New(slog.DiscardHandler),
		Self:           name,
		View:           n.view,
		Ask:            func(_ context.Context, to string, request []byte) ([]byte, error) { return f.ask(name, to, request) },
		FS:             f.disks[name],
		Dir:            f.dir,
		IdentifyFile:   func(file string) (string, error) { return identifyTestFile(n.cfg.FS, file) },
		IsShuttingDown: n.isShutdown.Load,
		Drain:          30 * time.Second,
		Memory:         f.memory,
		Flow:           live.NewFlow(),
	}, f.settings(f.rules...))
	if f.beforeRun != nil {
		f.beforeRun(n)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	f.t.Cleanup(n.stop)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.nodes[name] = n
	return n
}

// identifyTestFile identifies a file in memory by its disk and its content.
func identifyTestFile(disk vfs.FS, name string) (string, error) {
	if _, isInMemory := disk.(*vfs.Mem); !isInMemory {
		return IdentifyFile(name)
	}

	data, err := atomicfile.Read(disk, name)
	return fmt.Sprintf("%p %x", disk, sha256.Sum256(data)), err
}

func (f *fleet) ask(from, to string, request []byte) ([]byte, error) {
	f.mu.Lock()
	n, lacks := f.nodes[to], f.lacking[to]
	f.mu.Unlock()

	switch {
	case lacks:
		return nil, sharding.ErrNoComponent
	case n == nil || len(request) > 1000<<10:
		return nil, errors.New("no response")
	}
	return n.Answer(from, slices.Clone(request))
}

func (f *fleet) buildView(self string) owner.View {
	var members []owner.Member
	for _, name := range f.serving {
		members = append(members, owner.Member{Name: name, Peer: name != self})
	}
	return owner.NewView(members...)
}

func (f *fleet) serve(names ...string) {
	f.serving = names
	for name, n := range f.nodes {
		n.view.Set(f.buildView(name))
	}
	synctest.Wait()
}

// resolve returns the handle of a series such as "requests_total/a", where a is the pod.
func (n *testNode) resolve(series string) telemetry.Handle {
	name, pod, _ := strings.Cut(series, "/")
	old := n.handles[series]
	n.handles[series] = n.Resolve(labels.FromStrings("__name__", name, "job", "shop", "pod", pod), nil)
	n.Release([]telemetry.Handle{old})
	return n.handles[series]
}

func (f *fleet) appendBatch(n *testNode, b telemetry.Batch) {
	f.t.Helper()
	b.Epoch = n.Epoch()
	if err := n.Append(&b); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) add(n *testNode, series string, v float64) {
	f.t.Helper()
	f.appendBatch(n, telemetry.Batch{Samples: []telemetry.Sample{{Handle: n.resolve(series), T: time.Now().UnixMilli(), V: v}}})
}

var runName = regexp.MustCompile(`aggregated-\w+`)

// formatSeries returns the values of each received series of a metric, sorted. Repeats of a value
// are omitted.
func (f *fleet) formatSeries(metric string) string {
	synctest.Wait()
	values := map[string][]string{}
	for _, p := range f.out.Points() {
		text := fmt.Sprint(p.V)
		switch {
		case !strings.Contains(p.Series, `"`+metric+`"`):
			continue
		case value.IsStaleNaN(p.V):
			text = "stale"
		case p.FH != nil:
			text = fmt.Sprint(p.FH.PositiveBuckets)
		case p.Exemplar != "":
			text = "exemplar"
		}
		values[p.Series] = append(values[p.Series], text)
	}

	var lines []string
	for series, list := range values {
		_, pod, _ := strings.Cut(strings.TrimSuffix(series, `"}`), `pod="`)
		lines = append(lines, runName.ReplaceAllString(pod, "run")+": "+strings.Join(slices.Compact(list), " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

func (f *fleet) check(metric, want string) {
	f.t.Helper()
	if got := f.formatSeries(metric); got != want {
		f.t.Errorf("%s is %q; want %q", metric, got, want)
	}
}

// wait advances the virtual time.
func (f *fleet) wait(d time.Duration) {
	synctest.Sleep(d)
}

// startAlone returns a single node whose shards run, a second after a write.
func (f *fleet) startAlone() *testNode {
	f.serve("a")
	n := f.start("a")
	f.wait(2*testInterval + time.Second)
	return n
}
