package report

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/report/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// defaultLimit is the length of a page whose query does not say.
const defaultLimit = 50

// A matcher is a query that was understood.
type matcher struct {
	Query
	labels selector.Selector
	text   string // lower case
}

// compile returns what q means, or what is wrong with it.
func (q Query) compile() (matcher, error) {
	m := matcher{Query: q, text: strings.ToLower(strings.TrimSpace(q.Text))}
	m.URL = status.HidePasswords(q.URL) // as it is shown
	var err error
	if m.labels, err = selector.Parse(q.Matchers); err != nil {
		return matcher{}, err
	}
	switch q.Health {
	case "", status.Unknown, status.Up, status.Down:
	default:
		return matcher{}, fmt.Errorf("health %q is none of unknown, up and down", q.Health)
	}
	if orders[strings.TrimPrefix(q.Sort, "-")] == nil {
		return matcher{}, fmt.Errorf("sort %q is none of url, owner, health, duration and samples", q.Sort)
	}
	m.Offset, m.Limit, err = normalizeRange(q.Offset, q.Limit)
	return m, err
}

// normalizeRange applies the default of limit, and caps both numbers so that their sum is an int.
func normalizeRange(offset, limit int) (int, int, error) {
	if offset < 0 || limit < 0 {
		return 0, 0, errors.New("offset and limit must not be negative")
	}
	const most = math.MaxInt / 4
	return min(offset, most), min(cmp.Or(limit, defaultLimit), most), nil
}

// matches reports whether the query selects r, whatever its health.
func (m *matcher) matches(r *row, owner string) bool {
	if m.Owner != "" && m.Owner != owner && !slices.Contains(r.owners, m.Owner) {
		return false
	}
	return m.selects(&r.Target)
}

// selects reports whether the query selects t, whatever its owner and health.
func (m *matcher) selects(t *status.Target) bool {
	if m.Component != "" && m.Component != t.Component || m.URL != "" && m.URL != t.URL || m.Key != 0 && m.Key != t.Key {
		return false
	}
	return m.labels.Matches(t.Labels) && (m.text == "" || m.mentions(t))
}

// asked returns the labels that a target must have to be selected.
func (m *matcher) asked() (names []string) {
	for _, l := range m.labels {
		if !l.Matches("") && !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	return names
}

// without returns the names of labels that t does not have. It keeps names.
func without(names []string, t *status.Target) []string {
	if len(names) == 0 {
		return nil
	}
	return slices.DeleteFunc(names, t.Labels.Has)
}

// order returns how what is found is ordered.
func (m *matcher) order() func(a, b located) int {
	name, descending := strings.CutPrefix(m.Sort, "-")
	order := orders[name]
	return func(a, b located) int {
		c := order(a, b)
		if descending {
			c = -c
		}
		return cmp.Or(c, cmp.Compare(a.URL, b.URL), cmp.Compare(a.Component, b.Component), cmp.Compare(a.owner, b.owner))
	}
}

// mentions reports whether the text is part of a target's URL, job or labels.
func (m *matcher) mentions(t *status.Target) bool {
	if holds(t.URL, m.text) || holds(t.Job, m.text) {
		return true
	}
	found := false
	t.Labels.Range(func(l labels.Label) { found = found || holds(l.Value, m.text) })
	return found
}

// holds reports whether text has part, which is lower case, in it.
func holds(text, part string) bool {
	if len(text) < len(part) {
		return false
	}
	return strings.Contains(strings.ToLower(text), part)
}

// orders compare rows with their owners, by the name of the order.
var orders = map[string]func(a, b located) int{
	"":         func(a, b located) int { return cmp.Compare(a.URL, b.URL) },
	"url":      func(a, b located) int { return cmp.Compare(a.URL, b.URL) },
	"owner":    func(a, b located) int { return cmp.Compare(a.owner, b.owner) },
	"health":   func(a, b located) int { return cmp.Compare(ill[a.Health], ill[b.Health]) },
	"duration": func(a, b located) int { return cmp.Compare(a.Duration, b.Duration) },
	"samples":  func(a, b located) int { return cmp.Compare(a.Samples, b.Samples) },
}

// ill orders health: what wants attention comes first.
var ill = map[string]int{status.Down: 0, status.Unknown: 1, status.Up: 2}

// located is a row with its owner.
type located struct {
	*row
	owner string
}

// page returns the part of the table that the query asks for.
func (t *table) page(m matcher) Page {
	p := Page{Total: len(t.rows), Offset: m.Offset, Targets: []Placement{}, Silent: t.silent}
	first := top{size: m.Offset + m.Limit, less: m.order()}
	p.NoLabel = m.asked()
	for i := range t.rows {
		r := &t.rows[i]
		p.NoLabel = without(p.NoLabel, &r.Target)
		owner := t.owner(r)
		if !m.matches(r, owner) {
			continue
		}
		p.Counts.add(r.Health, 1)
		if l := (located{r, owner}); (m.Health == "" || m.Health == r.Health) && first.admits(l) {
			first.add(l)
		}
	}
	p.Matched = p.Counts.of(m.Health)
	found := first.list()
	for _, l := range found[min(m.Offset, len(found)):] {
		p.Targets = append(p.Targets, t.placement(l.row))
	}
	return p
}
