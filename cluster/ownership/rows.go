package ownership

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A listing is all that a Table keeps of an item that concerns only other nodes.
type listing struct {
	Entry
	since int64 // Unix ns of the first Turn after it was added; 0: there has been none
}

// A listingIndex has all entries of a Table. No two have the same ID or key.
type listingIndex struct {
	all   []listing
	byID  keyindex.Index[uint64]
	byKey keyindex.Index[owner.Key]
}

// reset returns an empty index for n entries that reuses the memory of l and byKey.
func (l listingIndex) reset(n int, byKey keyindex.Index[owner.Key]) listingIndex {
	l.all = keyindex.ResetBuffer(l.all, n)
	l.byKey = byKey
	l.byID.Reset(n)
	l.byKey.Reset(n)
	return l
}

func (l listingIndex) find(id uint64) *listing {
	if at, ok := l.byID.Find(id); ok {
		return &l.all[at]
	}
	return nil
}

// findNext is like find. It looks at *position first, and advances that past the result, which saves
// most lookups if the entries keep their order.
func (l listingIndex) findNext(position *int, id uint64) *listing {
	at := *position
	if at >= len(l.all) || l.all[at].ID != id {
		var ok bool
		at, ok = l.byID.Find(id)
		if !ok {
			return nil
		}
	}

	*position = at + 1
	return &l.all[at]
}

// A row is the state of an item.
type row[S any] struct {
	Entry
	part    string
	custody handover.Custody[S]
	listed  time.Time // of the first Turn after it was added
	former  string    // the owner by its previous Locator, until the next Turn
	isOwned bool

	isRunning bool          // between the start and Stopped
	term      handover.Term // of that run
	since     time.Time     // when it moved here

	graceEnd time.Time // of a removed item; zero: it is listed

	checkpoint []byte    // encoded; nil: there is none
	isCopied   bool      // the successor has the checkpoint
	copiedAt   time.Time // when a checkpoint was last sent
}

func (r *row[S]) toItem() Item[S] {
	return Item[S]{Custody: &r.custody, Locator: r.Locator, Part: r.part}
}

// Set replaces the entries. Of entries with the same ID or key, the first wins. The next Turn finds
// the owners of new and changed ones.
func (t *Table[S]) Set(now time.Time, entries []Entry) {
	t.SetEach(now, len(entries), func(i int) Entry { return entries[i] })
}

// SetEach is like Set for n entries, but the caller need not allocate a slice.
func (t *Table[S]) SetEach(now time.Time, n int, entry func(i int) Entry) {
	before := t.listings
	t.listings = t.spare.reset(n, before.byKey)
	t.spare = before
	t.isChanged = true

	position := 0
	for i := range n {
		e := entry(i)
		if t.listings.byKey.Contains(e.Locator.Key) || !t.listings.byID.Add(e.ID) {
			continue
		}
		t.listings.byKey.Add(e.Locator.Key)

		old := before.findNext(&position, e.ID)
		next := listing{Entry: e}
		if old != nil {
			next.since = old.since
		}
		t.listings.all = append(t.listings.all, next)

		isChanged := old != nil && old.Locator != e.Locator
		if isChanged && t.rows[e.ID] == nil && t.isOwner(e.Locator) {
			t.addRow(old) // the row finds the owner by the previous Locator
		}
		if x := t.rows[e.ID]; x != nil {
			t.updateRow(x, e)
		} else if isChanged || old == nil {
			t.added = append(t.added, e.ID)
		}
	}

	t.dropRemoved(now)
	t.replayEarly()
}

func (t *Table[S]) isOwner(locator owner.Locator) bool {
	_, isSelf := t.driver.findOwner(Item[S]{Locator: locator}, t.driver.now)
	return isSelf
}

// addRow creates the row of a listed item.
func (t *Table[S]) addRow(l *listing) *row[S] {
	x := &row[S]{Entry: l.Entry, custody: handover.Custody[S]{AtLeastOnce: true}}
	t.rows[l.ID] = x

	if l.ID != uint64(l.Locator.Key) {
		x.part = strconv.FormatUint(l.ID, 16)
	}
	if l.since != 0 {
		x.listed = time.Unix(0, l.since)
	}

	if t.Load != nil {
		if state, at, ok := t.Load(l.ID); ok {
			x.custody.Copy(at, state)
		}
	}
	return x
}

// ensureRow returns the row of an item, which it creates if the item is listed, or nil.
func (t *Table[S]) ensureRow(id uint64) *row[S] {
	if l := t.listings.find(id); l != nil && t.rows[id] == nil {
		return t.addRow(l)
	}
	return t.rows[id]
}

// updateRow applies the entry of a row in a new list.
func (t *Table[S]) updateRow(x *row[S], e Entry) {
	switch {
	case !x.graceEnd.IsZero() && !x.isOwned:
		x.listed = time.Time{}
	case x.Locator != e.Locator && x.former == "":
		x.former, _ = t.driver.findOwner(x.toItem(), t.driver.now)
	}

	x.Entry = e
	x.graceEnd = time.Time{}
}

// addOwnedRows creates the rows of the items that this node now owns. Only the added entries can be
// among them, unless mayMove is set.
func (t *Table[S]) addOwnedRows(now time.Time, mayMove bool) {
	examine := func(l *listing) {
		l.since = cmp.Or(l.since, now.UnixNano())
		if t.isOwner(l.Locator) {
			t.ensureRow(l.ID)
		}
	}

	for _, id := range t.added {
		if l := t.listings.find(id); l != nil {
			examine(l)
		}
	}
	t.added = nil

	// A rollout has an effective time for each node, and few of them move an item to this one.
	if !mayMove || now.Before(t.scanAt) {
		return
	}

	for i := range t.listings.all {
		examine(&t.listings.all[i])
	}
	t.scanAt = t.findNextArrival(now)
}

// findNextArrival returns the first effective time after now at which an entry may move to this node,
// or the end of the horizon.
func (t *Table[S]) findNextArrival(now time.Time) time.Time {
	next := now.Add(horizon).Round(0) // effective times follow the wall clock
	datesOf := t.driver.view.EffectiveTimesByLocator(now, next)

	for i := range t.listings.all {
		locator := t.listings.all[i].Locator
		for _, at := range datesOf(locator) {
			if _, isSelf := t.driver.findOwner(Item[S]{Locator: locator}, at); isSelf {
				next = earliest(next, at)
				break
			}
		}
	}
	return next
}

// dropRemoved deletes the items that are not listed. An owned item first has its grace period, and a
// running one must stop.
func (t *Table[S]) dropRemoved(now time.Time) {
	t.dropAt = time.Time{}
	for _, x := range t.sortRows() {
		if t.isListed(x) {
			continue
		}

		x.graceEnd = earliest(x.graceEnd, now.Add(t.policy.Grace))
		if x.isOwned && now.Before(x.graceEnd) {
			t.dropAt = earliest(t.dropAt, x.graceEnd)
			continue
		}

		t.releaseItem(x, now, "")
		if !x.isRunning {
			t.deleteRow(x)
		}
	}
}

// deleteRow deletes the row of an unlisted item. In a pause its state is kept as an early message,
// because nodes that share discovery list only the items that they own.
func (t *Table[S]) deleteRow(x *row[S]) {
	delete(t.rows, x.ID)

	if state, at, ok := x.custody.Stored(); ok && t.isPaused() {
		t.keepEarly(earlyMessage{Message: t.driver.buildMessage(x.toItem(), handover.Copied, at, state)})
	}
}

func (t *Table[S]) isListed(x *row[S]) bool { return x != nil && t.listings.byID.Contains(x.ID) }

// sortRows returns the rows in a repeatable order.
func (t *Table[S]) sortRows() []*row[S] {
	return slices.SortedFunc(maps.Values(t.rows), func(a, b *row[S]) int { return cmp.Compare(a.ID, b.ID) })
}
