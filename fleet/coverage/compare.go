package coverage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	// maxMarks limits the targets of one node whose labels are compared. Above the limit, the first
	// ones by URL are used, so that all nodes choose the same targets.
	maxMarks = 20_000

	// maxOddKeys limits the keys in one request for marks, and so the size of the request.
	maxOddKeys = 50_000
)

// A targetComparer compares the targets of nodes whose digests differ, by requesting their owner tables
// and marks.
type targetComparer struct {
	cfg    *Config
	poller *poll.Poller
	local  *targets.Local
}

// buildOwnerTable returns the keys of a component's current targets with their owners in this node's
// View. Each owner is looked up at the target's next slot. With a partner, the table has only the
// targets of that pair.
func (t *targetComparer) buildOwnerTable(component, partner string) ownerTable {
	list, isClustered := t.local.ListLatest(component, partner)
	view := t.cfg.View.Load()
	now := t.cfg.Now()

	table := newOwnerTable(t.cfg.Self, isClustered)
	for i := range list {
		target := &list[i]
		m, _ := target.Owner(view, targets.NextSlot(target, now))
		table.Add(target.Key, m.Name)
	}
	return table
}

// listMarks returns the marks of a component's current targets whose keys are in wanted, sorted by
// URL. It omits targets that no longer exist.
func (t *targetComparer) listMarks(component string, wanted []owner.Key) []mark {
	marks := []mark{}
	list, _ := t.local.ListLatest(component, "")
	if len(list) == 0 {
		return marks
	}

	isWanted := func(key owner.Key) bool {
		_, ok := slices.BinarySearch(wanted, key)
		return ok
	}
	origins := t.local.ListOrigins(component, isWanted)
	for i := range list {
		target := &list[i]
		if discovered, ok := origins[target.Key]; ok && isWanted(target.Key) {
			marks = append(marks, mark{Key: target.Key, URL: target.URL, Job: targets.NameJob(target), Labels: dropMetaLabels(discovered)})
		}
	}

	slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Compare(a.URL, b.URL) })
	return marks[:min(len(marks), maxMarks)]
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

// compareTargets fetches an ownerTable from each group of agreeing nodes and computes the coverage. It
// returns false if it gets fewer than two owner tables.
func (t *targetComparer) compareTargets(ctx context.Context, c *componentDigests) (comparison, bool) {
	ctx, cancel := context.WithTimeout(ctx, poll.Timeout)
	defer cancel()

	ownerTables := t.fetchOwnerTables(ctx, c)
	if len(ownerTables) < 2 {
		return comparison{}, false
	}

	odd, consistent := findOddKeys(ownerTables)
	marks, isOutdated := t.fetchMarks(ctx, c.component, ownerTables, odd)
	return comparison{judgeOddKeys(ownerTables, odd, consistent, marks), isOutdated}, true
}

// A comparison is the result of compareTargets.
type comparison struct {
	judgement
	isOutdated bool // a node has replaced its targets between the requests for keys and labels
}

// An ownerTableKey identifies a group of nodes with the same targets and the same View.
type ownerTableKey struct {
	hash, view string
	clustered  bool
}

// fetchOwnerTables returns an ownerTable for each ownerTableKey. It omits owner tables whose request fails.
func (t *targetComparer) fetchOwnerTables(ctx context.Context, c *componentDigests) []ownerTable {
	var order []ownerTableKey
	nodes := map[ownerTableKey][]string{}
	for _, n := range c.nodes {
		o := ownerTableKey{n.Hash, n.view, n.Clustered}
		if nodes[o] == nil {
			order = append(order, o)
		}
		nodes[o] = append(nodes[o], n.node)
	}
	order = order[:min(len(order), maxOwnerTables)]

	ownerTables := make([]ownerTable, len(order))
	errs := make([]error, len(order))
	var wg sync.WaitGroup
	for i, o := range order {
		wg.Go(func() {
			switch {
			case slices.Contains(nodes[o], t.cfg.Self):
				ownerTables[i] = t.buildOwnerTable(c.component, c.partner)
			case o.hash == "": // these nodes have no targets
				ownerTables[i] = newOwnerTable(t.cfg.Self, false)
			default:
				req := poll.Request{Want: poll.WantOwnerTable, Component: c.component}
				if c.partner != "" {
					req.Partner = t.cfg.Self
				}
				ownerTables[i], errs[i] = poll.Send[ownerTable](ctx, t.poller, t.chooseSource(nodes[o]), req)
			}
			ownerTables[i].Nodes = nodes[o]
		})
	}
	wg.Wait()

	var fetched []ownerTable
	for i := range ownerTables {
		if errs[i] == nil {
			fetched = append(fetched, ownerTables[i])
		}
	}
	return fetched
}

// chooseSource returns the node of a group from which this node requests the group's targets. All
// nodes compare at the same time, so they must not all choose the same one.
func (t *targetComparer) chooseSource(group []string) fleet.Peer {
	return fleet.Peer{Name: group[uint64(owner.StringKey(t.cfg.Self))%uint64(len(group))]}
}

// fetchMarks returns the marks of the odd keys of each ownerTable. isOutdated is true if a node no longer
// has most of these keys.
func (t *targetComparer) fetchMarks(
	ctx context.Context, component string, ownerTables []ownerTable, odd oddKeys,
) (marks [][]mark, isOutdated bool) {
	marks = make([][]mark, len(ownerTables))
	outdated := make([]bool, len(ownerTables))
	var wg sync.WaitGroup
	for n := range ownerTables {
		var keys []owner.Key
		for _, key := range ownerTables[n].Keys() {
			if odd[key] != nil && len(keys) < maxOddKeys {
				keys = append(keys, key)
			}
		}
		if len(keys) == 0 {
			continue
		}

		wg.Go(func() {
			var err error // without marks, the keys are still counted
			if slices.Contains(ownerTables[n].Nodes, t.cfg.Self) {
				marks[n] = t.listMarks(component, keys)
			} else {
				req := poll.Request{Want: poll.WantMarks, Component: component, Keys: appendKeys(nil, keys)}
				marks[n], err = poll.Send[[]mark](ctx, t.poller, t.chooseSource(ownerTables[n].Nodes), req)
			}
			outdated[n] = err == nil && 2*len(marks[n]) < min(len(keys), maxMarks)
		})
	}
	wg.Wait()

	return marks, slices.Contains(outdated, true)
}

// newFault converts p to the form that users see. isVolatile is true if the differing label has new
// values in each comparison.
func newFault(p *place, isVolatile bool) fleet.Fault {
	f := fleet.Fault{URL: p.URL, Job: p.Job, Owners: fleet.NonNil(p.Servers), Text: p.Text(isVolatile)}
	if len(p.Labels) > 0 {
		f.Label = p.Labels[0]
		f.Values = map[string]string{}
		for node, values := range p.Values {
			f.Values[node] = strings.Join(values, ", ")
		}
	}
	return f
}
