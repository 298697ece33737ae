package aggregate

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config has the dependencies of an Aggregator.
type Config struct {
	ID  string // of the component; the same on all nodes
	Log *slog.Logger

	Self  string // this node's name in View
	View  *cell.Cell[owner.View]
	Lease *schedule.Lease // may be nil

	// Ask passes a request to Answer on another node. Its error is sharding.ErrNoComponent if that
	// node has responded that it lacks the component. It must not retain the request. It may be nil
	// if View has no other nodes.
	Ask func(ctx context.Context, node string, request []byte) ([]byte, error)

	FS  vfs.FS // nil: the state is not saved
	Dir string

	// IdentifyFile returns a text that differs between a file of FS and any copy of it. It may be nil
	// if FS is.
	IdentifyFile func(name string) (string, error)

	// IsShuttingDown reports whether Run ends together with the process. Otherwise the component is
	// being removed, and its outputs end. Nil means false.
	IsShuttingDown func() bool
	Drain          time.Duration // half of it limits the handover at shutdown

	// IsTrial replaces the cluster and the clock: the samples of a series follow each other in the
	// order of their arrival, counters begin at zero, and Run writes the results once, when it ends.
	IsTrial bool

	Memory   *memory.Account       // may be nil, like the following
	Registry prometheus.Registerer // of the own metrics
	Live     *live.Feed
	Flow     *live.Flow
}

// Settings are the part of the configuration that may change.
type Settings struct {
	Rules    []aggregation.Rule // each with at least one label to remove
	Interval time.Duration      // between two writes; at least a millisecond
	Delay    time.Duration      // for which a write waits for samples
	Next     telemetry.Sink
}

// An Aggregator is a telemetry.Sink. It is safe for concurrent use.
type Aggregator struct {
	cfg     Config
	id      telemetry.SinkID
	next    *relabel.Rules // has no rules; it tracks the holds in the current and former next sinks
	policy  atomic.Pointer[policy]
	reports *reporter
	timer   *time.Timer      // wakes Run
	clock   func() time.Time // for the age of samples; benchmarks replace it

	mu       sync.Mutex
	settings Settings
	node     *sharding.Node
	inputs   inputTable
	starts   startTable
	usage    usageTable
	armedFor time.Time // of timer
	isAsking bool      // raw series pass until the peers have been asked: see NoteInserted

	takeovers    map[int]takeover // by the index of the input; usually nil
	takeoversDue int64            // no takeover ends earlier; Unix ms

	returning    map[telemetry.Handle]*returningGauge // by the handle that Resolve has returned
	hasReturning atomic.Bool                          // may be read without mu

	trialEnd  int64                    // the time of the latest sample in a trial
	converted histogram.FloatHistogram // scratch space
}

// New returns an Aggregator. It accepts samples before Run.
func New(cfg Config, settings Settings) *Aggregator {
	if cfg.IsTrial {
		cfg.Self = "trial"
		cfg.View = cell.New(owner.Alone(cfg.Self))
	}

	a := &Aggregator{
		cfg:    cfg,
		id:     telemetry.NewSinkID(),
		next:   relabel.New(relabel.Config{Next: settings.Next}),
		timer:  time.NewTimer(0),
		inputs: newInputTable(),
		starts: newStartTable(),
		clock:  time.Now,
		usage:  usageTable{},

		returning: map[telemetry.Handle]*returningGauge{},
	}

	a.node = sharding.New(sharding.Config{
		Self:           cfg.Self,
		Component:      cfg.ID,
		NewRun:         a.newRunName,
		FindDescriptor: a.inputs.findDescriptor,
		Admit:          func(bytes int) bool { return cfg.Memory.AdmitSeries(bytes) == nil },
	})
	a.reports = newReporter(&a.cfg, a.Status)
	a.policy.Store(&policy{epoch: telemetry.NextEpoch(), since: time.Now().UnixMilli(), rules: newRuleList(settings.Rules)})

	a.Update(settings)
	return a
}

func (a *Aggregator) newRunName() string {
	if a.cfg.IsTrial {
		return ""
	}

	// The length of a name records the placement: see wire.FindPlacement.
	return strings.ToLower(rand.Text()[:9])
}

// Update replaces the settings. Runs continue.
func (a *Aggregator) Update(settings Settings) {
	a.next.Update(relabel.Config{Next: settings.Next})

	a.mu.Lock()
	defer a.mu.Unlock()

	a.settings = settings
	a.node.SetTiming(settings.Interval, settings.Delay)
	a.updatePolicyLocked()
	a.armLocked()
}

// NoteInserted says that a reload is about to put a new Aggregator between running components. Their
// series have been raw so far, and stay raw until it is known that all nodes have the component.
func (a *Aggregator) NoteInserted() {
	a.mu.Lock()
	defer a.mu.Unlock()

	// The configured rules have not been in effect, so they are no former ones.
	a.isAsking = true
	a.policy.Store(&policy{epoch: telemetry.NextEpoch(), since: time.Now().UnixMilli(), rules: newRuleList(nil)})
	a.inputs.markOutdated()
}

// updatePolicyLocked publishes the rules that are in effect. The caller must hold mu.
func (a *Aggregator) updatePolicyLocked() {
	rules := a.settings.Rules
	if a.isAsking || len(a.node.Lacking()) > 0 {
		rules = nil
	}

	if p := a.policy.Load(); !areRulesEqual(p.rules.all, rules) {
		clear(a.usage)
		a.policy.Store(p.replace(newRuleList(rules), time.Now(), a.settings))
		a.inputs.markOutdated()
	}
}

// armLocked makes the timer fire when the node is due. The caller must hold mu.
func (a *Aggregator) armLocked() {
	if next := a.node.Next(); !next.Equal(a.armedFor) {
		a.armedFor = next
		a.timer.Reset(time.Until(next))
	}
}

// Status describes an Aggregator.
type Status struct {
	sharding.Status
	Series  int      // the local series that are inputs
	Lacking []string // the nodes because of which raw series pass
}

// Status returns the current status.
func (a *Aggregator) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	return Status{Status: a.node.Status(), Series: a.inputs.count(), Lacking: a.node.Lacking()}
}
