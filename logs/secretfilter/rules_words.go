package secretfilter

import (
	"slices"
	"strings"
)

// A wordMatcher finds many words in one pass over a text, ignoring case. It is an Aho-Corasick
// automaton with a full transition table.
type wordMatcher struct {
	class          [256]uint8 // bytes that no word has are 0
	classes        int
	next           []uint16   // by state and class
	firstAccepting uint16     // this state and all later ones end a word
	ids            [][]uint64 // by accepting state: a bit for the ID of each word
}

// A trieNode is a state during construction.
type trieNode struct {
	next    []int // by class; 0: none
	failure int   // the node of the longest proper suffix
	ids     []uint64
}

// newWordMatcher returns a matcher for list. ids[i] is the bit to report for list[i].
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

// linkFailures computes the failure links and fills in the missing transitions. It returns the
// nodes in breadth-first order.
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

// buildTable builds the transition table. Accepting states come last, so that one comparison
// detects them.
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

// findMatches sets the bit in found for the ID of each word in text.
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
