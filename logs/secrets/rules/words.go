package rules

import (
	"slices"
	"strings"
)

// Words says which of many words are in a text, by reading it once. Letters may be of
// either case. It is the automaton of Aho and Corasick, with a table for all its steps.
type wordMatcher struct {
	class          [256]uint8 // bytes that no word has are 0
	classes        int
	next           []uint16   // by state and class
	firstAccepting uint16     // states from here on are at the end of a word …
	ids            [][]uint64 // … of these owners, as bits
}

// trieNode is a state while the automaton is made.
type trieNode struct {
	next    []int // by class; 0: none
	failure int   // the longest other node that ends the same way
	ids     []uint64
}

// newWordMatcher returns the automaton of words; owners has whom each of them belongs to.
func newWordMatcher(list []string, ids []int) *wordMatcher {
	w := &wordMatcher{classes: 1}
	for _, word := range list {
		for _, c := range []byte(strings.ToLower(word)) {
			if w.class[c] == 0 {
				w.class[c] = uint8(w.classes)
				w.classes++
			}
		}
	}
	for c := 'A'; c <= 'Z'; c++ {
		w.class[c] = w.class[c-'A'+'a']
	}
	size := 1
	if len(ids) > 0 {
		size += slices.Max(ids) / 64
	}
	nodes := []trieNode{w.newNode(size)}
	for i, word := range list {
		at := 0
		for _, c := range []byte(strings.ToLower(word)) {
			class := w.class[c]
			if nodes[at].next[class] == 0 {
				nodes[at].next[class] = len(nodes)
				nodes = append(nodes, w.newNode(size))
			}
			at = nodes[at].next[class]
		}
		nodes[at].ids[ids[i]/64] |= 1 << (ids[i] % 64)
	}
	w.buildTable(nodes, w.linkFailures(nodes))
	return w
}

func (w *wordMatcher) newNode(size int) trieNode {
	return trieNode{next: make([]int, w.classes), ids: make([]uint64, size)}
}

// linkFailures gives every node a next one for every class, and returns them from the shortest on.
func (w *wordMatcher) linkFailures(nodes []trieNode) []int {
	order := []int{0}
	for i := 0; i < len(order); i++ {
		at := order[i]
		failure := nodes[at].failure
		for bit := range nodes[at].ids {
			nodes[at].ids[bit] |= nodes[failure].ids[bit]
		}
		for class, to := range nodes[at].next {
			switch {
			case to == 0 && at != 0:
				nodes[at].next[class] = nodes[failure].next[class]
			case to != 0:
				if at != 0 {
					nodes[to].failure = nodes[failure].next[class]
				}
				order = append(order, to)
			}
		}
	}
	return order
}

// buildTable makes the table. States at the end of a word come last, so that a comparison finds
// them.
func (w *wordMatcher) buildTable(nodes []trieNode, order []int) {
	ends := func(n int) bool {
		return slices.ContainsFunc(nodes[n].ids, func(bits uint64) bool { return bits != 0 })
	}
	slices.SortStableFunc(order, func(a, b int) int {
		switch {
		case ends(a) == ends(b):
			return 0
		case ends(a):
			return 1
		}
		return -1
	})
	numbers := make([]uint16, len(nodes))
	for i, n := range order {
		numbers[n] = uint16(i)
		if !ends(n) {
			w.firstAccepting = uint16(i + 1)
		}
	}
	for _, n := range order {
		for _, to := range nodes[n].next {
			w.next = append(w.next, numbers[to])
		}
		if ends(n) {
			w.ids = append(w.ids, nodes[n].ids)
		}
	}
}

// findMatches sets the bits of those in found who have a word in text.
func (w *wordMatcher) findMatches(text []byte, found []uint64) {
	state := uint16(0)
	for _, c := range text {
		state = w.next[int(state)*w.classes+int(w.class[c])]
		if state >= w.firstAccepting {
			for i, bits := range w.ids[state-w.firstAccepting] {
				found[i] |= bits
			}
		}
	}
}
