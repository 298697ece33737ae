// Package balancer balances the load between the nodes of a cluster. One node is the adviser: the
// first by name that serves and supports loans. Each minute it polls all nodes for the cost of their
// keys, computes a plan with package balance, and reports it to users. In mode On, it also sends the
// plan to the nodes, each of which announces its own part as loans in its roster entry. The requests
// and their responses are:
//
//	{"want":"load"}                              a loadReport
//	{"want":"arcs","date":…}                     the same with arcs; only if a node is overloaded
//	{"want":"lend","date":…,"take":…,"leave":…}  a roster.Reply
//	{"want":"note","date":…,"busy":…}            empty; the node records why targets move
//
// The adviser is not a coordinator: it keeps no essential state, a partly applied plan is valid,
// and two concurrent advisers cause extra moves but no missed slot.
//
// All loans are ignored while a node without support for them serves, such as an Alloy node. The
// adviser applies no plan while it has such a peer.
//
// Invariant: no target moves during another change or before it has settled, which takes at least
// 30 seconds, or while nodes have different Views or configurations. Beyond 16 nodes, a tenth of
// them may be joining, leaving or silent, and the plan leaves these out.
package balancer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Mode determines whether an Adviser computes and applies plans.
type Mode string

// Modes.
const (
	Off    Mode = "off"    // compute no plans, and end this node's loans
	Advise Mode = "advise" // only report plans
	On     Mode = "on"     // apply plans
)

// Config holds the settings and data sources of an Adviser. The functions must be safe for
// concurrent use.
type Config struct {
	Self          string // this node's name in View
	Mode          Mode
	Interval      time.Duration // between plans; 0: a minute. Only tests need another one
	View          *cell.Cell[owner.View]
	Costs         func() []status.Cost                // of the targets that this node has scraped, and the logs that it reads
	Behind        func() time.Duration                // the age of the oldest backlog here that moves wait for; may be nil
	Fault         func() string                       // why this node cannot do its work, or ""; may be nil
	IsStarved     func() bool                         // this node is short of CPU time; may be nil
	TargetSummary func() []status.TargetSummary       // of the components that share targets or logs; may be nil
	Capacity      func() int64                        // bytes of memory that this node may use; 0: there is no limit
	Used          func() int64                        // bytes of memory that it uses; 0: not known
	ConfigHash    func() string                       // of the running configuration
	Name          func(owner.Key) (name, unit string) // of a target or a log: see balance.Advice

	// Pressure returns the memory that this node's targets require, as a fraction of the memory at
	// which it rejects new series. If it is nil or returns 0, Used determines whether the node is full.
	Pressure func() float64

	// Needed returns the number of nodes that autoscalers are given, or 0. It may be nil.
	Needed func() int

	Peers func() []Peer // live nodes, including this one
	Ask   func(ctx context.Context, node string, body []byte) ([]byte, error)
	Lend  func(date time.Time, take, giveUp []owner.Key) roster.Reply

	// LendTokens replaces Lend if it is set. A cluster with a locality needs it.
	LendTokens func(date time.Time, take, giveUp []owner.Token) roster.Reply

	Log      *slog.Logger
	Registry prometheus.Registerer
}

// A Peer is a live node.
type Peer struct {
	Name  string
	Lends bool // it supports loans, unlike a node of Alloy
}

const (
	// A plan needs the effect of the previous one, which is known after planLead and a scrape.
	planInterval = time.Minute // the default of Config.Interval

	// A request for a loan must end while the roster's lead still remains of planLead.
	requestTimeout = 5 * time.Second
	planLead       = 10 * time.Second // from a plan to its effective time: twice the roster's lead

	// Any horizon that is far beyond the leads includes all announced changes.
	horizon = 24 * time.Hour // how far ahead announced changes are considered
)

// An Adviser runs this node's part of load balancing. It is safe for concurrent use.
type Adviser struct {
	cfg     Config
	metrics *metrics

	mu    sync.Mutex
	state *balance.State // nil: this node is not the adviser, or has no plan yet
	cause moveCause      // of the last plan
}

// New returns an Adviser. It sends no request before Run.
func New(cfg Config) *Adviser {
	cfg.Interval = cmp.Or(cfg.Interval, planInterval)
	a := &Adviser{cfg: cfg}
	a.metrics = newMetrics(a)

	if cfg.Registry != nil {
		cfg.Registry.MustRegister(a.metrics)
	}
	return a
}

// State returns the result of the last round, or nil if this node is not the adviser.
func (a *Adviser) State() *balance.State {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

// SettleTime returns how long after a move the new owners have scraped their targets.
func (a *Adviser) SettleTime() time.Duration {
	return computeSettleTime(a.cfg.Costs(), a.cfg.Interval/2)
}

// Run makes a plan at each interval while this node is the adviser, until ctx is done.
func (a *Adviser) Run(ctx context.Context) {
	var history roundHistory
	wait := a.cfg.Interval
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}

		var state *balance.State
		wait = a.cfg.Interval
		switch {
		case a.cfg.Mode == Off:
			a.endAllLoans()
		case a.isAdviser():
			state, wait = a.runRound(ctx, &history)
			a.logNewWarnings(a.State(), state)
		default:
			history = roundHistory{}
		}

		a.mu.Lock()
		a.state = state
		a.mu.Unlock()
	}
}

// endAllLoans ends the loans that this node has kept from an incarnation in another mode.
func (a *Adviser) endAllLoans() {
	if held := a.listHeldTokens(a.cfg.View.Load()); len(held) > 0 {
		a.changeLoans(time.Now().Round(0).Add(planLead), nil, held)
	}
}

// changeLoans changes the loans of this node.
func (a *Adviser) changeLoans(date time.Time, take, giveUp []owner.Token) roster.Reply {
	if a.cfg.LendTokens != nil {
		return a.cfg.LendTokens(date, take, giveUp)
	}

	takeKeys, takeZoned := splitTokens(take)
	giveUpKeys, giveUpZoned := splitTokens(giveUp)
	if len(takeZoned)+len(giveUpZoned) > 0 {
		return roster.Refused
	}
	return a.cfg.Lend(date, takeKeys, giveUpKeys)
}

// listHeldTokens returns the tokens that are lent to this node without an end time.
func (a *Adviser) listHeldTokens(view owner.View) (tokens []owner.Token) {
	for _, l := range view.Loans() {
		if l.Holder == a.cfg.Self && l.Until.IsZero() {
			tokens = append(tokens, l.Token())
		}
	}
	return tokens
}

// logNewWarnings logs each problem that no placement can solve, when it first appears.
func (a *Adviser) logNewWarnings(before, now *balance.State) {
	before = cmp.Or(before, &balance.State{})
	for _, g := range now.OversizedTargets {
		if !slices.ContainsFunc(before.OversizedTargets, func(known balance.Heavy) bool { return known.URL == g.URL }) {
			a.cfg.Log.Warn("a target is more than the fair share of a node; make it smaller, or run fewer and larger nodes",
				"target", g.URL, "node", g.Node, "series", g.Series, "shares", fmt.Sprintf("%.1f", g.Share))
		}
	}

	if now.Room.Missing > before.Room.Missing {
		a.cfg.Log.Warn("the cluster is short of memory; add nodes, or give each more memory",
			"series_without_room", now.Room.Series, "missing_nodes", now.Room.Missing)
	}
}

// isAdviser reports whether this node is the adviser.
func (a *Adviser) isAdviser() bool {
	lends := map[string]bool{}
	for _, p := range a.cfg.Peers() {
		lends[p.Name] = p.Lends
	}

	now := time.Now().Round(0)
	for _, m := range a.cfg.View.Load().Members() {
		if lends[m.Name] && m.Serves(now) {
			return m.Name == a.cfg.Self && !m.Peer
		}
	}
	return false
}
