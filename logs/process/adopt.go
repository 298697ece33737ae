package process

import (
	"cmp"
	"slices"
)

// inOrder returns the blocks of a spot, the oldest first.
func (s *spot) inOrder() []*block {
	out := make([]*block, 0, len(s.blocks))
	for _, b := range s.blocks {
		out = append(out, b)
	}
	slices.SortFunc(out, func(a, b *block) int { return cmp.Compare(a.seq, b.seq) })
	return out
}

// adopt makes the blocks in hand that another program has kept those of this one. What has
// no stage here to go on in is passed on first.
func (w *work) adopt() {
	for _, w.spot = range w.places {
		var old []*block
		for _, b := range w.spot.inOrder() {
			if b.by != w.prog.main {
				w.p.shelf.remove(w.spot, b) // all of them first: numbers of stages have changed
				old = append(old, b)
			}
		}
		for _, b := range old {
			if _, ok := w.prog.counterpart(b.by.keepers[b.keeper].name); !ok {
				w.emitAny(b)
				continue
			}
			c := w.translated(b)
			w.tally.steps[w.prog.keepers[c.keeper].step].adopted += int64(c.lines)
			w.p.shelf.put(w.spot, keyOf(c.keeper, &c.first), c)
		}
	}
}

// translated returns b as w's program would have kept it.
func (w *work) translated(b *block) *block {
	c := *b
	old, prog := b.by, w.prog.main
	c.by, c.adopted = prog, true
	c.keeper, _ = prog.counterpart(old.keepers[b.keeper].name)
	c.first = line{entry: b.first.entry, vals: make([]value, len(prog.values))}
	c.first.set = prog.sources.get(b.first.entry.Stream).with(b.first.set.stream.Labels)
	for slot, v := range b.first.vals {
		if now, ok := prog.slots[old.values[slot]]; ok {
			c.first.vals[now] = v
		}
	}
	for _, e := range b.first.extra {
		if now, ok := prog.slots[e.name]; ok {
			c.first.vals[now] = e.value
		} else if prog.all {
			c.first.extra = append(c.first.extra, e)
		}
	}
	return &c
}

// emitAny is emit for a block of any program: the rest of the way is that of the one which
// has kept it.
func (w *work) emitAny(b *block) {
	if b.by == w.prog.main {
		w.emit(b)
		return
	}
	w.drop(b)
	if b.lines == 0 {
		return
	}
	old := &work{p: w.p, prog: b.by, ctx: w.ctx, next: w.next, tally: newTally(b.by)}
	l := b.first.restored(old)
	l.entry.Line = b.text
	old.run(l, b.by.keepers[b.keeper].step+1)
	w.out = append(w.out, old.out...)
	w.tally.outside.Dropped += old.tally.computeCounts(b.by.steps).Dropped
	if w.err == nil {
		w.err = old.err
	}
}
