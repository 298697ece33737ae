package report

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report/coverage"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	// maxMarks is how many targets of one node are looked at to find out in
	// what they differ from other nodes'. Of more, the first by URL are: the
	// same ones on all nodes.
	maxMarks = 20_000

	// maxOddKeys is how many odd keys of a node are asked about: what a question
	// may hold.
	maxOddKeys = 50_000
)

// buildBook writes the book of a set as this node sees it; nil is an empty set. Each
// key is asked about at its own next slot.
func (r *Reporter) buildBook(s *targetSet) coverage.Book {
	if s == nil {
		return coverage.NewBook(r.cfg.Self, false)
	}
	view, now := r.cfg.View.Load(), r.cfg.Now()
	b := coverage.NewBook(r.cfg.Self, s.clustered)
	for i := range s.targets {
		t := &s.targets[i]
		m, _ := t.Owner(view, nextSlot(t, now))
		b.Add(t.Key, m.Name)
	}
	return b
}

// listMarks returns the marks of those targets of s that wanted has, by URL. Those
// that are not known any more have none.
func (r *Reporter) listMarks(s *targetSet, wanted []owner.Key) []coverage.Mark {
	list := []coverage.Mark{}
	if s == nil {
		return list
	}
	isWanted := func(key owner.Key) bool {
		_, ok := slices.BinarySearch(wanted, key)
		return ok
	}
	origins := map[owner.Key]telemetry.Labels{}
	if r.cfg.Origins != nil {
		origins = r.cfg.Origins(s.component, isWanted)
	}
	for i := range s.targets {
		t := &s.targets[i]
		if discovered, ok := origins[t.Key]; ok && isWanted(t.Key) {
			list = append(list, coverage.Mark{Key: t.Key, URL: t.URL, Labels: dropMetaLabels(discovered)})
		}
	}
	slices.SortStableFunc(list, func(a, b coverage.Mark) int { return cmp.Compare(a.URL, b.URL) })
	return list[:min(len(list), maxMarks)]
}

// dropMetaLabels returns the labels that make up the key of a target that came with
// these.
func dropMetaLabels(discovered telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(discovered)
	discovered.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.MetaLabelPrefix) {
			b.Del(l.Name)
		}
	})
	return b.Labels()
}

// loadLatestSet returns the set of a component as it is now. What a census has just said
// is not to be judged by targets of a second ago.
func (r *Reporter) loadLatestSet(component string) *targetSet {
	return r.latestInventory.get(r.cfg.Now(), latestSetTTL, r.buildInventory).findSet(component)
}

// latestSetTTL is how long the targets of a node are used again for books and marks:
// all nodes may ask for them at the same time.
const latestSetTTL = 50 * time.Millisecond

// compareTargets fetches books from nodes of each opinion and judges them. It reports
// whether there was anything to compare.
func (r *Reporter) compareTargets(ctx context.Context, c *componentDigests) (comparison, bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	books := r.fetchBooks(ctx, c)
	if len(books) < 2 {
		return comparison{}, false
	}
	odd, consistent := coverage.Compare(books)
	marks, isOutdated := r.fetchMarks(ctx, c.component, books, odd)
	return comparison{coverage.Judge(books, odd, consistent, marks), isOutdated}, true
}

// A comparison is the result of compare.
type comparison struct {
	coverage.Judgement
	isOutdated bool // a node has replaced its targets between the requests for keys and labels
}

// A bookKey is what nodes have in common that know the same targets and see
// the same owners.
type bookKey struct {
	hash, view string
	clustered  bool
}

// fetchBooks returns a book for each opinion. Those of nodes that do not answer
// are left out.
func (r *Reporter) fetchBooks(ctx context.Context, c *componentDigests) []coverage.Book {
	var order []bookKey
	nodes := map[bookKey][]string{}
	for _, n := range c.nodes {
		o := bookKey{n.Hash, n.view, n.Clustered}
		if nodes[o] == nil {
			order = append(order, o)
		}
		nodes[o] = append(nodes[o], n.node)
	}
	order = order[:min(len(order), coverage.MaxBooks)]
	books, errs := make([]coverage.Book, len(order)), make([]error, len(order))
	var wg sync.WaitGroup
	for i, o := range order {
		wg.Go(func() {
			switch {
			case slices.Contains(nodes[o], r.cfg.Self):
				books[i] = r.buildBook(r.restrictToPair(r.loadLatestSet(c.component), c.partner))
			case o.hash == "":
				books[i] = r.buildBook(nil)
			default:
				req := request{Want: wantBook, Component: c.component}
				if c.partner != "" {
					req.Partner = r.cfg.Self
				}
				books[i], errs[i] = sendRequest[coverage.Book](ctx, r, Peer{Name: nodes[o][0]}, req)
			}
			books[i].Nodes = nodes[o]
		})
	}
	wg.Wait()
	var fetched []coverage.Book
	for i := range books {
		if errs[i] == nil {
			fetched = append(fetched, books[i])
		}
	}
	return fetched
}

// fetchMarks returns the marks of the odd keys of each book. isOutdated says that a node no longer
// has most of these keys.
func (r *Reporter) fetchMarks(ctx context.Context, component string, books []coverage.Book, odd coverage.Odd) (marks [][]coverage.Mark, isOutdated bool) {
	marks = make([][]coverage.Mark, len(books))
	outdated := make([]bool, len(books))
	var wg sync.WaitGroup
	for n := range books {
		var keys []owner.Key
		for _, key := range books[n].Keys() {
			if odd[key] != nil && len(keys) < maxOddKeys {
				keys = append(keys, key)
			}
		}
		if len(keys) == 0 {
			continue
		}
		wg.Go(func() {
			var err error // without marks, the keys are still counted
			if slices.Contains(books[n].Nodes, r.cfg.Self) {
				marks[n] = r.listMarks(r.loadLatestSet(component), keys)
			} else {
				marks[n], err = sendRequest[[]coverage.Mark](ctx, r, Peer{Name: books[n].Nodes[0]},
					request{Want: wantMarks, Component: component, Keys: coverage.AppendKeys(nil, keys)})
			}
			outdated[n] = err == nil && 2*len(marks[n]) < min(len(keys), maxMarks)
		})
	}
	wg.Wait()
	return marks, slices.Contains(outdated, true)
}

// newFault returns a place as people are told of it. fresh says that the values
// of its label are others each time that they are looked at.
func newFault(p *coverage.Place, isVolatile bool) Fault {
	f := Fault{URL: p.URL, Owners: nonNil(p.Servers), Text: p.Text(isVolatile)}
	if len(p.Labels) > 0 {
		f.Label, f.Values = p.Labels[0], map[string]string{}
		for node, values := range p.Values {
			f.Values[node] = strings.Join(values, ", ")
		}
	}
	return f
}
