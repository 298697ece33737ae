package targets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A matcher is a compiled TargetQuery.
type matcher struct {
	fleet.TargetQuery
	labels selector.Selector
	words  []string // of the text, in lower case
}

// compileQuery validates q and parses its selector.
func compileQuery(q fleet.TargetQuery) (matcher, error) {
	m := matcher{TargetQuery: q, words: strings.Fields(strings.ToLower(q.Text))}
	m.URL = status.HidePasswords(q.URL) // the URLs of targets are redacted too

	var err error
	if m.labels, err = selector.ParseForTargets(q.Matchers); err != nil {
		return matcher{}, err
	}

	switch q.Health {
	case "", status.Unknown, status.Up, status.Down:
	default:
		return matcher{}, fmt.Errorf("health %q is not one of unknown, up, down", q.Health)
	}
	if sortOrders[strings.TrimPrefix(q.Sort, "-")] == nil {
		return matcher{}, fmt.Errorf("sort %q is not one of url, owner, health, duration, samples", q.Sort)
	}

	m.Offset, m.Limit, err = fleet.NormalizeRange(q.Offset, q.Limit)
	return m, err
}

// matchesRow reports whether the query selects r, ignoring its health.
func (m *matcher) matchesRow(r *targetRow, owner string) bool {
	if m.Owner != "" && m.Owner != owner && !slices.Contains(r.owners, m.Owner) {
		return false
	}
	return m.matchesTarget(&r.Target)
}

// matchesTarget reports whether the query selects t, ignoring its owner and health.
func (m *matcher) matchesTarget(t *status.Target) bool {
	isOtherComponent := m.Component != "" && m.Component != t.Component
	isOtherURL := m.URL != "" && m.URL != t.URL
	isOtherKey := m.Key != 0 && m.Key != t.Key
	if isOtherComponent || isOtherURL || isOtherKey {
		return false
	}

	isMissing := func(word string) bool { return !hasWord(t, word) }
	return m.labels.Matches(t.Labels) && !slices.ContainsFunc(m.words, isMissing)
}

// matchesHealth reports whether the query selects targets with the given health.
func (m *matcher) matchesHealth(health string) bool { return m.Health == "" || m.Health == health }

// requiredLabels returns the labels that a target must have to be selected.
func (m *matcher) requiredLabels() (names []string) {
	for _, l := range m.labels {
		if !l.Matches("") && !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	return names
}

// removePresentLabels removes the labels that t has from names, in place.
func removePresentLabels(names []string, t *status.Target) []string {
	if len(names) == 0 {
		return nil
	}
	return slices.DeleteFunc(names, t.Labels.Has)
}

// compareFunc returns the comparison for the query's sort order.
func (m *matcher) compareFunc() func(a, b rowWithOwner) int {
	name, descending := strings.CutPrefix(m.Sort, "-")
	order := sortOrders[name]
	return func(a, b rowWithOwner) int {
		c := order(a, b)
		if descending {
			c = -c
		}
		if c == 0 && m.ByJob {
			c = cmp.Compare(NameJob(&a.Target), NameJob(&b.Target))
		}
		return cmp.Or(c, cmp.Compare(a.URL, b.URL), cmp.Compare(a.Component, b.Component), cmp.Compare(a.owner, b.owner))
	}
}

// hasWord reports whether a word in lower case is part of a target's URL, job or labels.
func hasWord(t *status.Target, word string) bool {
	if fleet.ContainsFold(t.URL, word) || fleet.ContainsFold(t.Job, word) {
		return true
	}

	found := false
	t.Labels.Range(func(l labels.Label) { found = found || fleet.ContainsFold(l.Value, word) })
	return found
}

// sortOrders has the comparison for each value of TargetQuery.Sort.
var sortOrders = map[string]func(a, b rowWithOwner) int{
	"":         func(a, b rowWithOwner) int { return cmp.Compare(a.URL, b.URL) },
	"url":      func(a, b rowWithOwner) int { return cmp.Compare(a.URL, b.URL) },
	"owner":    func(a, b rowWithOwner) int { return cmp.Compare(a.owner, b.owner) },
	"health":   func(a, b rowWithOwner) int { return cmp.Compare(healthRank[a.Health], healthRank[b.Health]) },
	"duration": func(a, b rowWithOwner) int { return cmp.Compare(a.Duration, b.Duration) },
	"samples":  func(a, b rowWithOwner) int { return cmp.Compare(a.Samples, b.Samples) },
}

// healthRank orders health states, the worst first.
var healthRank = map[string]int{status.Down: 0, status.Unknown: 1, status.Up: 2}

// A rowWithOwner is a row with the result of findOwner.
type rowWithOwner struct {
	*targetRow
	owner string
}

// selectPage returns the page of the table that the query selects.
func (t *targetTable) selectPage(m matcher) Page {
	p := Page{Total: len(t.rows), Offset: m.Offset, Targets: []Placement{}, Silent: t.silent}
	first := topK{size: m.Offset + m.Limit, compare: m.compareFunc()}
	p.NoLabel = m.requiredLabels()
	p.Jobs = newJobCounts(m.TargetQuery)

	for i := range t.rows {
		r := &t.rows[i]
		p.NoLabel = removePresentLabels(p.NoLabel, &r.Target)
		owner := t.findOwner(r)
		if !m.matchesRow(r, owner) {
			continue
		}

		p.Counts.Add(r.Health, 1)
		jobCounts(p.Jobs).addTarget(&r.Target)
		l := rowWithOwner{r, owner}
		if m.matchesHealth(r.Health) && first.isCandidate(l) {
			first.add(l)
		}
	}
	p.Matched = p.Counts.ForHealth(m.Health)

	found := first.sortedRows()
	for _, l := range found[min(m.Offset, len(found)):] {
		p.Targets = append(p.Targets, t.buildPlacement(l.targetRow))
	}
	return p
}
