package process

import (
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// A txn holds the partitions that one Append has locked, and the state needed to roll back its
// changes.
type txn struct {
	partitions   map[partitionKey]*partition
	busy         chan struct{} // closed on unlock; nil if no partitions are locked
	partitionKey partitionKey  // of the current entry
	partition    *partition

	before  []blockSnapshot // the blocks at the start or the latest commit
	created []*block        // blocks started since then
	removed []*block        // blocks removed since then
}

// A blockSnapshot is the state of a block that rollback restores.
type blockSnapshot struct {
	part    *partition
	key     blockKey
	b       *block
	bytes   int
	lines   int
	set     *labelSet
	adopted bool
}

// lockPartitions locks the partitions of the entries in list and begins a transaction.
func (w *workspace) lockPartitions(list []logs.Entry) error {
	want := w.partitions
	if want == nil {
		want = map[partitionKey]*partition{}
	}
	for i := range list {
		if i == 0 || list[i].Origin != list[i-1].Origin || list[i].Stream != list[i-1].Stream {
			want[partitionKeyOf(&list[i])] = nil
		}
	}

	busy := make(chan struct{})
	if err := w.p.buffer.lockPartitions(w.ctx, want, busy); err != nil {
		clear(want)
		return err
	}

	w.beginTxn(want, busy)
	return nil
}

// beginTxn begins a transaction on partitions that are already locked.
func (w *workspace) beginTxn(partitions map[partitionKey]*partition, busy chan struct{}) {
	w.partitions = partitions
	w.busy = busy
	w.snapshotBlocks()
}

// snapshotBlocks records the blocks of the locked partitions for rollback.
func (w *workspace) snapshotBlocks() {
	w.before = w.before[:0]
	for _, part := range w.partitions {
		for key, b := range part.blocks {
			w.before = append(w.before, blockSnapshot{
				part:    part,
				key:     key,
				b:       b,
				bytes:   len(b.text),
				lines:   b.lines,
				set:     b.first.set,
				adopted: b.adopted,
			})
		}
	}
}

// endTxn unlocks the partitions and resets the transaction.
func (w *workspace) endTxn() {
	if w.busy != nil {
		w.p.buffer.unlockPartitions(w.partitions, w.busy)
	}

	clear(w.partitions)
	clear(w.before)
	w.txn = txn{partitions: w.partitions, before: w.before[:0], created: w.created[:0], removed: w.removed[:0]}
}

// commitOrRollback makes the changes to the buffer final. After an error it rolls them back,
// because the lines will be retried.
func (w *workspace) commitOrRollback() {
	w.commitCounts()
	if w.busy == nil {
		return
	}

	if w.err != nil {
		w.rollback()
	} else {
		for _, b := range w.removed {
			b.releasePosition()
		}
	}

	clear(w.created)
	clear(w.removed)
	w.created = w.created[:0]
	w.removed = w.removed[:0]
	w.snapshotBlocks()
}

// rollback restores the partitions from the latest snapshot.
func (w *workspace) rollback() {
	s := w.p.buffer
	for _, b := range w.created {
		b.releasePosition()
	}

	for _, part := range w.partitions {
		for _, b := range part.blocks {
			s.removeBlock(part, b)
		}
	}

	for _, old := range w.before {
		if old.lines == 0 {
			old.b.releasePosition()
		}
		old.b.text = old.b.text[:old.bytes]
		old.b.lines = old.lines
		old.b.first.set = old.set
		old.b.adopted = old.adopted
		s.putBlock(old.part, old.key, old.b)
	}
}

func blockKeyOf(joiner int, l *line) blockKey { return blockKey{joiner, l.set.key} }

// findBlock returns the joiner's block that l belongs to, or nil.
func (w *workspace) findBlock(joiner int, l *line) *block {
	if w.partition == nil || len(w.partition.blocks) == 0 {
		return nil
	}
	if b := w.partition.blocks[blockKeyOf(joiner, l)]; b != nil {
		return b
	}

	for _, b := range w.partition.blocks {
		if b.adopted && b.joiner == joiner && b.isContinuedBy(l) {
			w.p.buffer.removeBlock(w.partition, b)
			b.adopted = false
			b.first.set = l.set
			w.p.buffer.putBlock(w.partition, blockKeyOf(joiner, l), b)
			return b
		}
	}
	return nil
}

// isContinuedBy reports whether l may belong to b although a reload has changed the labels that
// stages set.
func (b *block) isContinuedBy(l *line) bool {
	const stdio = "stream"
	return b.first.entry.Stream == l.entry.Stream &&
		b.first.set.stream.Labels.Get(stdio) == l.set.stream.Labels.Get(stdio)
}

// startBlock starts a block with the labels, values and time of l, but without its text.
func (w *workspace) startBlock(joiner int, l *line, wait time.Duration) *block {
	b := &block{
		prog:      w.prog.main,
		joiner:    joiner,
		seq:       w.p.buffer.seq.Add(1),
		wait:      wait,
		idleClock: w.p.buffer.idleClock.Load(),
		updated:   w.now(),
	}
	b.first = l.cloneForBlock(w.prog.main)

	w.created = append(w.created, b)
	w.p.buffer.putBlock(w.partition, blockKeyOf(joiner, l), b)
	return b
}

// startPartialBlock is startBlock for a partial CRI line.
func (w *workspace) startPartialBlock(joiner int, l *line) *block {
	b := w.startBlock(joiner, l, partialLineTimeout)
	b.partial = true
	w.p.buffer.numPartial.Add(1)
	return b
}

// appendToBlock adds the text of l to b. The first line holds its position at the origin.
func (w *workspace) appendToBlock(b *block, l *line, separator string, text []byte) {
	before := len(b.text)
	if b.lines == 0 {
		b.first.entry.Origin = l.entry.Origin
		b.first.entry.At = l.entry.At
		b.first.entry.Branch = l.entry.Branch
		b.holdPosition()
	} else {
		b.text = append(b.text, separator...)
	}
	b.text = append(b.text, text...)
	w.p.buffer.bytes.Add(int64(len(b.text) - before))

	b.lines++
	w.countHeld(b, 1)
	b.idleClock = w.p.buffer.idleClock.Load()
	b.updated = w.now()
}

// isBlockFull reports whether b or the whole buffer has reached its limit.
func (w *workspace) isBlockFull(b *block) bool {
	return len(b.text) >= maxBlockBytes || w.p.buffer.bytes.Load() >= maxBufferBytes
}

// detachBlock removes b from the buffer. The caller must forward its text.
func (w *workspace) detachBlock(b *block) {
	w.p.buffer.removeBlock(w.partition, b)
	w.removed = append(w.removed, b)
	w.countHeld(b, -b.lines)
}

// emitBlock removes b from the buffer and sends it through the steps after its joiner.
func (w *workspace) emitBlock(b *block) {
	w.detachBlock(b)
	if b.lines == 0 {
		return
	}

	l := b.first.restoreInto(w)
	l.entry.Line = b.text
	w.runSteps(l, w.prog.joiners[b.joiner].step+1)
	w.closeLine()
}

// cloneForBlock returns a deep copy of l without its text, with only the values that p reads.
func (l *line) cloneForBlock(p *program) line {
	c := line{entry: l.entry, set: l.set, vals: make([]value, len(p.values)), masks: l.masks.clone()}
	c.entry.Line = nil
	for i := range c.vals {
		c.vals[i] = l.getValue(i).clone()
	}

	if p.readsAll {
		for _, e := range l.extra {
			c.extra = append(c.extra, namedValue{e.name, e.value.clone()})
		}
	}
	return c
}

func (v value) clone() value {
	v.text = append([]byte(nil), v.text...)
	return v
}

// restoreInto opens a line of w as a copy of l. The caller must call closeLine.
func (l *line) restoreInto(w *workspace) *line {
	c := w.openLine()
	c.entry = l.entry
	c.set = l.set
	copy(c.vals, l.vals)
	c.extra = append(c.extra, l.extra...)
	c.masks = l.masks.clone()
	return c
}
