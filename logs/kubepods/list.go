package kubepods

import (
	"cmp"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A List has the same containers as the result of Targets, but needs only a few machine words for
// each. A source builds a Target only for the logs that it reads. A List belongs to one Source, and
// becomes invalid when that source receives another List.
type List struct {
	entries   []listEntry
	positions keyindex.Index[uint64] // by Target.id
	build     func(position int) Target
	lister    *Lister // reuses the memory; may be nil
}

type listEntry struct {
	containerKeys
	id    uint64
	found telemetry.Target
}

// containerKeys are the keys of a target; they are zero if it names no container.
type containerKeys struct {
	key, fetch owner.Key
	host       owner.Place
}

func computeKeys(t telemetry.Target) containerKeys {
	c, ok := containerOf(t)
	if !ok {
		return containerKeys{}
	}
	return containerKeys{owner.PartKey(t, keyLabels), owner.Key(logID(c.uid, c.name)), owner.PlaceOf(t)}
}

// A Lister makes one List after another, and reads the labels only of new targets. The zero value
// is ready to use.
type Lister struct {
	keys  targetlist.Memo[containerKeys]
	seen  keyindex.Index[owner.Key] // is kept only for its memory
	spare atomic.Pointer[List]      // a released List
}

// List is like Targets, followed by KeepMeta if keepMeta is set.
func (m *Lister) List(found []telemetry.Target, job string, keepMeta bool) (l *List, leftOut int) {
	spare := cmp.Or(m.spare.Swap(nil), &List{})
	l = &List{entries: keyindex.ResetBuffer(spare.entries, len(found)), positions: spare.positions, lister: m}
	l.positions.Reset(len(found))
	m.seen.Reset(len(found))

	for i, keys := range m.keys.Map(found, computeKeys) {
		if keys == (containerKeys{}) {
			leftOut++
		} else if m.seen.Add(keys.key) {
			l.addEntry(listEntry{keys, uint64(keys.fetch), found[i]})
		}
	}

	l.build = func(position int) Target {
		e := l.entries[position]
		c, _ := containerOf(e.found)
		t := []Target{{
			container:  c,
			Key:        e.key,
			Discovered: e.found,
			Stream:     streamOf(e.found, c, job),
			instance:   e.found.Get("__meta_kubernetes_pod_container_id"),
			id:         e.id,
			host:       e.host,
		}}
		if keepMeta {
			KeepMeta(t)
		}
		return t[0]
	}
	return l, leftOut
}

// release returns the memory of l to its Lister.
func (l *List) release() {
	if l.lister != nil {
		clear(l.entries)
		l.lister.spare.Store(l)
	}
}

// addEntry appends an entry. A container that is listed again with different labels gets the next
// free ID.
func (l *List) addEntry(e listEntry) {
	for !l.positions.Add(e.id) {
		e.id++
	}
	l.entries = append(l.entries, e)
}

// wrapTargets returns the List of a result of Targets.
func wrapTargets(targets []Target) *List {
	l := &List{positions: keyindex.New[uint64](len(targets))}
	var distinct []Target
	for _, t := range targets {
		if l.positions.Add(t.id) {
			distinct = append(distinct, t)
			keys := containerKeys{key: t.Key, fetch: t.locator().Fetch, host: t.host}
			l.entries = append(l.entries, listEntry{keys, t.id, t.Discovered})
		}
	}

	l.build = func(position int) Target { return distinct[position] }
	return l
}

// Len returns the number of containers.
func (l *List) Len() int { return len(l.entries) }

// Digest returns the digest of the keys.
func (l *List) Digest() (digest owner.SetDigest) {
	for _, e := range l.entries {
		digest = digest.Add(e.key)
	}
	return digest
}
