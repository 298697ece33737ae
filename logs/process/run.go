package process

import (
	"context"
	"time"
)

// flushInterval is how often Run checks a non-empty buffer for expired blocks.
const flushInterval = 100 * time.Millisecond

// Run flushes buffered lines as they expire, until ctx is done. It then flushes the lines that
// cannot be read again, and leaves the rest to the next start.
func (p *Pipeline) Run(ctx context.Context) error {
	context.AfterFunc(ctx, func() { p.hasStopped.Store(true) }) // Run itself may be waiting for stage.limit

	t := time.NewTicker(flushInterval)
	defer t.Stop()

	for {
		t.Stop()
		p.buffer.awake.Store(false)
		if p.buffer.isEmpty() {
			select {
			case <-ctx.Done():
				return p.drainBuffer(ctx)
			case <-p.buffer.wake:
			}
		}

		p.buffer.awake.Store(true)
		t.Reset(flushInterval)
		for !p.buffer.isEmpty() {
			select {
			case <-ctx.Done():
				return p.drainBuffer(ctx)
			case <-t.C:
				p.flushExpired(ctx)
			}
		}
	}
}

// drainBuffer flushes the lines that would not be read again: lines without an origin, and lines
// whose reader continues because only this pipeline was removed.
func (p *Pipeline) drainBuffer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.drain)
	defer cancel()

	p.flushBlocks(ctx, func(b *block) bool { return !b.first.entry.Origin.Closed() })
	p.custom.close()
	return nil
}

// flushExpired flushes the blocks that have expired or whose stage was removed.
func (p *Pipeline) flushExpired(ctx context.Context) {
	now := time.Now()
	if p.buffer.isIdle() {
		p.buffer.idleClock.Add(int64(flushInterval))
	}

	prog := p.state.Load().prog
	p.flushBlocks(ctx, func(b *block) bool {
		if b.prog != prog {
			if _, ok := prog.findJoiner(b.prog.joiners[b.joiner].name); !ok {
				return true
			}
		}
		return p.buffer.isExpired(b, now)
	})
	p.buffer.indexQuietPartitions(now)
}

// isIdle reports whether no partition is locked.
func (bb *blockBuffer) isIdle() bool {
	bb.mu.Lock()
	defer bb.mu.Unlock()

	for _, part := range bb.partitions {
		if part.busy != nil {
			return false
		}
	}
	return true
}

// flushBlocks forwards the blocks for which shouldFlush is true, skipping locked partitions. Blocks
// that the next sink rejects stay buffered and are retried.
func (p *Pipeline) flushBlocks(ctx context.Context, shouldFlush func(*block) bool) {
	busy := make(chan struct{})
	partitions := p.buffer.lockMatching(shouldFlush, busy)
	if len(partitions) == 0 {
		return
	}

	st := p.state.Load()
	w := st.prog.acquireWorkspace(ctx, st.next)
	defer w.release()

	w.beginTxn(partitions, busy)
	for _, w.partition = range partitions {
		for more := true; more; { // a later stage may buffer an emitted block
			more = false
			for _, b := range w.partition.sortedBlocks() {
				if w.partition.hasBlock(b) && shouldFlush(b) {
					w.emitAnyBlock(b)
					more = true
				}
			}
		}
	}

	w.flush()
	w.commitOrRollback()
	if w.err != nil {
		p.log.Debug("cannot forward buffered lines; will retry", "err", w.err)
	}
}

// lockMatching locks and returns the unlocked partitions that have a block to flush.
func (bb *blockBuffer) lockMatching(shouldFlush func(*block) bool, busy chan struct{}) map[partitionKey]*partition {
	bb.mu.Lock()
	defer bb.mu.Unlock()

	out := map[partitionKey]*partition{}
	for p, part := range bb.partitions {
		if part.busy != nil {
			continue
		}
		for _, b := range part.blocks {
			if shouldFlush(b) {
				part.busy = busy
				out[p] = part
				break
			}
		}
	}
	return out
}
