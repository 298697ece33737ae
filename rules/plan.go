package rules

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"go.yaml.in/yaml/v2"
)

// A groupChange is one call to the ruler.
type groupChange struct {
	Place
	text         string // "": the group is deleted
	newNamespace string // namespace that the object of a deleted group has now; "": there is none, or it is the same
}

// syncState is what a writer remembers of its own calls. Without it everything still comes
// out right, after a few needless ones.
type syncState struct {
	sent     map[Place]sentGroup
	deleted  map[Place]bool // groups that were deleted here, and are not wanted
	rejected map[Place]rejectedGroup
}

// sentGroup is a group that the ruler took.
type sentGroup struct {
	text   string
	listed string // how the ruler lists it; "": nobody has looked yet
}

// rejectedGroup is a group that the ruler does not take.
type rejectedGroup struct {
	text    string
	err     error
	retryAt time.Time // when it is tried again all the same
}

func newSyncState() *syncState {
	return &syncState{sent: map[Place]sentGroup{}, deleted: map[Place]bool{}, rejected: map[Place]rejectedGroup{}}
}

// desiredState is what the objects say.
type desiredState struct {
	groups []Group
	keep   map[string]bool // objects that are wrong, in short: their namespaces stay as they are
}

// planChanges returns how the ruler gets from what it has to what is wanted, and namespaces with
// our prefix that somebody else brings back.
func (m *syncState) planChanges(s Settings, want desiredState, have map[Place]string, now time.Time) (list []groupChange, others []string) {
	desired, namespaceOf := map[Place]bool{}, map[string]string{}
	for _, g := range want.groups {
		desired[g.Place], namespaceOf[s.objectHash(g.Namespace)] = true, g.Namespace
		delete(m.deleted, g.Place)
		if r := m.rejected[g.Place]; r.text == g.Text && now.Before(r.retryAt) {
			continue
		}
		if listed, exists := have[g.Place]; !exists || !m.isInSync(s, g, listed) {
			list = append(list, groupChange{Place: g.Place, text: g.Text})
		}
	}
	for p := range have {
		switch object := s.objectHash(p.Namespace); {
		case desired[p] || want.keep[object] || object == "":
		case m.deleted[p]:
			others = append(others, p.Namespace)
		case namespaceOf[object] == p.Namespace:
			list = append(list, groupChange{Place: p})
		default:
			list = append(list, groupChange{Place: p, newNamespace: namespaceOf[object]})
		}
	}
	maps.DeleteFunc(m.rejected, func(p Place, _ rejectedGroup) bool { return !desired[p] })
	slices.SortFunc(list, func(a, b groupChange) int { // what is new comes before what is old goes
		return cmp.Or(-cmp.Compare(min(len(a.text), 1), min(len(b.text), 1)), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	slices.Sort(others)
	return list, slices.Compact(others)
}

// isInSync reports whether what the ruler lists is g.
func (m *syncState) isInSync(s Settings, g Group, listed string) bool {
	before, known := m.sent[g.Place]
	if known && before.text == g.Text {
		if before.listed == "" { // the first look after the write
			before.listed = listed
			m.sent[g.Place] = before
		}
		if before.listed == listed {
			return true
		}
	}
	var a, b groupSpec
	if yaml.Unmarshal([]byte(g.Text), &a) != nil || yaml.Unmarshal([]byte(listed), &b) != nil {
		return false
	}
	if len(a.Rules) != len(b.Rules) {
		return false
	}
	for i := range a.Rules {
		if !s.Language.equal(a.Rules[i].Expr, b.Rules[i].Expr) {
			return false
		}
		b.Rules[i].Expr = a.Rules[i].Expr
	}
	return reflect.DeepEqual(a.normalise(), b.normalise())
}

// normalise returns g with its durations in one form: rulers write 60s as 1m.
func (g groupSpec) normalise() groupSpec {
	g.Interval, g.QueryOffset = normaliseDuration(g.Interval), normaliseDuration(g.QueryOffset)
	g.Rules = slices.Clone(g.Rules)
	for i := range g.Rules {
		r := &g.Rules[i]
		r.For, r.KeepFiringFor = normaliseDuration(r.For), normaliseDuration(r.KeepFiringFor)
		if len(r.Labels) == 0 {
			r.Labels = nil
		}
		if len(r.Annotations) == 0 {
			r.Annotations = nil
		}
	}
	if len(g.Labels) == 0 {
		g.Labels = nil
	}
	return g
}

// recordChange notes that the ruler took a change, or why it refuses it for good.
func (m *syncState) recordChange(c groupChange, rejected error, now time.Time) {
	delete(m.rejected, c.Place)
	switch {
	case rejected != nil:
		m.rejected[c.Place] = rejectedGroup{text: c.text, err: rejected, retryAt: now.Add(rejectionRetryInterval)}
	case c.text == "":
		delete(m.sent, c.Place)
		m.deleted[c.Place] = true
	default:
		m.sent[c.Place] = sentGroup{text: c.text}
	}
}

// hasRejectedGroup reports whether the ruler lacks a group of this namespace, since it refuses it.
func (m *syncState) hasRejectedGroup(namespace string) bool {
	for p := range m.rejected {
		if p.Namespace == namespace {
			return true
		}
	}
	return false
}

// rejectionRetryInterval is after how long a group that was refused is sent again although it has not
// changed: limits of the ruler may have.
const rejectionRetryInterval = time.Hour
