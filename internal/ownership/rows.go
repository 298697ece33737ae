package ownership

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// A listing is all that a Table keeps of an item that concerns only other nodes.
type listing struct {
	spot  owner.Spot
	since int64 // Unix ns of the first Turn after it was added; 0: there has been none
}

// A row is the state of an item.
type row[S any] struct {
	Entry
	part    string
	custody handover.Custody[S]
	listed  time.Time // of the first Turn after it was added
	former  string    // the owner by its previous Spot, until the next Turn
	isOwned bool

	isRunning bool          // between the start and Stopped
	term      handover.Term // of that run
	since     time.Time     // when it moved here

	graceEnd time.Time // of a removed item; zero: it is listed

	checkpoint []byte // encoded; nil: there is none
	isCopied   bool   // the heir has the checkpoint
}

func (x *row[S]) describe() Item[S] { return Item[S]{Custody: &x.custody, Spot: x.Spot, Part: x.part} }

// Set replaces the entries. The next Turn finds the owners of new and changed ones.
func (t *Table[S]) Set(now time.Time, entries []Entry) {
	before := t.listings
	t.listings, t.byKey, t.isChanged = make(map[uint64]listing, len(entries)), make(map[owner.Key]uint64, len(entries)), true
	for _, e := range entries {
		old, wasListed := before[e.ID]
		t.listings[e.ID], t.byKey[e.Spot.Key] = listing{e.Spot, old.since}, e.ID
		isChanged := wasListed && old.spot != e.Spot
		if isChanged && t.rows[e.ID] == nil && t.isOwner(e.Spot) {
			t.addRow(e.ID, old) // the row finds the owner by the previous Spot
		}
		if x := t.rows[e.ID]; x != nil {
			t.updateRow(x, e)
		} else if isChanged || !wasListed {
			t.added = append(t.added, e.ID)
		}
	}
	t.dropRemoved(now)
	t.replayEarly()
}

func (t *Table[S]) isOwner(spot owner.Spot) bool {
	_, isSelf := t.driver.findOwner(Item[S]{Spot: spot}, t.driver.now)
	return isSelf
}

// addRow creates the row of a listed item.
func (t *Table[S]) addRow(id uint64, l listing) *row[S] {
	x := &row[S]{Entry: Entry{id, l.spot}, custody: handover.Custody[S]{AtLeastOnce: true}}
	if t.rows[id] = x; id != uint64(l.spot.Key) {
		x.part = strconv.FormatUint(id, 16)
	}
	if l.since != 0 {
		x.listed = time.Unix(0, l.since)
	}
	if t.Load != nil {
		if state, at, ok := t.Load(id); ok {
			x.custody.Copy(at, state)
		}
	}
	return x
}

// ensureRow returns the row of an item, which it creates if the item is listed, or nil.
func (t *Table[S]) ensureRow(id uint64) *row[S] {
	if l, isListed := t.listings[id]; isListed && t.rows[id] == nil {
		return t.addRow(id, l)
	}
	return t.rows[id]
}

// updateRow applies the entry of a row in a new list.
func (t *Table[S]) updateRow(x *row[S], e Entry) {
	switch {
	case !x.graceEnd.IsZero() && !x.isOwned:
		x.listed = time.Time{}
	case x.Spot != e.Spot && x.former == "":
		x.former, _ = t.driver.findOwner(x.describe(), t.driver.now)
	}
	x.Entry, x.graceEnd = e, time.Time{}
}

// addOwnedRows creates the rows of the items that this node now owns. Only the added entries can be
// among them, unless mayMove is set.
func (t *Table[S]) addOwnedRows(now time.Time, mayMove bool) {
	for _, id := range t.added {
		if l, ok := t.listings[id]; ok && l.since == 0 {
			t.listings[id] = listing{l.spot, now.UnixNano()}
		}
	}
	candidates := slices.Values(t.added)
	if t.added = nil; mayMove {
		candidates = maps.Keys(t.listings)
	}
	for id := range candidates {
		if t.isOwner(t.listings[id].spot) {
			t.ensureRow(id)
		}
	}
}

// dropRemoved deletes the items that are not listed. An owned item first has its grace period, and a
// running one must stop.
func (t *Table[S]) dropRemoved(now time.Time) {
	t.dropAt = time.Time{}
	for _, x := range t.sortRows() {
		if t.isListed(x) {
			continue
		}
		if x.graceEnd = earliest(x.graceEnd, now.Add(t.policy.Grace)); x.isOwned && now.Before(x.graceEnd) {
			t.dropAt = earliest(t.dropAt, x.graceEnd)
		} else if t.release(x, now, ""); !x.isRunning {
			delete(t.rows, x.ID)
		}
	}
}

func (t *Table[S]) isListed(x *row[S]) bool {
	if x == nil {
		return false
	}
	id, ok := t.byKey[x.Spot.Key]
	return ok && id == x.ID
}

// sortRows returns the rows in a repeatable order.
func (t *Table[S]) sortRows() []*row[S] {
	return slices.SortedFunc(maps.Values(t.rows), func(a, b *row[S]) int { return cmp.Compare(a.ID, b.ID) })
}
