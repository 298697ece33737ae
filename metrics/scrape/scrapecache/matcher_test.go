package scrapecache

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

// matchPage makes one pass over a page with one series per letter, and returns the letters that
// were resolved and the letters that were marked stale.
func matchPage(m *matcher, cache *Cache, sink *recorder, page string) (resolved, stale string) {
	m.load(cache.entries, false, false)
	m.discardPass(sink)
	m.startPass()
	for name := range strings.SplitSeq(page, "") {
		hash := m.hashText([]byte(name))
		if e, _ := m.findEntry(hash, 1, false, false); e == nil {
			h := sink.Resolve(labels.FromStrings("n", name), nil)
			m.holdHandle(h)
			m.setTracked(m.addEntry(entry{hash: hash, size: 1, handle: h}), true)
			resolved += name
		}
	}
	var b batchBuilder
	m.finishPage(&b, 1)
	for _, s := range b.Samples {
		stale += strings.Trim(sink.seriesName(s.Handle), `{n="}`)
	}
	return resolved, stale
}

func TestMatcherFindsAddedAndRemovedSeries(t *testing.T) {
	m := newMatcher(maphash.MakeSeed())
	cache := &Cache{}
	sink := newRecorder()
	f := func(page, wantResolved, wantStale string) {
		t.Helper()
		resolved, stale := matchPage(&m, cache, sink, page)
		sink.Release(m.commit(cache))
		if held := sink.heldSeries(); resolved != wantResolved || stale != wantStale || len(held) != len(page) {
			t.Errorf("%s: resolved %q, stale %q, held %v", page, resolved, stale, held)
		}
	}
	f("abc", "abc", "")
	f("abc", "", "")
	f("cba", "", "")
	f("cda", "d", "b")
	f("c", "", "da")
}

func TestDiscardedPassLeavesCacheAndSinkUnchanged(t *testing.T) {
	m := newMatcher(maphash.MakeSeed())
	cache := &Cache{}
	sink := newRecorder()
	matchPage(&m, cache, sink, "ab")
	m.commit(cache)
	entries, held := slices.Clone(cache.entries), sink.heldSeries()
	matchPage(&m, cache, sink, "bc")
	m.discardPass(sink)
	if !slices.Equal(cache.entries, entries) || !maps.Equal(sink.heldSeries(), held) {
		t.Errorf("entries %v, held %v; want %v, %v", cache.entries, sink.heldSeries(), entries, held)
	}
}
