// Package advice lets the nodes of a cluster even their load out. One of them is the
// adviser: the first by name that serves and knows loans. Each minute it asks all
// others what they own, makes a plan of it, and tells it to people; or, if it may,
// also to the nodes, each of which announces its part by itself.
//
//	{"want":"load"}                              what the node carries: a holding
//	{"want":"arcs","date":…}                     the same, arc by arc; only if somebody has too much
//	{"want":"lend","date":…,"take":…,"leave":…}  what the node says to that: a roster.Reply
//	{"want":"note","date":…,"busy":…}            nothing: the node can now tell people why targets moved
//
// The adviser is no coordinator: it keeps nothing that matters, half a plan is a valid
// state, and two advisers at once cost some moves and no slot.
//
// Invariant: nothing moves while anything else changes, or has within a minute, or
// while nodes see different clusters or run different configurations. Beyond 16 nodes, a
// tenth of them may be joining, leaving or silent, and the plan leaves these out.
package advice

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/balance"
	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Mode is what an Adviser may do.
type Mode string

// Modes.
const (
	Off    Mode = "off"    // it makes no plans, and ends its own loans
	Advise Mode = "advise" // it tells people what it would do
	On     Mode = "on"     // it does it
)

// Config says whom an Adviser asks. The functions may be called by any goroutine.
type Config struct {
	Self       string // this node's name in View
	Mode       Mode
	View       *cell.Cell[owner.View]
	Costs      func() []status.Cost                // of the targets that this node has scraped, and the logs that it reads
	Behind     func() time.Duration                // how long the oldest undelivered item has been queued here; may be nil
	Fault      func() string                       // why this node cannot do its work, or ""; may be nil
	Census     func() []status.Census              // of the components that share targets or logs; may be nil
	Capacity   func() int64                        // bytes of memory that this node may use; 0: there is no limit
	Used       func() int64                        // bytes of memory that it uses; 0: not known
	ConfigHash func() string                       // of the configuration that runs
	Name       func(owner.Key) (name, unit string) // of a target or a log: see balance.Advice

	Peers func() []Peer // living nodes, this one included
	Ask   func(ctx context.Context, node string, question []byte) ([]byte, error)
	Lend  func(date time.Time, take, giveUp []owner.Key) roster.Reply

	// LendTokens replaces Lend if it is set. A cluster with a locality needs it.
	LendTokens func(date time.Time, take, giveUp []owner.Token) roster.Reply

	Log      *slog.Logger
	Registry prometheus.Registerer
}

// A Peer is a living node.
type Peer struct {
	Name  string
	Lends bool // its build knows loans
}

const (
	planInterval   = time.Minute      // between two plans
	requestTimeout = 5 * time.Second  // for the answers
	planLead       = 10 * time.Second // from a plan to its date: two leads
	minSettleTime  = 30 * time.Second // after a change for which no plan is made at least
	horizon        = 24 * time.Hour   // up to which dates are looked for
)

// An Adviser is this node's part in evening loads out. Its methods may be called by
// any goroutine.
type Adviser struct {
	cfg     Config
	metrics *metrics

	mu    sync.Mutex
	state *balance.State // nil: this node is not the adviser, or knows nothing yet
	cause moveCause      // of the last plan
}

// New returns an Adviser that asks nobody before Run.
func New(cfg Config) *Adviser {
	a := &Adviser{cfg: cfg}
	a.metrics = newMetrics(a)
	if cfg.Registry != nil {
		cfg.Registry.MustRegister(a.metrics)
	}
	return a
}

// State returns what this node found out as the adviser; nil: another node is it.
func (a *Adviser) State() *balance.State {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state
}

// Run makes a plan each minute while this node is the adviser, until ctx is done.
func (a *Adviser) Run(ctx context.Context) {
	var history roundHistory
	for wait := planInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		var state *balance.State
		switch wait = planInterval; {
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

// endAllLoans ends the loans that this node has from a life in another mode.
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

// listHeldTokens returns the tokens that are lent to this node without an end.
func (a *Adviser) listHeldTokens(view owner.View) (tokens []owner.Token) {
	for _, l := range view.Loans() {
		if l.Holder == a.cfg.Self && l.Until.IsZero() {
			tokens = append(tokens, l.Token())
		}
	}
	return tokens
}

// logNewWarnings logs what no placement can solve, when it begins.
func (a *Adviser) logNewWarnings(before, now *balance.State) {
	before = cmp.Or(before, &balance.State{})
	for _, g := range now.Giants {
		if !slices.ContainsFunc(before.Giants, func(known balance.Heavy) bool { return known.URL == g.URL }) {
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
	now := time.Now().Round(0)
	lends := map[string]bool{}
	for _, p := range a.cfg.Peers() {
		lends[p.Name] = p.Lends
	}
	for _, m := range a.cfg.View.Load().Members() {
		if lends[m.Name] && m.Serves(now) {
			return m.Name == a.cfg.Self && !m.Peer
		}
	}
	return false
}
