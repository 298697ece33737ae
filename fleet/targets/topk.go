package targets

import "slices"

// A topK keeps the first size rows in the order of compare.
type topK struct {
	size    int
	compare func(a, b rowWithOwner) int
	kept    []rowWithOwner
	cutoff  *rowWithOwner // the last row that is still a candidate; nil: all rows are
}

// isCandidate reports whether l can be among the first size rows.
func (t *topK) isCandidate(l rowWithOwner) bool {
	return t.size > 0 && (t.cutoff == nil || t.compare(l, *t.cutoff) < 0)
}

// add adds a candidate.
func (t *topK) add(l rowWithOwner) {
	t.kept = append(t.kept, l)
	if len(t.kept) >= 2*t.size+100 {
		t.truncate()
	}
}

// truncate sorts the rows and keeps the first size of them.
func (t *topK) truncate() {
	slices.SortStableFunc(t.kept, t.compare)
	if len(t.kept) > t.size {
		clear(t.kept[t.size:])
		t.kept = t.kept[:t.size]
		last := t.kept[t.size-1]
		t.cutoff = &last
	}
}

// sortedRows returns the first size rows in order.
func (t *topK) sortedRows() []rowWithOwner {
	t.truncate()
	return t.kept
}
