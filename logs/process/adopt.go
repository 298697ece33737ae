package process

import (
	"cmp"
	"slices"
)

// sortedBlocks returns the blocks of the partition, oldest first.
func (p *partition) sortedBlocks() []*block {
	out := make([]*block, 0, len(p.blocks))
	for _, b := range p.blocks {
		out = append(out, b)
	}
	slices.SortFunc(out, func(a, b *block) int { return cmp.Compare(a.seq, b.seq) })
	return out
}

// adoptBlocks transfers the blocks of replaced programs in the locked partitions to the current
// program. A block whose stage no longer exists is emitted instead.
func (w *workspace) adoptBlocks() {
	for _, w.partition = range w.partitions {
		var old []*block
		for _, b := range w.partition.sortedBlocks() {
			if b.prog != w.prog.main {
				w.p.buffer.removeBlock(w.partition, b) // remove all first, because joiner indexes have changed
				old = append(old, b)
			}
		}

		for _, b := range old {
			if _, ok := w.prog.findJoiner(b.prog.joiners[b.joiner].name); !ok {
				w.emitAnyBlock(b)
				continue
			}
			c := w.convertBlock(b)
			w.counts.steps[w.prog.joiners[c.joiner].step].adopted += int64(c.lines)
			w.p.buffer.putBlock(w.partition, blockKeyOf(c.joiner, &c.first), c)
		}
	}
}

// convertBlock returns a copy of b that uses the slots and label sets of the current program.
func (w *workspace) convertBlock(b *block) *block {
	old := b.prog
	prog := w.prog.main

	c := *b
	c.prog = prog
	c.adopted = true
	c.joiner, _ = prog.findJoiner(old.joiners[b.joiner].name)
	c.first = line{entry: b.first.entry, vals: make([]value, len(prog.values)), masks: b.first.masks}
	c.first.set = prog.sources.get(b.first.entry.Stream).internLabels(b.first.set.stream.Labels)

	for slot, v := range b.first.vals {
		if newSlot, ok := prog.slots[old.values[slot]]; ok {
			c.first.vals[newSlot] = v
		}
	}

	for _, e := range b.first.extra {
		if newSlot, ok := prog.slots[e.name]; ok {
			c.first.vals[newSlot] = e.value
		} else if prog.readsAll {
			c.first.extra = append(c.first.extra, e)
		}
	}
	return &c
}

// emitAnyBlock is like emitBlock, but also accepts a block of a replaced program, which it sends
// through the remaining steps of that program.
func (w *workspace) emitAnyBlock(b *block) {
	if b.prog == w.prog.main {
		w.emitBlock(b)
		return
	}

	w.detachBlock(b)
	if b.lines == 0 {
		return
	}

	old := &workspace{p: w.p, prog: b.prog, ctx: w.ctx, next: w.next, counts: newLineCounts(b.prog)}
	l := b.first.restoreInto(old)
	l.entry.Line = b.text
	old.runSteps(l, b.prog.joiners[b.joiner].step+1)

	w.out = append(w.out, old.out...)
	w.counts.outside.Dropped += old.counts.computeCounts(b.prog.steps).Dropped
	if w.err == nil {
		w.err = old.err
	}
}
