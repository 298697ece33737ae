package scrape

import (
	"bytes"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

// A series that ends between the last scrape of one owner and the first scrape of the next is
// missed by both. So the old owner of a target with LastPageLabel sends its last page in a Copied
// message, together with Given. The recipient keeps the page until one of these events:
//
//	it scrapes the target          it marks the series that its own page lacks
//	the target is removed          it marks all series
//	another node owns a slot       it forwards the page, as it does when it stops
//
// The page is not the state of the custody, which is valid for only one slot and one owner.

// maxPageAge is the usual look-back of receivers, after which series are stale without markers.
const maxPageAge = 5 * time.Minute

// A keptPage is the last page that this node has scraped from a target.
type keptPage struct {
	page encodedPage // nil: there is none
	at   time.Time   // the timestamp of its samples
}

// A receivedPage is a previous owner's page that has not been compared yet.
type receivedPage struct {
	page    encodedPage
	movedAt time.Time // the first slot that its node did not own
	checkAt time.Time // the next slot
}

// keepPage stores the page of a successful scrape in j, if a later owner may need it.
func (j *job) keepPage(v *scrapecache.Visit) {
	canMove := j.set.cfg.SendMessage != nil && j.id.localNode == ""
	if j.id.keepsLastPage && canMove && v.Page.Encoding == fetch.Plain {
		j.lastPage = keptPage{encodeLastPage(v.Page.Body), v.Time}
	}
}

// sendPageLocked sends a page, if there is one, to another node. The caller must hold poolMu.
func (h *handovers) sendPageLocked(t *target, node string, page encodedPage, movedAt time.Time) {
	if page != nil && len(page) < handover.MaxState {
		h.outbox.Send(node, handover.Message{Kind: handover.Copied, Key: t.id.key, Slot: movedAt, State: page})
	}
}

// receivePageLocked handles the page of a previous owner. The caller must hold poolMu.
func (h *handovers) receivePageLocked(t *target, m handover.Message) {
	if !t.id.keepsLastPage {
		return
	}

	next := owner.NextSlot(t.id.key, t.id.Interval, time.Now())
	h.pages[t] = &receivedPage{page: bytes.Clone(m.State), movedAt: m.Slot, checkAt: next}
	h.recheck.arm(next)
	h.comparePagesLocked(t)
}

// comparePagesLocked marks the series that have ended during a move, if the pages from before and
// after it are both here. The caller must hold poolMu.
func (h *handovers) comparePagesLocked(t *target) {
	received := h.pages[t]
	if received == nil || t.lastPage.page == nil || t.lastPage.at.Before(received.movedAt) {
		return
	}

	// Relabelling can map an ended line and a new one to one series, so t counts as a twin.
	h.markPageLocked(t, t.lastPage.page, staleRequest{at: t.lastPage.at.UnixMilli(), twins: []*target{t}})
}

// checkPagesLocked handles the received pages whose slots have come. The caller must hold poolMu.
func (h *handovers) checkPagesLocked() {
	now := time.Now()
	for t, received := range h.pages {
		if !now.Before(received.checkAt) {
			h.checkPageLocked(t)
			received.checkAt = owner.NextSlot(t.id.key, t.id.Interval, now)
		}

		if h.pages[t] != nil {
			h.recheck.arm(received.checkAt)
		}
	}
}

// checkPageLocked disposes of the received page of t, unless this node may still scrape t. The
// caller must hold poolMu.
func (h *handovers) checkPageLocked(t *target) {
	received := h.pages[t]
	cfg := &h.settings().cfg
	next, hasOwner := t.id.findOwner(cfg.View.Load(), received.checkAt)

	switch {
	case t.pendingScrapes > 0: // its page is compared when it ends
	case time.Since(received.movedAt) > maxPageAge:
		delete(h.pages, t)
	case t.isGone():
		twins := h.active.findTwins(t, t.id.Labels)
		h.markPageLocked(t, nil, staleRequest{at: time.Now().UnixMilli(), reports: true, twins: twins})
	case hasOwner && !isSelf(next, cfg.Self) && h.driver.Reachable(next.Name) != "":
		h.sendPageLocked(t, next.Name, received.page, received.movedAt)
		delete(h.pages, t)
	}
}

// markPageLocked completes req with the series that the received page of t has and current lacks,
// and marks them. The caller must hold poolMu.
func (h *handovers) markPageLocked(t *target, current encodedPage, req staleRequest) {
	previous := h.pages[t].page
	delete(h.pages, t)

	req.set = h.settings()
	req.id = t.id
	req.t = &target{id: t.id} // its cache gets only the ended series
	h.tasks.enqueueLocked(t, func() {
		if err := h.cacheEndedSeries(req, previous, current); err != nil {
			req.set.log.Warn("cannot mark the series that have ended during a move", "target", req.id.Shown, "err", err)
		}
		h.markStale(req)
	})
}

// cacheEndedSeries fills the scrape cache of req.t as a scrape would, but appends no samples.
func (h *handovers) cacheEndedSeries(req staleRequest, previous, current encodedPage) error {
	w := <-h.walks // also limits the number of uncompressed pages
	defer func() { h.walks <- w }()

	reservation := req.set.cfg.Memory.ReserveForScrape()
	defer reservation.Release()
	ended, err := listEndedSeries(previous, current, &reservation)
	if err != nil {
		return err
	}

	sink := &mutedSink{Sink: h.sink(), isMuted: true}
	result := w.AppendPage(&scrapecache.Visit{
		Rules:      &req.set.cfg.Rules,
		Generation: req.id.findGeneration(req.set),
		Target:     &req.id.Target,
		Memory:     &req.t.cache,
		Sink:       sink,
		Start:      time.Now(),
		Time:       time.UnixMilli(req.at),
		Page:       fetch.Page{Body: ended, ContentType: "text/plain"},
		Check:      func() error { return nil },
		Budget:     req.set.cfg.Memory,
	})

	sink.isMuted = false // the cache appends its markers to this sink
	return result.Err
}

// A mutedSink discards all batches while isMuted is set, and afterwards the empty ones.
type mutedSink struct {
	telemetry.Sink
	isMuted bool
}

// Append implements telemetry.Sink.
func (s *mutedSink) Append(b *telemetry.Batch) error {
	if s.isMuted || len(b.Samples) == 0 {
		return nil
	}
	return s.Sink.Append(b)
}
