package owner

// removed is the new index of a name that has left the ring.
const removed = 1<<32 - 1

// replaceNames returns the ring of names, without loans. r is the ring of oldNames; it may be nil
// if there are none. Both lists are sorted and distinct. The result equals
// newRing(computeTokens(names)), but only the tokens of added names are computed and sorted.
func (r *ring) replaceNames(oldNames, names []string, computeTokens func([]string) []uint64) *ring {
	oldIndexes, addedIndexes := matchNames(oldNames, names)
	addedNames := make([]string, len(addedIndexes))
	for i, index := range addedIndexes {
		addedNames[i] = names[index]
	}

	added := newRing(computeTokens(addedNames))
	if len(addedNames) == len(names) {
		return added
	}

	for i, name := range added.names {
		added.names[i] = addedIndexes[name]
	}
	return r.mergeTokens(oldIndexes, added, len(names)*tokensPerNode)
}

// matchNames returns the index in names of each old name, or removed, and the indexes of the
// names that are not among the old ones.
func matchNames(oldNames, names []string) (oldIndexes, addedIndexes []uint32) {
	oldIndexes = make([]uint32, len(oldNames))
	for i := range oldIndexes {
		oldIndexes[i] = removed
	}

	old := 0
	for i, name := range names {
		for old < len(oldNames) && oldNames[old] < name {
			old++
		}
		if old < len(oldNames) && oldNames[old] == name {
			oldIndexes[old] = uint32(i)
		} else {
			addedIndexes = append(addedIndexes, uint32(i))
		}
	}
	return oldIndexes, addedIndexes
}

// mergeTokens returns a ring of size tokens: all tokens of added, and the tokens of r that are
// neither lent nor removed. oldIndexes renumbers the names of r. Equal tokens are ordered by name.
func (r *ring) mergeTokens(oldIndexes []uint32, added *ring, size int) *ring {
	tokens := make([]uint64, size)
	names := make([]uint32, size)
	n := 0    // tokens in the result
	next := 0 // index in added

	for i, token := range r.tokens {
		if r.names[i]&loanFlag != 0 || oldIndexes[r.names[i]] == removed {
			continue
		}

		name := oldIndexes[r.names[i]]
		for next < len(added.tokens) && added.precedes(next, token, name) {
			tokens[n] = added.tokens[next]
			names[n] = added.names[next]
			n++
			next++
		}

		tokens[n] = token
		names[n] = name
		n++
	}

	copy(tokens[n:], added.tokens[next:])
	copy(names[n:], added.names[next:])

	merged := &ring{tokens: tokens, names: names}
	merged.indexBuckets(tokens)
	return merged
}

// precedes reports whether the token at index i sorts before the given token of name.
func (r *ring) precedes(i int, token uint64, name uint32) bool {
	if r.tokens[i] != token {
		return r.tokens[i] < token
	}
	return r.names[i] < name
}
