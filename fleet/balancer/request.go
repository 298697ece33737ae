package balancer

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Values of peerRequest.Want.
const (
	wantLoad = "load"
	wantArcs = "arcs"
	wantLend = "lend"
	wantNote = "note"
)

// A peerRequest is a request from the adviser to one node.
type peerRequest struct {
	Want  string      `json:"want"`
	Date  time.Time   `json:"date,omitzero"`   // effective time of the plan; for arcs, the time of the last membership change
	Take  []owner.Key `json:"take,omitempty"`  // tokens that the node receives
	Leave []owner.Key `json:"leave,omitempty"` // tokens that other nodes receive within its arcs
	Busy  []string    `json:"busy,omitempty"`  // see balance.Advice

	// The tokens with a zone. Take and Leave have the others.
	TakeZoned  []owner.Token `json:"takeZoned,omitempty"`
	LeaveZoned []owner.Token `json:"leaveZoned,omitempty"`
}

// splitTokens returns the keys of the tokens without a zone, and the other tokens.
func splitTokens(tokens []owner.Token) (keys []owner.Key, zoned []owner.Token) {
	for _, t := range tokens {
		if t.Zone == "" {
			keys = append(keys, t.At)
		} else {
			zoned = append(zoned, t)
		}
	}
	return keys, zoned
}

// joinTokens is the inverse of splitTokens.
func joinTokens(keys []owner.Key, zoned []owner.Token) []owner.Token {
	for _, key := range keys {
		zoned = append(zoned, owner.Token{At: key})
	}
	return zoned
}

// sendRequest sends req to a node, which may be this one, and decodes the response.
func sendRequest[T any](ctx context.Context, a *Adviser, node string, req peerRequest) (response T, err error) {
	text, err := json.Marshal(req)
	if err != nil {
		return response, err
	}

	if node == a.cfg.Self {
		text, err = a.Answer(ctx, node, text)
	} else {
		text, err = a.cfg.Ask(ctx, node, text)
	}
	if err != nil {
		return response, err
	}

	err = json.Unmarshal(text, &response)
	return response, err
}

// pollLoads returns the reports of the nodes that respond, in the detail that req selects. It fails
// if the silent and the unsettled nodes together are more than a plan may leave out.
func (a *Adviser) pollLoads(ctx context.Context, nodes, unsettled []string, req peerRequest) ([]loadReport, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	reports := make([]loadReport, len(nodes))
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			reports[i], errs[i] = sendRequest[loadReport](ctx, a, node, req)
			reports[i].Name = node
		})
	}
	wg.Wait()

	var silent []string
	excluded := len(unsettled)
	for i, err := range errs {
		if err == nil {
			continue
		}

		silent = append(silent, nodes[i])
		if !slices.Contains(unsettled, nodes[i]) {
			excluded++
		}
		if excluded > maxExcluded(len(nodes)) {
			return nil, fmt.Errorf("%s did not report its load: %w", nodes[i], err)
		}
	}
	return excludeNodes(reports, silent), nil
}

// applyPlan sends each node its part of a plan, and the cause of the moves.
func (a *Adviser) applyPlan(ctx context.Context, nodes []string, advice balance.Advice, date time.Time) {
	take := map[string][]owner.Token{}
	leave := map[string][]owner.Token{}
	for _, m := range advice.Moves {
		take[m.To] = append(take[m.To], m.Token())
		leave[m.From] = append(leave[m.From], m.Token())
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() { // if this request fails, the node reports the moves without a cause
			_, _ = sendRequest[string](ctx, a, node, peerRequest{Want: wantNote, Date: date, Busy: advice.Busy})
		})

		if len(take[node])+len(leave[node]) == 0 {
			continue
		}
		wg.Go(func() {
			req := peerRequest{Want: wantLend, Date: date}
			req.Take, req.TakeZoned = splitTokens(take[node])
			req.Leave, req.LeaveZoned = splitTokens(leave[node])

			reply, err := sendRequest[string](ctx, a, node, req)
			if err != nil || reply != roster.Taken.String() {
				a.cfg.Log.Warn("a node did not apply its part of the load balancing plan",
					"node", node, "reply", reply, "err", err)
			}
			a.metrics.countReply(reply, err)
		})
	}
	wg.Wait()
}
