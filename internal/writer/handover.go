package writer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/queue"
)

const (
	callTimeout  = 10 * time.Second // of one fragment, including the sync of a batch
	offerTimeout = 2 * time.Second  // of the first, empty request to a peer
	callAttempts = 2
)

// A handover moves the records of some queues to peers. It is used by one goroutine.
type handover struct {
	endpoint *Endpoint
	taker    string              // the peer that has stored records last
	streams  map[*runner]*stream // to taker
	resumes  map[*runner]func()  // of the suspended queues
	items    int64               // handed over so far
}

// A stream is the transfer of consecutive records of one queue to one guest queue.
type stream struct {
	header
	taker string
}

func newHandover(e *Endpoint) *handover {
	return &handover{endpoint: e, streams: map[*runner]*stream{}, resumes: map[*runner]func(){}}
}

// hasTakers reports whether there are peers that may take a backlog.
func (e *Endpoint) hasTakers() bool {
	c := e.cfg.Cluster
	return c != nil && c.Call != nil && len(c.Peers()) > 0
}

// handOverAll hands all queues to peers at shutdown, and reports whether that has succeeded.
func (e *Endpoint) handOverAll() bool {
	ctx, cancel := context.WithTimeout(e.drainCtx, e.cfg.Cluster.HandoverTimeout)
	defer cancel()
	h := newHandover(e)
	defer h.resume()
	h.suspend(e.listRunnersOf(mainRole, guestRole))
	h.suspend(e.listRunners()) // the first ones may have added side queues
	err := h.exportAll(ctx, e.listRunners(), e.main.coordinator.rankTakers())
	if h.items > 0 {
		e.log.Info("handed undelivered "+e.cfg.Items+" to a peer", "node", h.taker, e.cfg.Items, h.items)
	}
	if err != nil {
		e.log.Warn("no peer accepts the undelivered "+e.cfg.Items, "err", err)
	}
	return err == nil
}

// suspend stops the delivery of queues until resume is called.
func (h *handover) suspend(queues []*runner) {
	queues = slices.DeleteFunc(slices.Clone(queues), func(r *runner) bool { return h.resumes[r] != nil || !r.isReady() })
	resumes := make([]func(), len(queues))
	var wg supervise.Parallel
	for i, r := range queues {
		wg.Go(func() { resumes[i] = r.Suspend() })
	}
	wg.Wait()
	for i, r := range queues {
		h.resumes[r] = resumes[i]
	}
}

// resume continues the delivery of the suspended queues.
func (h *handover) resume() {
	for _, resume := range h.resumes {
		resume()
	}
}

// exportAll moves the records of queues to the first of takers that stores them, the queue with
// the oldest record first. The peer that was used last is preferred.
func (h *handover) exportAll(ctx context.Context, queues []*runner, takers []string) error {
	h.suspend(queues)
	queues = slices.DeleteFunc(queues, func(r *runner) bool { return h.resumes[r] == nil || r.isEmpty() })
	slices.SortStableFunc(queues, func(a, b *runner) int { return a.Head().Compare(b.Head()) })
	if i := slices.Index(takers, h.taker); i > 0 {
		takers = slices.Concat(takers[i:], takers[:i])
	}
	var errs []error
	for _, r := range queues {
		for ; len(takers) > 0; takers = takers[1:] {
			err := h.export(ctx, r, takers[0])
			if err == nil {
				break
			}
			if delete(h.streams, r); len(errs) < 3 {
				errs = append(errs, fmt.Errorf("%s: %w", takers[0], err))
			}
		}
		if len(takers) == 0 {
			return cmp.Or(errors.Join(errs...), errors.New("no peer is known"))
		}
	}
	return nil
}

// export moves the records of a suspended queue to one peer.
func (h *handover) export(ctx context.Context, r *runner, taker string) error {
	if h.endpoint.stopping.Load() && r.Apart().Records > 0 {
		// Series that are set apart have their older items there.
		s, err := h.openStream(ctx, r, taker, unorderedPrefix)
		if err == nil {
			err = r.ExportApart(time.Now(), func(recs []queue.Record) error { return h.sendBatch(ctx, s, recs) })
		}
		if err != nil {
			return err
		}
	}
	s := h.streams[r]
	if s == nil || s.taker != taker {
		prefix := orderedPrefix
		if r.role == retryRole || r.unordered {
			prefix = unorderedPrefix
		}
		var err error
		if s, err = h.openStream(ctx, r, taker, prefix); err != nil {
			return err
		}
		h.streams[r] = s
	}
	return r.Export(func(recs []queue.Record) error { return h.sendBatch(ctx, s, recs) })
}

// openStream asks a peer whether it takes the records of a queue.
func (h *handover) openStream(ctx context.Context, r *runner, taker, prefix string) (*stream, error) {
	e := h.endpoint
	s := &stream{taker: taker, header: header{
		Queue: e.key, Destination: e.settings.Load().Destination, Stream: (prefix + rand.Text())[:streamIDLength], Origin: e.cfg.Cluster.Self,
	}}
	if r.role == guestRole {
		s.Origin = r.label
	}
	return s, h.call(ctx, s, nil, offerTimeout)
}

// sendBatch returns nil once the taker has synced recs.
func (h *handover) sendBatch(ctx context.Context, s *stream, recs []queue.Record) error {
	data := encodeRecords(recs)
	s.Batch, s.Total = s.Batch+1, len(data)
	for s.Offset = 0; s.Offset < len(data); s.Offset += maxFragment {
		var err error
		for range callAttempts {
			if err = h.call(ctx, s, data[s.Offset:min(len(data), s.Offset+maxFragment)], callTimeout); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	e, items := h.endpoint, countItems(recs)
	h.taker, h.items = s.taker, h.items+items
	e.handedOver.Add(items)
	e.lastHandover.Store(time.Now().UnixNano())
	if strings.HasPrefix(s.Stream, orderedPrefix) {
		e.main.coordinator.noteHandover(s.taker, time.UnixMilli(max(1, recs[0].Written)))
	}
	return nil
}

// call sends one fragment of the current batch.
func (h *handover) call(ctx context.Context, s *stream, fragment []byte, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.Sent = time.Now().UnixMilli()
	return h.endpoint.cfg.Cluster.Call(ctx, s.taker, encodeRequest(s.header, fragment))
}

func countItems(recs []queue.Record) (n int64) {
	for _, rec := range recs {
		n += int64(rec.Items)
	}
	return n
}
