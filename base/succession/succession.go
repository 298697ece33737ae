// Package succession finds the successors of things whose names have changed, such as components and
// endpoints, so that they can continue the stored state.
package succession

import (
	"context"
	"maps"
	"slices"
)

// Pair returns the predecessor of each new item that has an evident one. rate says how well two items
// match; 0 means that they do not.
//
// Two items are a pair if each matches the other better than any other remaining item. A tie leaves its
// items without partners. A name may be in both lists.
func Pair[T comparable](vanished, appeared []T, rate func(old, new T) int) (predecessors map[T]T) {
	type link struct{ old, new T }
	byRating := map[int][]link{}
	for _, old := range vanished {
		for _, new := range appeared {
			if r := rate(old, new); r > 0 {
				byRating[r] = append(byRating[r], link{old, new})
			}
		}
	}

	predecessors = map[T]T{}
	isOldDecided, isNewDecided := map[T]bool{}, map[T]bool{}
	for _, r := range slices.Backward(slices.Sorted(maps.Keys(byRating))) {
		open := slices.DeleteFunc(byRating[r], func(l link) bool { return isOldDecided[l.old] || isNewDecided[l.new] })

		linksFrom, linksTo := map[T]int{}, map[T]int{}
		for _, l := range open {
			linksFrom[l.old]++
			linksTo[l.new]++
		}

		for _, l := range open {
			if linksFrom[l.old] == 1 && linksTo[l.new] == 1 {
				predecessors[l.new] = l.old
			}
			isOldDecided[l.old] = true
			isNewDecided[l.new] = true
		}
	}
	return predecessors
}

type contextKey struct{}

// NewContext returns the context of a component, for which HasSuccessor calls hasSuccessor.
func NewContext(ctx context.Context, hasSuccessor func() bool) context.Context {
	return context.WithValue(ctx, contextKey{}, hasSuccessor)
}

// HasSuccessor reports whether another component waits for the directory of the one that runs with ctx. That
// one should then stop at once, and leave its state on disk.
func HasSuccessor(ctx context.Context) bool {
	hasSuccessor, ok := ctx.Value(contextKey{}).(func() bool)
	return ok && hasSuccessor()
}
