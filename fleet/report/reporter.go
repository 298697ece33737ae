package report

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/coverage"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/history"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Config holds the data sources of a Reporter. Its functions are like those of fleet.Env.
type Config struct {
	fleet.Env
	Cluster string // name of the cluster

	// New sets the Env of these parts.
	Targets  targets.Config
	Coverage coverage.Config
	Traffic  traffic.Config

	// These fields are as in poll.Config. Ask must call Answer on the peer.
	Ask     func(ctx context.Context, node string, body []byte) ([]byte, error)
	Watched func() []string

	// These fields are as in fleet.Config.
	Describe      func() fleet.Node
	Queues        func() []status.Endpoint
	IsHostDeleted func(owner.Key) bool
	Busy          func(date time.Time) []string

	Histories func() []History       // of all endpoints
	Sources   func() []status.Source // of logs
	Losses    func() []status.Loss   // of logs
	ReadsLogs func() bool            // whether a component has Sources
	Taps      *tap.Hub               // nil: this node has no live data

	// Follow returns this node's part of Why. It may send requests to targets.
	Follow func(context.Context, explain.Query) explain.Report
}

// A Reporter reports on the whole fleet from this node. It is safe for concurrent use.
type Reporter struct {
	// These parts answer the queries about targets and traffic.
	*targets.Finder
	*traffic.Meter

	Observer *fleet.Observer // this node's events and problems
	Local    *targets.Local  // this node's targets
	Keeper   *history.Keeper // the past of the fleet

	cfg     Config
	poller  *poll.Poller
	monitor *coverage.Monitor
	logs    *logReporter

	nodes   poll.Cached[poll.Result[fleet.Node]]
	jobs    poll.Cached[[]fleet.Job]
	refresh chan struct{} // signals Run to poll the nodes again
}

// New returns a Reporter. It sends no request until a method is called.
func New(cfg Config) *Reporter {
	env := cfg.WithDefaults()
	cfg.Env = env
	cfg.Targets.Env = env
	cfg.Coverage.Env = env
	cfg.Traffic.Env = env

	r := &Reporter{cfg: cfg, refresh: make(chan struct{}, 1)}
	r.poller = poll.New(poll.Config{Env: env, Ask: cfg.Ask, Watched: cfg.Watched})
	r.Local = targets.NewLocal(cfg.Targets)
	r.logs = &logReporter{cfg: &r.cfg, poller: r.poller}

	r.Observer = fleet.NewObserver(fleet.Config{
		Env:           env,
		Describe:      cfg.Describe,
		Queues:        cfg.Queues,
		TargetSummary: cfg.Targets.TargetSummary,
		Sources:       r.logs.listSources,
		LocateShared:  r.Local.LocateShared,
		FindSkipped:   r.Local.FindSkippedTargets,
		IsHostDeleted: cfg.IsHostDeleted,
		Busy:          cfg.Busy,
	})
	r.logs.observer = r.Observer

	r.Finder = targets.NewFinder(r.Local, r.poller, r.Observer)
	r.monitor = coverage.NewMonitor(cfg.Coverage, r.Local, r.poller)
	r.Meter = traffic.NewMeter(cfg.Traffic, r.poller, r.Observer.HistoryView)
	r.Keeper = r.newKeeper()
	return r
}

// Node returns the status of this node.
func (r *Reporter) Node() fleet.Node {
	n := r.describeSelf()
	countJobs := func() []fleet.Job { return r.Local.CountJobs(r.logs.listSources()) }
	n.Jobs = r.jobs.GetThrottled(r.cfg.Now(), poll.CacheTTL, countJobs)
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
	r.monitor.AddToNode(&n, r.PreviousConfig())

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
		r.Duplicates().Update(ctx, polled.Values())
		return polled
	})
	return r.buildStatus(polled)
}

// RecentStatus returns the status of the fleet from the last poll. It waits for a new poll only if
// the last one is at least six seconds old.
func (r *Reporter) RecentStatus(ctx context.Context) fleet.Status {
	polled, age := r.nodes.Peek(r.cfg.Now())
	if age >= poll.MaxStaleAge {
		return r.Fleet(ctx)
	}

	if age >= poll.CacheTTL {
		syncs.Notify(r.refresh)
	}
	return r.buildStatus(polled)
}

// buildStatus merges the nodes' responses with the result of the last check.
func (r *Reporter) buildStatus(polled poll.Result[fleet.Node]) fleet.Status {
	f := fleet.NewStatus(r.cfg.Env, polled.Values(), polled.Silent)
	f.Cluster = r.cfg.Cluster
	r.monitor.AddToStatus(&f, polled)
	f.Judge(slices.Concat(r.Duplicates().ListProblems(), f.ListOutdatedProblems(), r.Keeper.ListNotes())...)
	return f
}

// Answer handles a peer's request and returns the encoded response. See Config.Ask.
func (r *Reporter) Answer(ctx context.Context, peer string, body []byte) ([]byte, error) {
	return poll.Serve(ctx, peer, body, r.handleRequest, r.Finder.Answer, r.monitor.Answer, r.Meter.Answer, r.Keeper.Answer)
}

// handleRequest returns the response to a request that no part handles.
func (r *Reporter) handleRequest(ctx context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantNode:
		return r.Node(), nil
	case poll.WantHistory:
		return r.listLocalHistories(), nil
	case poll.WantLogs:
		if req.Logs == nil {
			return nil, errors.New("a list of logs needs a query")
		}
		return r.logs.buildLocalPage(*req.Logs), nil
	case poll.WantWhy:
		return r.followHere(ctx, req.Why), nil
	case poll.WantTap:
		return r.pollTapHere(req.Tap)
	case poll.WantLocalLogs:
		return r.logs.listLocalLogs(), nil
	}
	return nil, poll.ErrUnknown
}
