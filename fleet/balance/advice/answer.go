package advice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/balance"
	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// A holding is what a node owns.
type holding struct {
	Name     string          `json:"-"`
	Mode     Mode            `json:"mode"`             // "": its version does not say
	View     uint64          `json:"view,string"`      // digest
	Config   string          `json:"config"`           // hash
	Capacity int64           `json:"capacity"`         // bytes of memory; 0: there is no limit
	Used     int64           `json:"used"`             // of them; 0: not known
	Behind   time.Duration   `json:"behind,omitempty"` // see Config.Behind
	Fault    string          `json:"fault,omitempty"`  // see Config.Fault
	Lists    map[string]list `json:"lists"`            // by component; nil: its version does not say
	Zone     string          `json:"zone,omitempty"`   // as in balance.Node
	Load     balance.Load    `json:"load"`
	Arcs     []balance.Arc   `json:"arcs,omitempty"`
}

// full reports whether the node is short of memory.
func (h holding) full() bool { return partOf(h.Used, h.Capacity) > balance.FullAt }

// A cause is why targets move at a date.
type cause struct {
	date time.Time
	busy []string // see balance.Advice
}

// Busy returns for whose sake targets move at a date, the busiest node first; nothing unless
// that is the date of the last plan.
func (a *Adviser) Busy(date time.Time) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.cause.date.Equal(date) {
		return nil
	}
	return a.cause.busy
}

// Answer answers the adviser: see member.Answer.
func (a *Adviser) Answer(_ context.Context, _ string, text []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(text, &q); err != nil {
		return nil, fmt.Errorf("decode question: %w", err)
	}
	switch q.Want {
	case wantLoad, wantArcs:
		return json.Marshal(a.holding(q))
	case wantNote:
		a.mu.Lock()
		defer a.mu.Unlock()
		a.cause = cause{q.Date, q.Busy}
		return json.Marshal("")
	case wantLend:
		if a.cfg.Mode != On {
			return nil, fmt.Errorf("--cluster.balance is %s here", a.cfg.Mode)
		}
		take, leave := joinTokens(q.Take, q.TakeZoned), joinTokens(q.Leave, q.LeaveZoned)
		if len(take) > 0 && partOf(a.cfg.Used(), a.cfg.Capacity()) > balance.FullAt {
			return json.Marshal(roster.Full.String())
		}
		return json.Marshal(a.lend(q.Date, take, a.givenUp(leave)).String())
	}
	return nil, fmt.Errorf("%q is not known to this version", q.Want)
}

// holding returns what this node owns, arc by arc if that is wanted.
func (a *Adviser) holding(q question) holding {
	now, view := time.Now().Round(0), a.cfg.View.Load()
	h := holding{Mode: a.cfg.Mode, View: view.Digest(now), Config: a.cfg.ConfigHash(), Capacity: a.cfg.Capacity(), Used: a.cfg.Used()}
	if a.cfg.Behind != nil {
		h.Behind = a.cfg.Behind()
	}
	a.addFitness(&h)
	var costs []balance.Cost
	stays := balance.Load{}
	for _, c := range a.cfg.Costs() {
		load := balance.Load{float64(c.Series), c.SamplesPerSecond}.Plus(balance.Others(c.Memory, c.CPU))
		if c.Shared {
			costs = append(costs, balance.Cost{Key: view.Locate(c.Spot(), now), Load: load, Place: c.Place})
		} else {
			stays = stays.Plus(load)
		}
	}
	for _, n := range balance.Survey(view, now, q.Date, costs) {
		if n.Name == a.cfg.Self {
			h.Zone, h.Arcs = n.Zone, append(n.Arcs, balance.Fixed(stays))
		}
	}
	for _, arc := range h.Arcs {
		for _, r := range arc.Runs {
			h.Load = h.Load.Plus(r.Load)
		}
	}
	if q.Want != wantArcs {
		h.Arcs = nil
	}
	return h
}

// givenUp returns which loans of this node end when it leaves some of its keys to
// others: those that others take over, and those without which all would be the same,
// because the arc after them is this node's, too, and stays whole. Loans with a zone also end if
// the cluster has no locality any more.
func (a *Adviser) givenUp(leave []owner.Token) []owner.Token {
	now, view := time.Now().Round(0), a.cfg.View.Load()
	assign := func(key owner.Key, zone string) owner.Assignment {
		found, _ := view.Assign(owner.Spot{Key: key, Place: owner.NewPlace(owner.Location{Zone: zone})}, now)
		return found
	}
	cut := map[owner.Token]bool{} // arcs by their tokens
	for _, t := range leave {
		cut[assign(t.At, t.Zone).Token] = true
	}
	return slices.DeleteFunc(a.held(view), func(t owner.Token) bool {
		next := assign(t.At+1, t.Zone)
		if slices.Contains(leave, t) || next.Token.Zone != t.Zone {
			return false
		}
		return next.Owner.Name != a.cfg.Self || cut[next.Token]
	})
}

// partOf returns which part of its memory a node uses; 0: that is not known.
func partOf(used, capacity int64) float64 {
	if capacity <= 0 {
		return 0
	}
	return float64(used) / float64(capacity)
}

// roomOf returns whether there is room for what nodes carry.
func roomOf(holdings []holding) balance.Room {
	limits := make([]int64, len(holdings))
	for i, h := range holdings {
		limits[i] = h.Capacity
	}
	return balance.RoomOf(nodesOf(holdings), limits)
}

// nodesOf returns what Plan needs. Shares follow the memory that nodes may use, if all
// of them have a limit.
func nodesOf(holdings []holding) []balance.Node {
	limited := !slices.ContainsFunc(holdings, func(h holding) bool { return h.Capacity <= 0 })
	nodes := make([]balance.Node, len(holdings))
	for i, h := range holdings {
		if nodes[i] = (balance.Node{Name: h.Name, Memory: partOf(h.Used, h.Capacity), Zone: h.Zone, Arcs: h.Arcs}); h.Arcs == nil {
			nodes[i].Arcs = []balance.Arc{balance.Fixed(h.Load)}
		}
		if limited {
			nodes[i].Capacity = float64(h.Capacity) / float64(holdings[0].Capacity)
		}
	}
	return nodes
}

// backlogAfter is the time in a queue from which data counts as a backlog.
const backlogAfter = 5 * time.Second

// describeBacklog names a node with a backlog, or returns "". The new owner of a target would have
// to wait for that backlog.
func describeBacklog(holdings []holding) string {
	for _, h := range holdings {
		if h.Behind >= backlogAfter {
			return fmt.Sprintf("%s has a backlog of %s for a receiver", h.Name, h.Behind.Round(time.Second))
		}
	}
	return ""
}

// disagreement says in what nodes differ, or "".
func disagreement(holdings []holding) string {
	for _, h := range holdings {
		switch {
		case h.View != holdings[0].View:
			return fmt.Sprintf("%s and %s do not see the same cluster", holdings[0].Name, h.Name)
		case h.Config != holdings[0].Config:
			return fmt.Sprintf("%s and %s run different configurations", holdings[0].Name, h.Name)
		case holdings[0].Mode == On && cmp.Or(h.Mode, On) != On:
			return fmt.Sprintf("%s runs with --cluster.balance=%s", h.Name, h.Mode)
		}
	}
	return ""
}
