package writer

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A stream that is over its own rate limit, or a series that makes the receiver fail, is not rejected,
// and must arrive in order. Like a failing tenant it moves to a queue of its own, which it shares with
// the failing series of its target. It returns when that queue is empty. If only some series of a queue
// recover, the others move on in the same way, to a queue of the next level.
const (
	// seriesPrefix begins the label of such a queue. It is part of the stored format.
	seriesPrefix = "*series* "

	// levelMark is added to the label for each level. maxLevel ends the moves at a receiver that fails at random.
	levelMark = "+"
	maxLevel  = 4

	// From maxSeriesQueues on, further targets and streams share sharedSeriesQueues. That bounds the open
	// files.
	maxSeriesQueues    = 24
	sharedSeriesQueues = 8

	// maxRoutedSeries of one queue take about 10 MiB. The least recently used series are forgotten.
	maxRoutedSeries = 1 << 19

	// seriesTailBytes is the end of a queue from which the next process learns its series. It holds a
	// scrape of 300,000.
	seriesTailBytes = 4 << 20
)

// A seriesIndex holds the series that have items in one queue. It is safe for concurrent use.
type seriesIndex struct {
	mu     sync.Mutex
	series *cache.Cache[uint64, struct{}] // nil: none
}

func (x *seriesIndex) add(p []deliver.Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.series == nil {
		x.series = cache.New[uint64, struct{}](maxRoutedSeries, math.MaxInt)
	}
	for _, q := range p {
		x.series.Put(q.Series, struct{}{}, 0)
	}
}

// partition returns the pieces of the series in the index, and the others.
func (x *seriesIndex) partition(p []deliver.Piece) (own, others []deliver.Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.series == nil {
		return nil, p
	}

	others = slices.DeleteFunc(p, func(q deliver.Piece) bool {
		_, isOwn := x.series.Get(q.Series)
		if isOwn {
			own = append(own, q)
		}
		return isOwn
	})
	return own, others
}

// releaseIfEmpty reports whether a queue of series is empty, and then forgets its series.
func (r *queueRunner) releaseIfEmpty() bool {
	r.series.mu.Lock()
	defer r.series.mu.Unlock()

	if !r.isEmpty() {
		return false
	}
	r.series.series = nil
	return true
}

// findLevel returns the level of a queue of series, from 1, or else 0.
func (r *queueRunner) findLevel() int {
	if r.role != seriesRole {
		return 0
	}
	return 1 + strings.Count(r.label, levelMark)
}

// listSeriesQueues returns the queues above a level, the lowest first.
func (qs *queueSet) listSeriesQueues(above int) (list []*queueRunner) {
	for _, r := range qs.side.list() {
		if r.findLevel() > above {
			list = append(list, r)
		}
	}

	slices.SortFunc(list, func(a, b *queueRunner) int { return a.findLevel() - b.findLevel() })
	return list
}

// indexRecord adds the series of a record to the index of r.
func (qs *queueSet) indexRecord(r *queueRunner, rec queue.Record) {
	p, _ := qs.protocol.Signal.Cut([]queue.Record{rec}) // its delivery reports the error
	r.series.add(p)
}

// moveSeries moves p to the queue r.
func (s queueSender) moveSeries(ctx context.Context, r *queueRunner, p []deliver.Piece, try deliver.Try, failure *deliver.Answer) error {
	if err := r.adoptRecords(ctx, []queue.Record{s.Join(p)}, try, failure); err != nil {
		return fmt.Errorf("move %s to the queue of their series: %w", s.set.cfg.Items, err)
	}

	r.series.add(p) // afterwards, because an empty queue forgets its series
	return nil
}

// routeSeries moves the items of recs whose series have older ones in a queue of a higher level, and
// returns the others.
func (s queueSender) routeSeries(ctx context.Context, recs []queue.Record, try deliver.Try) ([]queue.Record, error) {
	queues := slices.DeleteFunc(s.set.listSeriesQueues(s.queue.findLevel()), (*queueRunner).releaseIfEmpty)
	if len(queues) == 0 {
		return recs, nil
	}

	rest, err := s.Cut(recs)
	if err != nil {
		return recs, nil // the receiver rejects an unreadable record
	}

	total := len(rest)
	for _, r := range queues {
		var own []deliver.Piece
		own, rest = r.series.partition(rest)
		if len(own) > 0 {
			err = s.moveSeries(ctx, r, own, try, nil)
		}
		if err != nil {
			rest = append(rest, own...)
			break
		}
	}

	switch len(rest) {
	case total:
		return recs, err
	case 0:
		return nil, nil
	}
	return []queue.Record{s.Join(rest)}, err
}

// Divert implements deliver.Router.
func (s queueSender) Divert(ctx context.Context, p []deliver.Piece, try deliver.Try, a deliver.Answer) (rest []deliver.Piece) {
	// These responses do not show that another series of the queue has recovered.
	isNamed := a.Throttled || a.Outcome == deliver.TooLarge || a.Outcome == deliver.Refused
	if level := s.queue.findLevel(); level >= maxLevel || (level > 0 && isNamed) {
		return p
	}

	isUnexamined := a.Outcome == deliver.Refused
	groups := map[uint64][]deliver.Piece{}
	for _, q := range p {
		key := cmp.Or(q.Group, q.Series)
		if isUnexamined {
			key = 0 // one queue bounds the concurrent requests of their searches
		}
		groups[key] = append(groups[key], q)
	}

	for key, group := range groups {
		r, err := s.set.ensureSideQueue(s.labelSeriesQueue(key), anyQueue)
		if err != nil || s.moveSeries(ctx, r, group, try, &a) != nil {
			rest = append(rest, group...)
		}
	}

	if len(rest) < len(p) && !isUnexamined && s.set.divertLogged.StoreIfOlder(time.Minute) {
		s.set.log.Warn("the receiver fails or limits some series; their "+s.set.cfg.Items+" wait on disk, and the others continue",
			"series", s.Name(p[0]), "reason", a.Text)
	}
	return rest
}

// labelSeriesQueue returns the label of the next queue for a target or a stream.
func (s queueSender) labelSeriesQueue(key uint64) string {
	if s.queue.role == seriesRole {
		return s.queue.label + levelMark
	}

	own := fmt.Sprintf("%s%x", seriesPrefix, key)
	if len(s.set.listSeriesQueues(0)) < maxSeriesQueues || s.set.side.findTenantQueue(own) != nil {
		return own
	}
	return fmt.Sprintf("%s%x", seriesPrefix, (key>>1)%sharedSeriesQueues) // the key of a target is odd
}

// isOversize reports whether a single item is too large for a receiver that has accepted a later one.
// The write time is that of try, because a part of a divided request has none.
func (qs *queueSet) isOversize(recs []queue.Record, try deliver.Try, a deliver.Answer) bool {
	if a.Outcome != deliver.TooLarge || countItems(recs) > 1 {
		return false
	}

	accepted := qs.route.loadAccepted().start
	return accepted.UnixMilli() > try.Written && time.Since(accepted) < recentAccept
}

// adoptRejectedSeries moves the side queue that versions up to 0.4.0 kept next to r to a queue of series.
func (qs *queueSet) adoptRejectedSeries(r *queueRunner) {
	err := r.ExportApart(time.Now(), func(recs []queue.Record) error {
		target, err := qs.ensureSideQueue(seriesPrefix+"apart", anyQueue)
		if err != nil {
			return err
		}

		if err := target.adoptRecords(r.ctx, recs, deliver.Try{Resent: true}, nil); err != nil {
			return err
		}
		for _, rec := range recs {
			qs.indexRecord(target, rec)
		}
		return target.Sync()
	})

	if err == nil {
		err = removeQueueFiles(qs.cfg.FS, r.dir+".apart")
	}
	if err != nil {
		qs.log.Error("cannot move the "+qs.cfg.Items+" of a side queue", "dir", r.dir, "err", err)
	}
}
