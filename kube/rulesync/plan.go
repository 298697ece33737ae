package rulesync

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"go.yaml.in/yaml/v2"
)

// A groupChange is a request to write or delete one group.
type groupChange struct {
	Place
	text         string // "" deletes the group
	newNamespace string // for a deletion, the namespace to which the object has moved; "" if it has not moved
}

// A syncState records the results of a writer's earlier requests. Losing it only causes a few
// redundant requests.
type syncState struct {
	sent     map[Place]sentGroup
	deleted  map[Place]bool // groups that this writer deleted and that are still not desired
	rejected map[Place]rejectedGroup
}

// A sentGroup is a group that the ruler accepted.
type sentGroup struct {
	text   string
	listed string // the text as the ruler lists it; "" until the next listing
}

// A rejectedGroup is a group that the ruler rejected.
type rejectedGroup struct {
	text    string
	err     error
	retryAt time.Time // when it is retried even if unchanged
}

func newSyncState() *syncState {
	return &syncState{sent: map[Place]sentGroup{}, deleted: map[Place]bool{}, rejected: map[Place]rejectedGroup{}}
}

// desiredState holds the groups that the objects define.
type desiredState struct {
	groups []Group
	keep   map[string]bool // UID hashes of invalid objects, whose namespaces are left unchanged
}

// planChanges returns the changes that bring the ruler to the desired state, and the namespaces
// with this prefix that another writer has restored.
func (ss *syncState) planChanges(
	s Settings, want desiredState, have map[Place]string, now time.Time,
) (list []groupChange, others []string) {
	desired := map[Place]bool{}
	namespaceOf := map[string]string{}
	for _, g := range want.groups {
		desired[g.Place] = true
		namespaceOf[s.objectHash(g.Namespace)] = g.Namespace
		delete(ss.deleted, g.Place)

		if r := ss.rejected[g.Place]; r.text == g.Text && now.Before(r.retryAt) {
			continue
		}
		if listed, exists := have[g.Place]; !exists || !ss.isInSync(s, g, listed) {
			list = append(list, groupChange{Place: g.Place, text: g.Text})
		}
	}

	for p := range have {
		switch object := s.objectHash(p.Namespace); {
		case desired[p] || want.keep[object] || object == "":
		case ss.deleted[p]:
			others = append(others, p.Namespace)
		case namespaceOf[object] == p.Namespace:
			list = append(list, groupChange{Place: p})
		default:
			list = append(list, groupChange{Place: p, newNamespace: namespaceOf[object]})
		}
	}

	maps.DeleteFunc(ss.rejected, func(p Place, _ rejectedGroup) bool { return !desired[p] })
	slices.SortFunc(list, func(a, b groupChange) int { // writes before deletions
		return cmp.Or(
			-cmp.Compare(min(len(a.text), 1), min(len(b.text), 1)),
			cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Name, b.Name),
		)
	})
	slices.Sort(others)
	return list, slices.Compact(others)
}

// isInSync reports whether the text listed by the ruler is equivalent to g.
func (ss *syncState) isInSync(s Settings, g Group, listed string) bool {
	before, known := ss.sent[g.Place]
	if known && before.text == g.Text {
		if before.listed == "" { // the first listing after the write
			before.listed = listed
			ss.sent[g.Place] = before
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

// normalise returns g with canonical durations and without empty maps. Rulers rewrite 60s as 1m.
func (g groupSpec) normalise() groupSpec {
	g.Interval = normaliseDuration(g.Interval)
	g.QueryOffset = normaliseDuration(g.QueryOffset)

	g.Rules = slices.Clone(g.Rules)
	for i := range g.Rules {
		r := &g.Rules[i]
		r.For = normaliseDuration(r.For)
		r.KeepFiringFor = normaliseDuration(r.KeepFiringFor)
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

// recordChange records that the ruler accepted a change, or the error with which it rejected the
// change.
func (ss *syncState) recordChange(c groupChange, rejected error, now time.Time) {
	delete(ss.rejected, c.Place)
	switch {
	case rejected != nil:
		ss.rejected[c.Place] = rejectedGroup{text: c.text, err: rejected, retryAt: now.Add(rejectionRetryInterval)}
	case c.text == "":
		delete(ss.sent, c.Place)
		ss.deleted[c.Place] = true
	default:
		ss.sent[c.Place] = sentGroup{text: c.text}
	}
}

// hasRejectedGroup reports whether the ruler has rejected a group of the namespace.
func (ss *syncState) hasRejectedGroup(namespace string) bool {
	for p := range ss.rejected {
		if p.Namespace == namespace {
			return true
		}
	}
	return false
}

// rejectionRetryInterval is the delay before a rejected group is sent again unchanged, in case the
// ruler's limits have changed.
const rejectionRetryInterval = time.Hour
