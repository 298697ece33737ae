package process

import (
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// A turn is what an Append has of the shelf while nobody else may touch it, and what it has
// to undo if it fails.
type turn struct {
	places map[place]*spot
	busy   chan struct{} // closed when they are given back; nil: nothing is in hand
	place  place         // of the entry that is worked on
	spot   *spot

	before []saved  // what was on the spots when the work began
	fresh  []*block // blocks that were begun since
	sent   []*block // blocks that have left since
}

// saved is a block as it was.
type saved struct {
	at      *spot
	key     blockKey
	b       *block
	bytes   int
	lines   int
	set     *labelSet
	adopted bool
}

// takePlaces takes the places of list in hand.
func (w *work) takePlaces(list []logs.Entry) error {
	want := w.places
	if want == nil {
		want = map[place]*spot{}
	}
	for i := range list {
		if i == 0 || list[i].Origin != list[i-1].Origin || list[i].Stream != list[i-1].Stream {
			want[placeOf(&list[i])] = nil
		}
	}
	busy := make(chan struct{})
	if err := w.p.shelf.take(w.ctx, want, busy); err != nil {
		clear(want)
		return err
	}
	w.hold(want, busy)
	return nil
}

// hold begins work on places that were taken.
func (w *work) hold(places map[place]*spot, busy chan struct{}) {
	w.places, w.busy = places, busy
	w.save()
}

// save notes what is on the spots.
func (w *work) save() {
	w.before = w.before[:0]
	for _, at := range w.places {
		for key, b := range at.blocks {
			w.before = append(w.before, saved{at, key, b, len(b.text), b.lines, b.first.set, b.adopted})
		}
	}
}

// giveBack ends the work on places.
func (w *work) giveBack() {
	if w.busy != nil {
		w.p.shelf.give(w.places, w.busy)
	}
	clear(w.places)
	clear(w.before)
	w.turn = turn{places: w.places, before: w.before[:0], fresh: w.fresh[:0], sent: w.sent[:0]}
}

// settle makes what the work did to the shelf final, or undoes it if the work has failed:
// then the lines come again.
func (w *work) settle() {
	w.commitTally()
	if w.busy == nil {
		return
	}
	if w.err != nil {
		w.undo()
	} else {
		for _, b := range w.sent {
			b.release()
		}
	}
	clear(w.fresh)
	clear(w.sent)
	w.fresh, w.sent = w.fresh[:0], w.sent[:0]
	w.save()
}

// undo puts the spots into the state before the work.
func (w *work) undo() {
	s := w.p.shelf
	for _, b := range w.fresh {
		b.release()
	}
	for _, at := range w.places {
		for _, b := range at.blocks {
			s.remove(at, b)
		}
	}
	for _, old := range w.before {
		if old.lines == 0 {
			old.b.release()
		}
		old.b.text, old.b.lines = old.b.text[:old.bytes], old.lines
		old.b.first.set, old.b.adopted = old.set, old.adopted
		s.put(old.at, old.key, old.b)
	}
}

// keyOf returns the key of what a stage keeps of lines like l.
func keyOf(keeper int, l *line) blockKey { return blockKey{keeper, l.set.key} }

// block returns what a stage keeps of lines like l, or nil.
func (w *work) block(keeper int, l *line) *block {
	if w.spot == nil || len(w.spot.blocks) == 0 {
		return nil
	}
	if b := w.spot.blocks[keyOf(keeper, l)]; b != nil {
		return b
	}
	for _, b := range w.spot.blocks {
		if b.adopted && b.keeper == keeper && b.continues(l) {
			w.p.shelf.remove(w.spot, b)
			b.adopted, b.first.set = false, l.set
			w.p.shelf.put(w.spot, keyOf(keeper, l), b)
			return b
		}
	}
	return nil
}

// continues reports whether l may belong to b though stages have given it other labels,
// since they have changed.
func (b *block) continues(l *line) bool {
	const stdio = "stream"
	return b.first.entry.Stream == l.entry.Stream && b.first.set.stream.Labels.Get(stdio) == l.set.stream.Labels.Get(stdio)
}

// keep begins a block with the labels, values and time of l, but without its text.
func (w *work) keep(keeper int, l *line, wait time.Duration) *block {
	b := &block{by: w.prog.main, keeper: keeper, seq: w.p.shelf.seq.Add(1), wait: wait, quiet: w.p.shelf.quiet.Load(), since: w.now()}
	b.first = l.copied(w.prog.main)
	w.fresh = append(w.fresh, b)
	w.p.shelf.put(w.spot, keyOf(keeper, l), b)
	return b
}

// keepParts is keep for parts of a CRI line.
func (w *work) keepParts(keeper int, l *line) *block {
	b := w.keep(keeper, l, partsWait)
	b.parts = true
	w.p.shelf.parts.Add(1)
	return b
}

// add adds text to b.
func (w *work) add(b *block, l *line, separator string, text []byte) {
	before := len(b.text)
	if b.lines == 0 {
		b.first.entry.Origin, b.first.entry.At = l.entry.Origin, l.entry.At
		b.hold()
	} else {
		b.text = append(b.text, separator...)
	}
	b.text = append(b.text, text...)
	w.p.shelf.bytes.Add(int64(len(b.text) - before))
	b.lines++
	w.countHeld(b, 1)
	b.quiet, b.since = w.p.shelf.quiet.Load(), w.now()
}

// full reports whether b may not grow any more.
func (w *work) full(b *block) bool {
	return len(b.text) >= maxBlock || w.p.shelf.bytes.Load() >= maxKept
}

// drop takes b off the shelf: its text goes on in another way.
func (w *work) drop(b *block) {
	w.p.shelf.remove(w.spot, b)
	w.sent = append(w.sent, b)
	w.countHeld(b, -b.lines)
}

// emit takes b off the shelf and sends it through the steps after the one that kept it.
func (w *work) emit(b *block) {
	w.drop(b)
	if b.lines == 0 {
		return
	}
	l := b.first.restored(w)
	l.entry.Line = b.text
	w.run(l, w.prog.keepers[b.keeper].step+1)
	w.close()
}

// copied returns l with memory of its own, without its text, and with what p reads of it.
func (l *line) copied(p *program) line {
	c := line{entry: l.entry, set: l.set, vals: make([]value, len(p.values))}
	c.entry.Line = nil
	for i := range c.vals {
		c.vals[i] = l.get(i).copied()
	}
	if p.all {
		for _, e := range l.extra {
			c.extra = append(c.extra, named{e.name, e.value.copied()})
		}
	}
	return c
}

func (v value) copied() value {
	v.text = append([]byte(nil), v.text...)
	return v
}

// restored returns a new line of w like l. The caller closes it.
func (l *line) restored(w *work) *line {
	c := w.open()
	c.entry, c.set = l.entry, l.set
	copy(c.vals, l.vals)
	c.extra = append(c.extra, l.extra...)
	return c
}
