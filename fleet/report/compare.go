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
	// maxMarks limits the targets of one node whose labels are compared. Above the limit, the first
	// ones by URL are used, so that all nodes choose the same targets.
	maxMarks = 20_000

	// maxOddKeys limits the keys in one request for Marks, and so the size of the request.
	maxOddKeys = 50_000
)

// buildBook returns the keys of s with their owners in this node's View. Each owner is looked up at
// the target's next slot. A nil set is empty.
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

// listMarks returns the Marks of the targets in s whose keys are in wanted, sorted by URL. It omits
// targets that no longer exist.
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

// dropMetaLabels reduces the discovered labels of a target to the ones that make up its key.
func dropMetaLabels(discovered telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(discovered)
	discovered.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.MetaLabelPrefix) {
			b.Del(l.Name)
		}
	})
	return b.Labels()
}

// loadLatestSet returns the current targets of a component. The regular inventory can be a second
// old, which is too stale to explain a difference in the latest census.
func (r *Reporter) loadLatestSet(component string) *targetSet {
	return r.latestInventory.get(r.cfg.Now(), latestSetTTL, r.buildInventory).findSet(component)
}

// latestSetTTL is how long the targets are cached for Books and Marks, which all nodes may request
// at the same time.
const latestSetTTL = 50 * time.Millisecond

// compareTargets fetches a Book from each group of agreeing nodes and computes the coverage. It
// returns false if it gets fewer than two Books.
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

// A comparison is the result of compareTargets.
type comparison struct {
	coverage.Judgement
	isOutdated bool // a node has replaced its targets between the requests for keys and labels
}

// A bookKey identifies a group of nodes with the same targets and the same View.
type bookKey struct {
	hash, view string
	clustered  bool
}

// fetchBooks returns a Book for each bookKey. It omits Books whose request fails.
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

// fetchMarks returns the Marks of the odd keys of each Book. isOutdated is true if a node no longer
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

// newFault converts p to the form that users see. isVolatile is true if the differing label has new
// values in each comparison.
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
