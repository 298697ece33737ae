package ui

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// shownDropped is how many dropped targets a search shows.
const shownDropped = 10

// droppedMatches holds the dropped targets that match a search.
type droppedMatches struct {
	Rows  []relabelTrace // the first ones
	Count int
}

// More returns the number of omitted matches.
func (m droppedMatches) More() int { return m.Count - len(m.Rows) }

// A droppedSearchCache caches the last search among dropped targets. A search applies all rules to
// all targets, and an open page repeats it at every refresh.
type droppedSearchCache struct {
	mu    sync.Mutex
	text  string
	at    time.Time
	took  time.Duration
	found droppedMatches
}

// searchDropped returns the dropped targets that match text. The result may be a few seconds old.
func (u *UI) searchDropped(ctx context.Context, text string) droppedMatches {
	if text == "" {
		return droppedMatches{}
	}

	now := u.cfg.Now()
	s := &u.droppedCache
	s.mu.Lock()
	if s.text == text && now.Sub(s.at) < max(5*time.Second, 20*s.took) {
		defer s.mu.Unlock()
		return s.found
	}
	s.mu.Unlock()

	start := time.Now()
	found := newDroppedMatches(u.findDropped(context.WithoutCancel(ctx), text, shownDropped))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = text
	s.at = now
	s.took = time.Since(start)
	s.found = found
	return found
}

// A dropFinder is a Fleet in which other nodes may drop targets that this one does not list.
type dropFinder interface {
	FindDroppedByPeers(ctx context.Context, q fleet.DroppedQuery) targets.Dropped
	IsReportedByPeer(before telemetry.Labels) bool
}

// findDropped returns the dropped targets that match text, up to limit from this node and from each
// peer, and the total number of matches.
func (u *UI) findDropped(ctx context.Context, text string, limit int) (found targets.Dropped) {
	matches := selector.ParseSearch(text)
	if matches == nil {
		return found
	}

	peers, hasPeers := u.cfg.Fleet.(dropFinder)
	if hasPeers {
		found = peers.FindDroppedByPeers(ctx, fleet.DroppedQuery{Text: text, Limit: limit})
	}

	count := 0
	for _, relabeller := range u.cfg.Pipeline.ComponentsAs[component.Relabeller]() {
		found.Targets = append(found.Targets, relabeller.Explain(func(before, after telemetry.Labels) bool {
			if !after.IsEmpty() || !matches(status.HideLabels(before)) {
				return false
			}
			if hasPeers && peers.IsReportedByPeer(before) {
				return false
			}

			count++
			return count <= limit
		})...)
	}
	found.Count += count
	return found
}

// newDroppedMatches returns the first targets by name.
func newDroppedMatches(dropped targets.Dropped) droppedMatches {
	found := droppedMatches{Count: dropped.Count}
	for _, r := range dropped.Targets {
		found.Rows = append(found.Rows, newRelabelTrace(r))
	}

	slices.SortStableFunc(found.Rows, func(a, b relabelTrace) int { return compareNatural(a.Name(), b.Name()) })
	found.Rows = found.Rows[:min(len(found.Rows), shownDropped)]
	return found
}
