package receivers

import (
	"context"
	"sync"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/entry"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/otel/instrument"
)

// The limits of a batch are those of the Collector's emitter.
const (
	maxJournalBatch = 100
	maxJournalWait  = 100 * time.Millisecond
)

// A journalBatcher collects the entries for an operator, because a request and a write of the cursor for each
// entry cost ten times the CPU time of reading it.
type journalBatcher struct {
	operator.Operator
	cursor  *journalCursor
	since   time.Time    // entries are skipped until the first one from this time on
	pending *entry.Entry // awaits its cursor; only the input's goroutine uses it

	mu      sync.Mutex // held during a flush, which blocks the input
	entries []*entry.Entry
	last    []byte      // the cursor of the last entry
	timer   *time.Timer // flushes entries
}

// Process keeps an entry until addPending.
func (b *journalBatcher) Process(_ context.Context, e *entry.Entry) error {
	b.pending = e
	return nil
}

// addPending adds the pending entry to the batch, with its cursor. ctx is done when the input stops.
func (b *journalBatcher) addPending(ctx context.Context, key string, cursor []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if ctx.Err() != nil {
		return // the next input reads this entry again
	}
	if b.pending.Timestamp.Before(b.since) {
		return
	}

	b.since = time.Time{} // the clock may be set back later
	b.entries = append(b.entries, b.pending)
	b.last = cursor
	b.cursor.setLatest(key, cursor)

	switch len(b.entries) {
	case 1:
		b.timer = time.AfterFunc(maxJournalWait, func() { b.flushUnlessStopped(ctx) })
	case maxJournalBatch:
		b.flushLocked(ctx)
	}
}

func (b *journalBatcher) flushUnlessStopped(ctx context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if ctx.Err() == nil {
		b.flushLocked(ctx)
	}
}

// close forwards the remaining entries after the input has stopped.
func (b *journalBatcher) close() {
	ctx, cancel := context.WithTimeout(context.Background(), lastAttemptsTimeout)
	defer cancel()

	b.mu.Lock()
	defer b.mu.Unlock()
	b.flushLocked(ctx)
}

// flushLocked forwards the batch and saves its cursor. The caller must hold mu.
func (b *journalBatcher) flushLocked(ctx context.Context) {
	if len(b.entries) > 0 {
		b.timer.Stop()
		if err := b.ProcessBatch(ctx, b.entries); err != nil {
			b.Logger().Error("cannot process entries", zap.Error(err))
		}
		b.entries = nil
	}

	if err := b.cursor.save(b.last); err != nil {
		b.Logger().Error(instrument.SaveFailed, zap.Error(err))
	}
}
