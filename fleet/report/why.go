package report

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// maxExamined is the number of pages that one query fetches, unless there are more nodes.
	maxExamined = 60

	// whyTimeout leaves a node three seconds for its targets, and the command within five.
	whyTimeout = 4 * time.Second
)

// Why follows a series or a line through all nodes. It fails if q is invalid.
func (r *Reporter) Why(ctx context.Context, q explain.Query) (explain.Report, error) {
	q.Text = strings.TrimSpace(q.Text)
	if _, err := q.Parse(); err != nil {
		return explain.Report{}, err
	}

	q.Limit = max(maxExamined/(len(r.cfg.ListLivePeers())+1), 1)
	req := poll.Request{Want: poll.WantWhy, Why: q, Timeout: whyTimeout}
	polled := poll.All(ctx, r.poller, req, func() explain.Report { return r.followHere(ctx, q) })

	var dead []string
	for _, peer := range r.cfg.ListPeers() {
		if peer.Down {
			dead = append(dead, peer.Name)
		}
	}

	// A dead node stays a peer only briefly. The status knows older deaths, but would wait for a silent node.
	if len(polled.Silent) == 0 {
		f := r.Fleet(ctx)
		for _, death := range f.ListDeaths() {
			dead = append(dead, death.Node)
		}
	}

	all := explain.Merge(listWhyParts(polled, dead))
	for i, t := range all.Trails {
		if t.Awaited != "" {
			all.Trails[i] = addAwaitedError(t, r.Fleet(ctx).Nodes)
		}
	}
	return all, nil
}

// listWhyParts returns a part for each node, except those that have left as planned.
func listWhyParts(polled poll.Result[explain.Report], dead []string) (parts []explain.Part) {
	for _, response := range polled.Responses {
		parts = append(parts, explain.Part{Node: response.Node, Report: response.Value})
	}
	for _, s := range polled.Silent {
		parts = append(parts, explain.Part{Node: s.Name, Failure: s.Reason})
	}

	for _, name := range dead {
		if !slices.ContainsFunc(parts, func(p explain.Part) bool { return p.Node == name }) {
			parts = append(parts, explain.Part{Node: name, HasDied: true})
		}
	}
	return parts
}

// findFailure returns the error that holds back a tenant at an endpoint, or "".
func findFailure(e status.Endpoint, tenant string) string {
	if e.FailingTenants != nil {
		for _, t := range e.FailingTenants.First {
			if t.Name == tenant {
				return t.Err
			}
		}
	}
	return e.Err
}

// addAwaitedError ends a trail with the error of another node. A node that waits sends nothing, and so has none.
func addAwaitedError(t explain.Trail, nodes []fleet.Node) explain.Trail {
	step := t.Steps[len(t.Steps)-1]
	for i := range nodes {
		for _, e := range nodes[i].Queues {
			failure := findFailure(e, t.AwaitedTenant)
			if e.Component == step.Component && e.URL == t.Awaited && failure != "" {
				step.Text = fmt.Sprintf("the requests of node %s fail: %s", nodes[i].Name, failure)
				t.Steps = append(t.Steps, step)
				return t
			}
		}
	}
	return t
}

func (r *Reporter) followHere(ctx context.Context, q explain.Query) explain.Report {
	if r.cfg.Follow == nil {
		return explain.Report{}
	}

	q.Limit = min(max(q.Limit, 1), maxExamined)
	return r.cfg.Follow(ctx, q)
}
