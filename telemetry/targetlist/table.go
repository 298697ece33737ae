package targetlist

import (
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Table holds the latest items of each source, and lists them in the order of the sources. An item
// keeps its memory for as long as it does not change, which makes Index.Match fast. The zero value
// is empty.
type Table[T comparable] struct {
	sorted  []section[T]   // as of the last list
	pending map[string][]T // the changes since then
}

type section[T any] struct {
	source string
	items  []T
}

// Set replaces the items of a source, and reports whether they have changed.
func (t *Table[T]) Set(source string, items []T) bool {
	current, isPending := t.pending[source]
	if !isPending {
		_, current = findSection(t.sorted, source)
	}
	if slices.Equal(current, items) {
		return false
	}

	if t.pending == nil {
		t.pending = map[string][]T{}
	}
	t.pending[source] = items
	return true
}

// findSection returns the position that a source has or would have, and its items.
func findSection[T any](sorted []section[T], source string) (int, []T) {
	at, found := slices.BinarySearchFunc(sorted, source, func(s section[T], source string) int {
		return strings.Compare(s.source, source)
	})
	if !found {
		return at, nil
	}
	return at, sorted[at].items
}

// List returns the items of all sources.
func (t *Table[T]) List() []T { return slices.AppendSeq(make([]T, 0, t.Len()), t.All) }

// Len returns the number of items of all sources.
func (t *Table[T]) Len() (n int) {
	t.applyPending()
	for _, s := range t.sorted {
		n += len(s.items)
	}
	return n
}

// All yields the items of all sources.
func (t *Table[T]) All(yield func(T) bool) {
	t.applyPending()
	for _, s := range t.sorted {
		for _, item := range s.items {
			if !yield(item) {
				return
			}
		}
	}
}

func (t *Table[T]) applyPending() {
	if len(t.pending) == 0 {
		return
	}
	t.reuseMovedItems()

	positions := make([]int32, 0, len(t.sorted)+len(t.pending))
	added := map[int]section[T]{}
	next := 0
	keepUntil := func(end int) {
		for ; next < end; next++ {
			positions = append(positions, int32(next))
		}
	}

	for _, source := range slices.Sorted(maps.Keys(t.pending)) {
		at, replaced := findSection(t.sorted, source)
		keepUntil(at)
		if replaced != nil {
			next++
		}
		if items := t.pending[source]; len(items) > 0 {
			added[len(positions)] = section[T]{source, items}
			positions = append(positions, -1)
		}
	}
	keepUntil(len(t.sorted))

	t.sorted = rearrange(t.sorted, positions, func(i int) section[T] { return added[i] })
	t.pending = nil
}

// reuseMovedItems replaces pending items by their equals in the replaced sections. The sources in a
// file are numbered, so that one insertion changes all later ones.
func (t *Table[T]) reuseMovedItems() {
	replaced := map[T]T{}
	for source := range t.pending {
		_, items := findSection(t.sorted, source)
		for _, item := range items {
			replaced[item] = item
		}
	}
	if len(replaced) == 0 {
		return
	}

	for source, items := range t.pending {
		items = slices.Clone(items) // the caller may keep its slice
		for i, item := range items {
			if old, ok := replaced[item]; ok {
				items[i] = old
			}
		}
		t.pending[source] = items
	}
}

// Groups is a Table of targets.
type Groups struct{ Table[telemetry.Target] }

// Merge sets the groups of a list, and reports whether any has changed.
func (g *Groups) Merge(list []Group) (changed bool) {
	for _, group := range list {
		changed = g.Set(group.Source, group.Targets) || changed
	}
	return changed
}
