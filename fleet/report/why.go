package report

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/poll"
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

	all := explain.Merge(polled.Values())
	for i, t := range all.Trails {
		if t.Awaited != "" {
			all.Trails[i] = addAwaitedError(t, r.Fleet(ctx).Nodes)
		}
	}

	for _, s := range polled.Silent {
		all.Notes = append(all.Notes, fmt.Sprintf("The targets and logs of node %s are not examined: %s.", s.Name, s.Reason))
	}
	return all, nil
}

// addAwaitedError ends a trail with the error of another node. A node that waits sends nothing, and so has none.
func addAwaitedError(t explain.Trail, nodes []fleet.Node) explain.Trail {
	step := t.Steps[len(t.Steps)-1]
	for i := range nodes {
		for _, e := range nodes[i].Queues {
			if e.Component == step.Component && e.URL == t.Awaited && e.Err != "" {
				step.Text = fmt.Sprintf("the requests of node %s fail: %s", nodes[i].Name, e.Err)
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
