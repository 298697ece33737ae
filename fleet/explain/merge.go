package explain

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/base/humanize"
)

// A Part is the response of one node. A node that has searched has at least one trail.
type Part struct {
	Report
	Node    string
	Failure string // why there is no report
	HasDied bool   // its shared targets have moved, so it does not matter if only those have the item
}

// maxTrails is about what fits on two screens.
const maxTrails = 12

// Merge combines the parts of all nodes. The trails for whatever was not examined come first, and those of
// items that are sent come last.
func Merge(parts []Part) (all Report) {
	var trails []Trail
	for _, part := range parts {
		all.Matching += part.Matching
		all.Examined += part.Examined
		all.Notes = append(all.Notes, part.Notes...)
		trails = append(trails, part.Trails...)
	}
	all.Notes = slices.Compact(slices.Sorted(slices.Values(all.Notes)))

	best := NoMatch
	hasItem := map[string]bool{} // by job
	for _, t := range trails {
		best = max(best, t.Evidence)
		hasItem[t.Job] = hasItem[t.Job] || t.Evidence == SameItem
	}

	gaps := listGaps(parts, all, best)
	unseen := findUnseen(parts, best)
	for _, t := range trails {
		isOfSource := t.Evidence == SameSource || t.Evidence == AnySource
		isRelevant := t.Evidence == best || t.IsSibling || (isOfSource && t.Job != "" && hasItem[t.Job])
		if !isRelevant || (t.Evidence == NoMatch && len(gaps) > 0) {
			continue
		}

		mayBePushed := t.Evidence == NoMatch && unseen != ""
		if t.Outcome == NotFound && (len(gaps) > 0 || mayBePushed) {
			t.Outcome = Unknown
		}
		all.Add(t)
	}

	rank := map[Outcome]int{NotExposed: 1, Sent: 2} // unrelated targets must not displace a fault
	slices.SortStableFunc(all.Trails, func(a, b Trail) int { return cmp.Or(rank[a.Outcome]-rank[b.Outcome], cmp.Compare(a.Job, b.Job)) })
	all.Trails = slices.Concat(gaps, listCollisions(parts), all.Trails)

	if unseen != "" {
		all.Notes = append(all.Notes, unseen)
	}
	if more := len(all.Trails) - maxTrails; more > 0 {
		all.Trails = all.Trails[:maxTrails]
		all.Notes = append(all.Notes, fmt.Sprintf("Further results are not shown (%d). Add a job to the query.", more))
	}
	if all.Examined < all.Matching {
		all.Notes = append(all.Notes, `The others may end differently. Add a job or an instance, as in NAME{job="shop"}.`)
	}
	return all
}

// findUnseen returns the first note about pushed items, unless the item is found.
func findUnseen(parts []Part, best Evidence) string {
	i := slices.IndexFunc(parts, func(p Part) bool { return p.Unseen != "" })
	if i < 0 || best == SameItem {
		return ""
	}
	return parts[i].Unseen
}

// listGaps returns a trail for each reason why nodes, targets or logs were not examined.
func listGaps(parts []Part, total Report, best Evidence) []Trail {
	var gaps Report
	add := func(node, text string) {
		step := Step{Stage: Source, Text: text, IsGap: true}
		gaps.Add(Trail{Count: 1, Nodes: []string{node}, Steps: []Step{step}, Variant: text})
	}

	isSilent := func(p Part) bool { return len(p.Trails) == 0 && !p.HasDied }
	hasSilent := slices.ContainsFunc(parts, isSilent)
	isShared := best == SameItem && !slices.ContainsFunc(parts, func(p Part) bool { return p.HasUnshared })
	for _, p := range parts {
		unowned := p.Elsewhere - (total.Matching - p.Matching)
		switch {
		case p.HasDied && !isShared:
			add(p.Node, "the node has died, so its own targets and logs are not examined")
		case isSilent(p):
			add(p.Node, "the targets and logs of the node are not examined: "+cmp.Or(p.Failure, "it has reported nothing"))
		case unowned > 0 && !hasSilent:
			add(p.Node, fmt.Sprintf("it has discovered %s that no node reports as its own; see divvy fleet coverage",
				humanize.CountOf(unowned, "matching target")))
		case p.Examined < p.Matching && best < SameItem:
			add(p.Node, "it may come from a target or log that is not examined")
		}
	}
	return gaps.Trails
}
