package autoscale

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	pollsPerPeriod = 4
	requestTimeout = 5 * time.Second
)

// Run polls the cluster whenever that is this node's turn, until ctx is done. Without a limit it
// returns at once.
func (m *Monitor) Run(ctx context.Context) {
	interval := m.cfg.Period / pollsPerPeriod
	for m.cfg.Limit > 0 && backoff.Sleep(ctx, interval) {
		m.mu.Lock()
		isPolled := time.Since(m.polledAt) < 2*interval+requestTimeout
		m.mu.Unlock()

		serves := m.measureServed(m.cfg.View.Load(), time.Now().Round(0)) > 0
		if serves && !isPolled {
			m.runRound(ctx)
		}
	}
}

// runRound polls all nodes and computes the next signal.
func (m *Monitor) runRound(ctx context.Context) {
	view := m.cfg.View.Load()
	now := time.Now().Round(0)
	serving, digest := listServing(view, now)

	peers := slices.Concat(m.cfg.Peers(), serving)
	peers = slices.DeleteFunc(peers, func(name string) bool { return name == m.cfg.Self })
	slices.Sort(peers)
	peers = slices.Compact(peers)

	c := cluster{
		now:     now,
		usages:  []usage{m.measureUsage()},
		serving: len(serving),
		members: digest,
		quorum:  view.Quorum().Size,
		period:  m.cfg.Period,
		settle:  m.cfg.Settle(),
	}

	sent := m.loadSignal()
	signals := []signal{sent}
	unknown := ""
	for i, r := range m.pollPeers(ctx, peers, sent) {
		if r == nil {
			c.silent = append(c.silent, peers[i])
			continue
		}

		c.usages = append(c.usages, r.Usage)
		signals = append(signals, r.Last)
		if r.Usage.Limit <= 0 {
			unknown = describeMissingLimit(peers[i])
		}
	}

	next := mergeSignals(signals, m.cfg.Period)
	hasScraped := slices.ContainsFunc(c.usages, func(u usage) bool { return u.Served >= c.settle })
	switch {
	case ctx.Err() != nil:
		return
	case unknown != "":
		next.At = now
		next.Unknown = unknown
	case next.Needed == 0 && !hasScraped: // a first value from a part of the targets would be too low
		return
	default:
		next = decide(next, c)
	}

	m.storeSignal(next)
	if next.Needed != sent.Needed { // other changes can wait for the next poll
		m.pollPeers(ctx, peers, next)
	}
}

// listServing returns the names of the members that serve, and a digest of their incarnations.
func listServing(view owner.View, now time.Time) (names []string, digest uint64) {
	h := fnv.New64a()
	for _, member := range view.Members() {
		if member.Serves(now) {
			names = append(names, member.Name)
			fmt.Fprintln(h, member.Name, member.From.UnixMilli())
		}
	}
	return names, h.Sum64()
}

// pollPeers sends s to the peers, and returns their reports in the same order. The report of a
// silent node is nil.
func (m *Monitor) pollPeers(ctx context.Context, peers []string, s signal) []*report {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	reports := make([]*report, len(peers))
	var wg sync.WaitGroup
	for i, peer := range peers {
		wg.Go(func() {
			if r, err := m.requestReport(ctx, peer, s); err == nil {
				reports[i] = &r
			}
		})
	}
	wg.Wait()
	return reports
}

func (m *Monitor) requestReport(ctx context.Context, peer string, s signal) (r report, err error) {
	request, err := json.Marshal(s)
	if err != nil {
		return r, err
	}

	response, err := m.cfg.Ask(ctx, peer, request)
	if err != nil {
		return r, err
	}

	err = json.Unmarshal(response, &r)
	return r, err
}
