package targets

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// An UnknownTarget is the error for a target that no responding node has.
type UnknownTarget struct {
	Component string
	Key       owner.Key
	Node      string         // whose copy was requested; "": any
	Silent    []fleet.Silent // nodes that may have it
}

// Error implements the error interface.
func (t *UnknownTarget) Error() string {
	target := fmt.Sprintf("a target of %q with the key %d", t.Component, uint64(t.Key))
	for _, s := range t.Silent {
		if t.Node == "" || t.Node == s.Name {
			return fmt.Sprintf("it is not known whether node %s has %s: %s", s.Name, target, s.Reason)
		}
	}

	if t.Node != "" {
		return fmt.Sprintf("node %s does not report %s", t.Node, target)
	}
	return "no node knows " + target
}

// A targetHistory holds the discovered labels, relabelling steps and recent scrapes of one target
// on one node.
type targetHistory struct {
	Known        bool                 `json:"known"`
	Discovered   telemetry.Labels     `json:"discovered"`
	Relabellings []status.Relabelling `json:"relabellings"`
	Scrapes      []status.Scrape      `json:"scrapes"`
}

// Detail returns the details of one target. The error is an *UnknownTarget.
func (f *Finder) Detail(ctx context.Context, component string, key owner.Key) (Detail, error) {
	return f.DetailOfCopy(ctx, component, key, "")
}

// DetailOfCopy is like Detail, but chooses the node whose copy of a target without clustering it returns.
// For "", it prefers this node's.
func (f *Finder) DetailOfCopy(ctx context.Context, component string, key owner.Key, node string) (Detail, error) {
	page, err := f.Targets(ctx, fleet.TargetQuery{Component: component, Key: key, Owner: node})
	if err != nil || len(page.Targets) == 0 || key == 0 {
		return Detail{}, &UnknownTarget{Component: component, Key: key, Node: node, Silent: page.Silent}
	}

	// A component without clustering has a row for each node.
	d := Detail{Placement: page.Targets[0]}
	for _, p := range page.Targets {
		if p.Owner == f.cfg.Self {
			d.Placement = p
		}
	}

	f.addTargetHistory(ctx, &d)
	return d, nil
}

// addTargetHistory completes d with the history from this node, the owner and the previous owner.
func (f *Finder) addTargetHistory(ctx context.Context, d *Detail) {
	ctx, cancel := context.WithTimeout(ctx, poll.Timeout)
	defer cancel()

	req := poll.Request{Want: poll.WantPast, Component: d.Component, Key: d.Key}
	histories := []targetHistory{f.readTargetHistory(req)}
	for _, node := range listHistoryNodes(d, histories[0].Known) {
		if node == "" || node == f.cfg.Self {
			continue
		}
		if p, err := poll.Send[targetHistory](ctx, f.poller, fleet.Peer{Name: node}, req); err == nil {
			histories = append(histories, p)
		}
	}

	if !d.Clustered && d.Owner != f.cfg.Self {
		histories = histories[1:] // the local target with the same key is unrelated
	}
	for _, p := range histories {
		if p.Known && len(d.Relabellings) == 0 {
			d.Discovered = p.Discovered
			d.Relabellings = p.Relabellings
		}
		d.Scrapes = append(d.Scrapes, p.Scrapes...)
	}

	slices.SortStableFunc(d.Scrapes, func(a, b status.Scrape) int { return a.At.Compare(b.At) })
	d.Scrapes = fleet.NonNil(d.Scrapes)
	d.Relabellings = fleet.NonNil(d.Relabellings)
}

// listHistoryNodes returns the nodes that may have a history of d. The list may contain "" and this
// node.
func listHistoryNodes(d *Detail, isKnownHere bool) []string {
	nodes := []string{d.Owner}
	if d.Clustered {
		nodes = append(nodes, d.Previous)
	}
	if !isKnownHere && len(d.Known) > 0 {
		nodes = append(nodes, d.Known[0])
	}

	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// readTargetHistory returns this node's history of the target in req.
func (f *Finder) readTargetHistory(req poll.Request) targetHistory {
	var p targetHistory
	if f.cfg.Discovered != nil {
		p.Discovered, p.Known = f.cfg.Discovered(req.Component, req.Key)
	}
	if f.cfg.Scrapes != nil {
		p.Scrapes = fleet.NonNil(f.cfg.Scrapes(req.Component, req.Key))
	}

	if p.Known && f.cfg.Explain != nil {
		p.Relabellings = traceRelabelling(p.Discovered, f.cfg.Explain)
	}
	p.Relabellings = fleet.NonNil(p.Relabellings)
	return p
}

// maxRelabellings limits the number of components through which a target is traced.
const maxRelabellings = 16

// traceRelabelling traces a target back through the components that relabelled it. It returns their
// steps in pipeline order.
func traceRelabelling(
	found telemetry.Labels, explain func(func(before, after telemetry.Labels) bool) []status.Relabelling,
) []status.Relabelling {
	var path []status.Relabelling
	for range maxRelabellings {
		steps := explain(func(_, after telemetry.Labels) bool {
			return labels.Equal(after, found) || labels.Equal(status.HideLabels(after), found)
		})
		if len(steps) == 0 || labels.Equal(steps[0].Before, found) {
			break
		}

		path = append(path, steps[0])
		found = steps[0].Before
	}

	slices.Reverse(path)
	return path
}

// A Detail holds the details of one target. It is the response of /api/v0/fleet/target.
type Detail struct {
	Placement
	Discovered   telemetry.Labels     `json:"discovered"`   // before relabelling by the scrape
	Relabellings []status.Relabelling `json:"relabellings"` // between discovery and the scrape, in pipeline order
	Scrapes      []status.Scrape      `json:"scrapes"`      // recent scrapes by its owner, oldest first
}
