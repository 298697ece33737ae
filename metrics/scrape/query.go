package scrape

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A scrapeHistory summarises the scrapes of a target on this node, for responses to the
// queries of former owners (confirm.go). Times are Unix ms.
type scrapeHistory struct {
	last   int64 // slot of the last scrape that the sink accepted; 0: none
	failed int64 // first slot since the target moved here, if every scrape since has failed; else 0
}

// recordScrape adds a scrape. returned is true if other nodes owned the preceding slots.
func (h *scrapeHistory) recordScrape(slot time.Time, returned, failed bool) {
	switch {
	case !failed:
		h.failed = 0
	case returned || h.last == 0:
		h.failed = slot.UnixMilli()
	}
	h.last = slot.UnixMilli()
}

// buildResponse returns the response to a query.
func (h scrapeHistory) buildResponse(query handover.Message) handover.Message {
	switch first := query.Slot.UnixMilli(); {
	case h.last == 0 || h.last < first:
		return handover.Message{Kind: handover.Unserved, Key: query.Key, Slot: query.Slot}
	case h.failed != 0 && h.failed >= first:
		return handover.Message{Kind: handover.Failed, Key: query.Key, Slot: time.UnixMilli(h.failed)}
	}
	return handover.Message{Kind: handover.Answered, Key: query.Key, Slot: time.UnixMilli(h.last)}
}

// A deferredQuery is a query that arrived during a scrape of its target.
type deferredQuery struct {
	from  string
	query handover.Message
}

// answerQueries responds to the queries among the messages of a node, including
// queries for targets that no pool has.
func (c *Commons) answerQueries(from string, messages []handover.Message) {
	queries := slices.DeleteFunc(slices.Clone(messages), func(m handover.Message) bool {
		return m.Kind != handover.Query
	})

	c.mu.Lock()
	outbox := c.outbox
	c.mu.Unlock()
	if len(queries) == 0 || outbox == nil {
		return
	}

	for _, p := range c.listPools() {
		queries = p.answerQueries(from, queries)
	}

	for _, q := range queries {
		outbox.Send(from, c.deleted.get(q.Key).buildResponse(q))
	}
}

// answerQueries responds to the queries for targets that this pool has scraped or is
// scraping. It returns the other queries.
func (p *Pool) answerQueries(from string, queries []handover.Message) []handover.Message {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.DeleteFunc(queries, func(q handover.Message) bool {
		t := p.active.byKey[q.Key]
		if t == nil {
			return false
		}
		return t.tryAnswerQuery(p.outbox, from, q)
	})
}

// tryAnswerQuery responds to a query, or defers it until the pending scrape of t ends. It returns
// false if t was not scraped since the query's slot. The caller must hold the pool's mu.
func (t *target) tryAnswerQuery(outbox *batcher.Outbox, from string, q handover.Message) bool {
	if t.pendingScrapes > 0 {
		t.queries = slices.DeleteFunc(t.queries, func(d deferredQuery) bool { return d.from == from })
		t.queries = append(t.queries, deferredQuery{from: from, query: q})
		return true
	}

	response := t.history.buildResponse(q)
	if response.Kind == handover.Unserved {
		return false // another pool may have the same target
	}
	outbox.Send(from, response)
	return true
}

// answerDeferredQueries responds to the queries that waited for a scrape of t. The caller must hold
// the pool's mu.
func (t *target) answerDeferredQueries(outbox *batcher.Outbox) {
	for _, d := range t.queries {
		outbox.Send(d.from, t.history.buildResponse(d.query))
	}
}

// pruneInterval is the minimum time between two passes over the deleted targets.
const pruneInterval = time.Minute

// deletedTargets keeps the history of deleted targets for as long as a previous owner may repeat a
// query. Without it, that owner would mark the series a second time. It is safe for concurrent use.
type deletedTargets struct {
	mu      sync.Mutex
	entries map[owner.Key]deletedTarget
	pruned  time.Time
}

type deletedTarget struct {
	history scrapeHistory
	expires time.Time
}

// add stores the history of a target and removes expired entries.
func (d *deletedTargets) add(key owner.Key, h scrapeHistory, interval time.Duration) {
	now := time.Now()
	expires := time.UnixMilli(h.last).Add((maxQueries + 1) * interval)
	if now.After(expires) {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.entries == nil {
		d.entries = map[owner.Key]deletedTarget{}
	}

	if now.Sub(d.pruned) >= pruneInterval {
		maps.DeleteFunc(d.entries, func(_ owner.Key, e deletedTarget) bool { return now.After(e.expires) })
		d.pruned = now
	}

	d.entries[key] = deletedTarget{history: h, expires: expires}
}

// get returns the history of a deleted target, or the zero history.
func (d *deletedTargets) get(key owner.Key) scrapeHistory {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.entries[key].history
}
