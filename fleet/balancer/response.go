package balancer

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/autoscale"
)

// A loadReport is a node's response to a request for its load.
type loadReport struct {
	Name     string                `json:"-"`
	Mode     Mode                  `json:"mode"`
	View     uint64                `json:"view,string"`        // digest
	Config   string                `json:"config"`             // hash
	Capacity int64                 `json:"capacity"`           // bytes of memory; 0: there is no limit
	Used     int64                 `json:"used"`               // bytes of memory in use; 0: not known
	Pressure float64               `json:"pressure,omitempty"` // see Config.Pressure; 0: there is no limit
	Behind   time.Duration         `json:"behind,omitempty"`   // see Config.Behind
	Fault    string                `json:"fault,omitempty"`    // see Config.Fault
	Starved  bool                  `json:"starved,omitempty"`  // see Config.IsStarved
	Lists    map[string]listDigest `json:"lists"`              // by component
	Zone     string                `json:"zone,omitempty"`     // as in balance.Node
	Load     balance.Load          `json:"load"`
	Arcs     []balance.Arc         `json:"arcs,omitempty"`
}

// isFull reports whether the node is short of memory.
func (r loadReport) isFull() bool { return r.computeMemory() > balance.FullAt }

// computeMemory returns the node's balance.Node.Memory.
func (r loadReport) computeMemory() float64 {
	if r.Pressure > 0 {
		return r.Pressure / autoscale.FullAt * balance.FullAt
	}
	return memoryUsage(r.Used, r.Capacity)
}

// measureMemory returns a report that has only the memory of this node.
func (a *Adviser) measureMemory() loadReport {
	r := loadReport{Capacity: a.cfg.Capacity(), Used: a.cfg.Used()}
	if a.cfg.Pressure != nil {
		r.Pressure = a.cfg.Pressure()
	}
	return r
}

// A moveCause is the reason for the moves with one effective time.
type moveCause struct {
	date time.Time
	busy []string // see balance.Advice
}

// Busy returns the nodes that the moves at date relieve, the busiest first. It returns nil unless
// date is the effective time of the last plan.
func (a *Adviser) Busy(date time.Time) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.cause.date.Equal(date) {
		return nil
	}
	return a.cause.busy
}

// Answer handles a request from the adviser. See member.Answer.
func (a *Adviser) Answer(_ context.Context, _ string, text []byte) ([]byte, error) {
	var req peerRequest
	if err := json.Unmarshal(text, &req); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}

	switch req.Want {
	case wantLoad, wantArcs:
		return json.Marshal(a.buildLoadReport(req))
	case wantNote:
		a.mu.Lock()
		defer a.mu.Unlock()
		a.cause = moveCause{req.Date, req.Busy}
		return json.Marshal("")
	case wantLend:
		if a.cfg.Mode != On {
			return nil, fmt.Errorf("--cluster.balance is %s here", a.cfg.Mode)
		}

		take := joinTokens(req.Take, req.TakeZoned)
		leave := joinTokens(req.Leave, req.LeaveZoned)
		if len(take) > 0 && a.measureMemory().isFull() {
			return json.Marshal(roster.Full.String())
		}

		reply := a.changeLoans(req.Date, take, a.listLoansToEnd(leave))
		return json.Marshal(reply.String())
	}
	return nil, fmt.Errorf("%q is not known to this version", req.Want)
}

// buildLoadReport returns this node's load, with its arcs if they are requested.
func (a *Adviser) buildLoadReport(req peerRequest) loadReport {
	now := time.Now().Round(0)
	view := a.cfg.View.Load()

	h := a.measureMemory()
	h.Mode = a.cfg.Mode
	h.View = view.Digest(now)
	h.Config = a.cfg.ConfigHash()
	if a.cfg.Behind != nil {
		h.Behind = a.cfg.Behind()
	}
	a.addFitness(&h)

	var costs []balance.Cost
	fixed := balance.Load{}
	for _, c := range autoscale.EstimateRejected(a.cfg.Costs()) {
		load := balance.Load{float64(c.Series), c.SamplesPerSecond}.Plus(balance.Others(c.Memory, c.CPU))
		if c.Shared {
			costs = append(costs, balance.Cost{Key: view.Locate(c.Locator(), now), Load: load, Place: c.Place})
		} else {
			fixed = fixed.Plus(load)
		}
	}

	for _, n := range balance.Survey(view, now, req.Date, costs) {
		if n.Name == a.cfg.Self {
			h.Zone = n.Zone
			h.Arcs = append(n.Arcs, balance.Fixed(fixed))
		}
	}

	for _, arc := range h.Arcs {
		for _, r := range arc.Runs {
			h.Load = h.Load.Plus(r.Load)
		}
	}

	if req.Want != wantArcs {
		h.Arcs = nil
	}
	return h
}

// listLoansToEnd returns the loans of this node that end when it gives up the keys in leave. These
// are the loans that other nodes take over, and the loans that are redundant because this node also
// keeps the whole next arc. Loans with a zone also end if the cluster no longer has a locality.
func (a *Adviser) listLoansToEnd(leave []owner.Token) []owner.Token {
	now := time.Now().Round(0)
	view := a.cfg.View.Load()
	assign := func(key owner.Key, zone string) owner.Assignment {
		found, _ := view.Assign(owner.Locator{Key: key, Place: owner.NewPlace(owner.Location{Zone: zone})}, now)
		return found
	}

	isSplit := map[owner.Token]bool{} // arcs by their tokens
	for _, t := range leave {
		isSplit[assign(t.At, t.Zone).Token] = true
	}

	return slices.DeleteFunc(a.listHeldTokens(view), func(t owner.Token) bool {
		next := assign(t.At+1, t.Zone)
		if slices.Contains(leave, t) || next.Token.Zone != t.Zone {
			return false
		}
		return next.Owner.Name != a.cfg.Self || isSplit[next.Token]
	})
}

// memoryUsage returns the fraction of the memory limit in use, or 0 if it is not known.
func memoryUsage(used, capacity int64) float64 {
	if capacity <= 0 {
		return 0
	}
	return float64(used) / float64(capacity)
}

// computeRoom computes whether the nodes have enough memory for their load.
func computeRoom(reports []loadReport) balance.Room {
	limits := make([]int64, len(reports))
	for i, h := range reports {
		limits[i] = h.Capacity
	}
	return balance.RoomOf(toPlanNodes(reports), limits)
}

// toPlanNodes converts reports to the input of balance.Plan. Shares are proportional to the memory
// limits if all nodes have one.
func toPlanNodes(reports []loadReport) []balance.Node {
	limited := !slices.ContainsFunc(reports, func(h loadReport) bool { return h.Capacity <= 0 })
	nodes := make([]balance.Node, len(reports))
	for i, h := range reports {
		nodes[i] = balance.Node{Name: h.Name, Memory: h.computeMemory(), Zone: h.Zone, Arcs: h.Arcs}
		if h.Arcs == nil {
			nodes[i].Arcs = []balance.Arc{balance.Fixed(h.Load)}
		}

		if limited {
			nodes[i].Capacity = float64(h.Capacity) / float64(reports[0].Capacity)
		}
	}
	return nodes
}

// backlogAfter is the time in a queue from which data counts as a backlog. By default, samples may wait that
// long just to fill a request.
const backlogAfter = 5 * time.Second

// describeBacklog names a node with a backlog, or returns "". The new owner of a target would have
// to wait for that backlog.
func describeBacklog(reports []loadReport) string {
	for _, h := range reports {
		if h.Behind >= backlogAfter {
			return fmt.Sprintf("%s has a backlog of %s for a receiver", h.Name, h.Behind.Round(time.Second))
		}
	}
	return ""
}

// describeDisagreement describes a difference in the nodes' View, configuration or mode, or returns
// "".
func describeDisagreement(reports []loadReport) string {
	for _, h := range reports {
		switch {
		case h.View != reports[0].View:
			return fmt.Sprintf("%s and %s do not see the same cluster", reports[0].Name, h.Name)
		case h.Config != reports[0].Config:
			return fmt.Sprintf("%s and %s run different configurations", reports[0].Name, h.Name)
		case reports[0].Mode == On && h.Mode != On:
			return fmt.Sprintf("%s runs with --cluster.balance=%s", h.Name, h.Mode)
		}
	}
	return ""
}
