package report

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/coverage"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Config holds the data sources of a Reporter. The functions return data from memory and must be
// safe for concurrent use. A nil function provides no data.
type Config struct {
	fleet.Env

	// New sets the Env of the parts.
	Targets  targets.Config
	Coverage coverage.Config

	Cluster string // name of the cluster

	Describe func() fleet.Node // this node; the Reporter sets Targets, Events, Problems and Notes

	Queues    func() []status.Endpoint // as in Describe, but cheaper
	Histories func() []History         // of all endpoints
	Sources   func() []status.Source   // of logs
	Losses    func() []status.Loss     // of logs

	Balances     func(accounting.Query) []accounting.Balance
	AddVolume    func(b *volume.Builder, component string) // of that component, or of all
	Taps         *tap.Hub
	SampleSeries func(limit int) []volume.Sample
	ReadsLogs    func() bool // whether a component has Sources

	// Snapshots yields the active series of that component, or of all, with the component's ID.
	Snapshots func(component string) iter.Seq2[string, volume.Snapshot]

	// Fingerprints returns the sets of the unshared targets of all components.
	Fingerprints func() []duplicates.Set

	// IsHostDeleted reports whether the Kubernetes node with an owner.HostKey has been deleted.
	IsHostDeleted func(owner.Key) bool

	// Abandoned returns Node.Abandoned, and is cheaper than Describe.
	Abandoned func() []status.AbandonedQueue

	// IsRelay reports whether a component sends its items to the nodes of this cluster.
	IsRelay func(component string) bool

	// Follow returns this node's part of Why. Like Try, it may send requests to targets.
	Follow func(context.Context, explain.Query) explain.Report

	// Ask and Watched are as in poll.Config. Ask must call Answer on the peer.
	Ask     func(ctx context.Context, node string, body []byte) ([]byte, error)
	Watched func() []string

	// Busy returns the nodes that the loans with the given effective time relieve, busiest first.
	Busy func(date time.Time) []string

	// History is the result of EncodeHistory or EncodeCheckpoint in the previous process of this node.
	History []byte
}

// A Reporter reports on the whole fleet from this node. It is safe for concurrent use.
type Reporter struct {
	*targets.Finder

	Observer *fleet.Observer // of this node
	Local    *targets.Local  // this node's targets

	cfg Config

	poller     *poll.Poller
	monitor    *coverage.Monitor
	duplicates *duplicateFinder
	logs       *logReporter
	volume     *volumeMeter
	proposer   *proposer

	earlier savedHistory // of the previous process
	started time.Time
	copies  copyStore

	nodes      poll.Cached[poll.Result[fleet.Node]]
	jobs       poll.Cached[[]fleet.Job]
	signals    poll.Cached[Signals]
	eventLists poll.Cached[[][]fleet.Event] // events of each node
	refresh    chan struct{}                // signals Run to poll the nodes again
}

// New returns a Reporter. It sends no request until a method is called.
func New(cfg Config) *Reporter {
	cfg.Env = cfg.WithDefaults()

	r := &Reporter{cfg: cfg, refresh: make(chan struct{}, 1)}
	r.started = cfg.Now()
	r.earlier = decodeHistory(cfg.History, cfg.Now())
	r.copies.copies = keepLatestCopies(r.earlier.Copies, cfg.Now())
	r.createParts()

	return r
}

// createParts creates each part after the parts that it uses.
func (r *Reporter) createParts() {
	cfg := &r.cfg
	r.poller = poll.New(poll.Config{Env: cfg.Env, Ask: cfg.Ask, Watched: cfg.Watched})
	r.volume = &volumeMeter{cfg: cfg}
	r.proposer = &proposer{meter: r.volume, poller: r.poller}

	cfg.Targets.Env = cfg.Env
	r.Local = targets.NewLocal(cfg.Targets)
	cfg.Coverage.Env = cfg.Env
	r.monitor = coverage.NewMonitor(cfg.Coverage, r.Local, r.poller)
	r.Observer = fleet.NewObserver(fleet.Config{
		Env:           cfg.Env,
		Describe:      cfg.Describe,
		Queues:        cfg.Queues,
		TargetSummary: cfg.Targets.TargetSummary,
		Sources:       func() []status.Source { return r.logs.listSources() },
		LocateShared:  r.Local.LocateShared,
		FindSkipped:   r.Local.FindSkippedTargets,
		IsHostDeleted: cfg.IsHostDeleted,
		Busy:          cfg.Busy,
	})
	r.duplicates = &duplicateFinder{cfg: cfg, poller: r.poller}
	r.logs = &logReporter{cfg: cfg, poller: r.poller, observer: r.Observer}

	r.Finder = targets.NewFinder(r.Local, r.poller, r.Observer)
}

// Node returns the status of this node.
func (r *Reporter) Node() fleet.Node {
	n := r.describeSelf()
	n.Jobs = r.jobs.GetThrottled(r.cfg.Now(), poll.CacheTTL, func() []fleet.Job { return r.Local.CountJobs(r.logs.listSources()) })
	return n
}

// describeSelf returns the status of this node without its jobs, and records its problems as events.
func (r *Reporter) describeSelf() fleet.Node {
	n := fleet.Node{Name: r.cfg.Self}
	if r.cfg.Describe != nil {
		n = r.cfg.Describe()
	}

	if n.Config.Hash == "" && r.cfg.ConfigHash != nil {
		n.Config.Hash = r.cfg.ConfigHash()
	}

	r.Local.AddTo(&n)
	r.monitor.AddToNode(&n, r.earlier.Config)

	covered, drift := r.monitor.Latest()
	r.Observer.Complete(&n, covered, drift)
	return n
}

// Fleet returns the status of all nodes and the results derived from it. It takes as long as the
// slowest node, at most two seconds.
func (r *Reporter) Fleet(ctx context.Context) fleet.Status {
	polled := r.nodes.Get(r.cfg.Now(), poll.CacheTTL, func() poll.Result[fleet.Node] {
		ctx := poll.DetachContext(ctx)
		polled := poll.All(ctx, r.poller, poll.Request{Want: poll.WantNode}, r.Node)
		r.monitor.FetchDifferences(ctx, polled)
		r.duplicates.update(ctx, polled.Values())
		return polled
	})
	return r.buildStatus(polled)
}

// Problems returns the problems of the fleet from the last poll. It waits for a new poll only if
// the last one is at least six seconds old.
func (r *Reporter) Problems(ctx context.Context) []fleet.Problem {
	polled, age := r.nodes.Peek(r.cfg.Now())
	if age >= poll.MaxStaleAge {
		return r.Fleet(ctx).Problems
	}

	if age >= poll.CacheTTL {
		syncs.Notify(r.refresh)
	}
	return r.buildStatus(polled).Problems
}

// buildStatus merges the nodes' responses with the result of the last check.
func (r *Reporter) buildStatus(polled poll.Result[fleet.Node]) fleet.Status {
	f := fleet.NewStatus(r.cfg.Env, polled.Values(), polled.Silent)
	f.Cluster = r.cfg.Cluster
	r.monitor.AddToStatus(&f, polled)
	f.Judge(slices.Concat(r.duplicates.listProblems(), f.ListOutdatedProblems())...)
	return f
}

// Events returns the merged events of all nodes, oldest first.
func (r *Reporter) Events(ctx context.Context) []fleet.Event {
	lists := r.eventLists.Get(r.cfg.Now(), poll.CacheTTL, func() [][]fleet.Event {
		return poll.All(poll.DetachContext(ctx), r.poller, poll.Request{Want: poll.WantEvents}, r.listLocalEvents).Values()
	})
	return fleet.MergeEvents(lists...)
}

// listLocalEvents returns the events that this node has observed.
func (r *Reporter) listLocalEvents() []fleet.Event {
	r.describeSelf()
	return fleet.NonNil(append(r.Observer.ListEvents(), r.Observer.ListProblemEvents()...))
}
