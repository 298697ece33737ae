package scrapecache

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/telemetry"
)

// formatPage returns a page of these series with random values.
func formatPage(series []string, media string, r *rand.Rand) string {
	var b strings.Builder
	for i, s := range series {
		if i%7 == 0 {
			fmt.Fprintf(&b, "# TYPE %s gauge\n", s[:strings.IndexByte(s, '{')])
		}
		fmt.Fprintf(&b, "%s %d\n", s, r.IntN(10))
	}
	if media == mediaOpenMetrics {
		b.WriteString("# EOF\n")
	}
	return b.String()
}

// seriesTexts returns n series texts of equal length.
func seriesTexts(n int) []string {
	var list []string
	for i := range n {
		list = append(list, fmt.Sprintf("m%02d{i=\"%03d\"}", i/7, i))
	}
	return list
}

// scrapeUncached returns the samples of body read with an empty cache, plus staleness markers for
// ended.
func scrapeUncached(body, media string, ended ...string) []string {
	r := newRecorder()
	lines, _ := scrapeAndCommit(newTestWalk(defaultRules(), r), r, body, media)
	for _, s := range ended {
		name, label, _ := strings.Cut(strings.TrimSuffix(s, "}"), "{")
		k, v, _ := strings.Cut(label, "=")
		lines = append(lines, fmt.Sprintf("{__name__=%q, %s=%s, instance=\"a:80\", job=\"j\"} stale", name, k, v))
	}
	slices.Sort(lines)
	return lines
}

// The cache confuses two texts with the same hash and length until the line is audited, within
// auditor.every scrapes. That scrape is correct again, including the staleness marker of the
// previous series.
func TestCollisionIsFoundWithinARound(t *testing.T) {
	f := func(media string, every, at int) {
		t.Helper()
		r, sink := rand.New(rand.NewPCG(uint64(at), 1)), newRecorder()
		w := newTestWalk(defaultRules(), sink)
		w.auditor.every = every
		series := seriesTexts(40)
		for range 3 {
			if _, live := scrapeAndCommit(w, sink, formatPage(series, media, r), media); len(live) != len(series) || w.auditor.damaged != 0 {
				t.Fatalf("%d series, %d wrong", len(live), w.auditor.damaged)
			}
		}
		before := series[at]
		series[at] = strings.Replace(before, "i=", "j=", 1)
		for i := range w.visit.Memory.entries {
			// Simulate a collision of the old and the new text.
			e := &w.visit.Memory.entries[i]
			if e.hash == w.matcher.hashText([]byte(before)) {
				e.hash = w.matcher.hashText([]byte(series[at]))
				e.checksum = e.computeChecksum()
			}
		}
		for n := 1; ; n++ {
			body := formatPage(series, media, r)
			got, _ := scrapeAndCommit(w, sink, body, media)
			slices.Sort(got)
			if w.auditor.damaged > 0 {
				if diff := cmp.Diff(scrapeUncached(body, media, before), got); diff != "" {
					t.Errorf("scrape %d finds it and appends (-want +got):\n%s", n, diff)
				}
				break
			}
			if n > every {
				t.Fatalf("not found after %d scrapes", n)
			}
		}
		checkNextScrape(t, w, sink, formatPage(series, media, r), media)
		if len(sink.heldSeries()) != 0 {
			t.Errorf("held: %v", sink.heldSeries())
		}
	}
	for at := range 40 {
		f(mediaText, 1, at)
		f(mediaText, 10, at)
		f(mediaText, 100, at)
		f(mediaOpenMetrics, 30, at)
	}
}

// checkNextScrape checks that one more scrape is correct, and empties the cache.
func checkNextScrape(t *testing.T, w *testWalk, sink *recorder, body, media string) {
	t.Helper()
	got, _ := scrapeAndCommit(w, sink, body, media)
	slices.Sort(got)
	if diff := cmp.Diff(scrapeUncached(body, media), got); diff != "" || w.auditor.damaged != 0 || len(sink.faults) > 0 {
		t.Errorf("later: %d wrong, faults %v, (-want +got):\n%s", w.auditor.damaged, sink.faults, diff)
	}
	w.visit.Memory.Forget()
}

// With a constant hash all texts of equal length collide, so moved lines match the wrong entries.
// Auditing every line detects that within one round, even if the collisions make earlier scrapes
// fail.
func TestAuditDetectsCollisionsOfConstantHash(t *testing.T) {
	for _, media := range []string{mediaText, mediaOpenMetrics} {
		r, sink := rand.New(rand.NewPCG(3, 1)), newRecorder()
		w := newTestWalk(defaultRules(), sink)
		w.auditor.every, w.matcher.mask = 1, 0
		series := seriesTexts(40)
		for round := range 50 {
			series = append(series[1:], fmt.Sprintf("new{k=\"%02d\"}", round))
			for n := 1; ; n++ {
				body := formatPage(series, media, r)
				got, _ := scrapeAndCommit(w, sink, body, media)
				got = slices.DeleteFunc(got, func(l string) bool { return strings.HasSuffix(l, " stale") })
				slices.Sort(got)
				diff := cmp.Diff(scrapeUncached(body, media), got)
				if diff == "" {
					break
				}
				if n > len(w.visit.Memory.entries) {
					t.Fatalf("%s, round %d (-want +got):\n%s", media, round, diff)
				}
			}
		}
	}
}

// The next scrape detects any corruption of an entry, and still appends the correct samples.
func TestCorruptEntryIsNotUsed(t *testing.T) {
	corruptions := []func(e, other *entry, r *rand.Rand){
		func(e, _ *entry, r *rand.Rand) { e.hash ^= 1 << r.IntN(64) },
		func(e, _ *entry, r *rand.Rand) { e.handle ^= 1 << r.IntN(64) },
		func(e, _ *entry, r *rand.Rand) { e.size ^= 1 << r.IntN(32) },
		func(e, _ *entry, r *rand.Rand) { e.flags ^= 1 << r.IntN(8) },
		func(e, _ *entry, r *rand.Rand) { e.checksum ^= 1 << r.IntN(16) },
		func(e, other *entry, _ *rand.Rand) { e.handle, other.handle = other.handle, e.handle },
		func(e, _ *entry, _ *rand.Rand) { *e = entry{} },
	}
	r, missed := rand.New(rand.NewPCG(5, 1)), 0
	for round := range 40 {
		for i, f := range corruptions {
			media := []string{mediaText, mediaOpenMetrics}[round%2]
			sink := newRecorder()
			w := newTestWalk(defaultRules(), sink)
			w.auditor.every = math.MaxInt
			series := seriesTexts(40)
			scrapeAndCommit(w, sink, formatPage(series, media, r), media)
			list := w.visit.Memory.entries
			one, other := &list[r.IntN(len(list))], &list[r.IntN(len(list))]
			was, otherWas := *one, *other
			f(one, other, r)
			if *one == was {
				continue // a swap with itself, or of two lines without a series
			}
			if one.isIntact() || (*other != otherWas && other.isIntact()) {
				missed++
				if missed > 1 { // a single miss occurs in one run of 200
					t.Errorf("corruption %d is not noticed", i)
				}
				continue
			}
			body := formatPage(series, media, r)
			got, _ := scrapeAndCommit(w, sink, body, media)
			slices.Sort(got)
			if diff := cmp.Diff(scrapeUncached(body, media), got); diff != "" || w.auditor.damaged == 0 {
				t.Errorf("corruption %d: %d noticed, (-want +got):\n%s", i, w.auditor.damaged, diff)
			}
			checkNextScrape(t, w, sink, formatPage(series, media, r), media)
		}
	}
}

// On average, 0.03 of 2,000 changes go undetected.
func TestChecksumCoversEveryBit(t *testing.T) {
	r := rand.New(rand.NewPCG(8, 1))
	f := func(name string, change func(e *entry)) {
		t.Helper()
		missed := 0
		for range 2000 {
			e := entry{hash: r.Uint64(), handle: telemetry.SinkID(3).Handle(r.IntN(1 << 20)), size: uint32(r.IntN(300)), flags: tracked}
			e.checksum = e.computeChecksum()
			change(&e)
			if e.isIntact() {
				missed++
			}
		}
		if missed > 2 {
			t.Errorf("%s: %d of 2000 are not noticed", name, missed)
		}
	}
	for i := range 64 {
		f(fmt.Sprintf("bit %d of hash", i), func(e *entry) { e.hash ^= 1 << i })
		f(fmt.Sprintf("bit %d of handle", i), func(e *entry) { e.handle ^= 1 << i })
		f(fmt.Sprintf("bit %d of size", i%32), func(e *entry) { e.size ^= 1 << (i % 32) })
		f(fmt.Sprintf("bit %d of flags", i%8), func(e *entry) { e.flags ^= 1 << (i % 8) })
		f(fmt.Sprintf("bit %d of check", i%16), func(e *entry) { e.checksum ^= 1 << (i % 16) })
	}
	f("another handle", func(e *entry) { e.handle += telemetry.Handle(1 + r.IntN(100)) })
	f("zeros", func(e *entry) { *e = entry{} })
}

// Neither a failed scrape nor Forget uses a corrupt handle, which may belong to another target.
func TestCorruptEntryIsNotReleased(t *testing.T) {
	sink := newRecorder()
	w := newTestWalk(defaultRules(), sink)
	scrapeAndCommit(w, sink, "x 1\ny 2\nz 3\n", mediaText)
	w.visit.Memory.entries[1].handle = sink.id.Handle(77)
	got, _ := scrapeAndCommit(w, sink, "{", mediaText)
	if want := []string{`{__name__="x", instance="a:80", job="j"} stale`, `{__name__="z", instance="a:80", job="j"} stale`}; !slices.Equal(got, want) {
		t.Errorf("markers: %v", got)
	}
	w.visit.Memory.Forget()
	if len(sink.faults) > 0 || len(sink.heldSeries()) != 1 {
		t.Errorf("faults %v, held %v", sink.faults, sink.heldSeries())
	}
}

// A failed scrape cannot replace a cache that it found corrupt, so the next scrape must ignore the
// cache.
func TestCorruptCacheIsNotUsedAfterFailedScrape(t *testing.T) {
	for _, media := range []string{mediaText, mediaOpenMetrics} {
		r, sink := rand.New(rand.NewPCG(9, 1)), newRecorder()
		w := newTestWalk(defaultRules(), sink)
		w.auditor.every = 1
		series := seriesTexts(40)
		scrapeAndCommit(w, sink, formatPage(series, media, r), media)
		one, other := &w.visit.Memory.entries[5], &w.visit.Memory.entries[6]
		one.handle, other.handle = other.handle, one.handle
		one.setFlags(one.flags)
		other.setFlags(other.flags)
		scrapeAndCommit(w, sink, formatPage(series, media, r)+"{", media)
		if w.auditor.damaged == 0 {
			t.Fatalf("%s: not found", media)
		}
		w.auditor.every = math.MaxInt
		checkNextScrape(t, w, sink, formatPage(series, media, r), media)
	}
}

// A body may end with or without a newline.
func TestAuditAcceptsMissingNewline(t *testing.T) {
	f := func(media string, bodies ...string) {
		t.Helper()
		sink := newRecorder()
		w := newTestWalk(defaultRules(), sink)
		w.auditor.every = 1
		for i, body := range bodies {
			got, _ := scrapeAndCommit(w, sink, body, media)
			if diff := cmp.Diff(scrapeUncached(body, media), got); diff != "" || w.auditor.damaged != 0 {
				t.Errorf("body %d: %d damaged, (-want +got):\n%s", i, w.auditor.damaged, diff)
			}
		}
	}
	f(mediaText, "x 1", "x 2", "x 1\n", "x 1\n# end", "x 2\n# end", "x 3\n# end\n", "x 1\n# end")
	f(mediaOpenMetrics, "x 1\n# EOF", "x 2\n# EOF", "x 3\n# EOF\n", "x 4\n# EOF\n", "x 5\n# EOF")
}

// A change of the sink's rules during a scrape does not count as corruption.
func TestAuditAcceptsRuleChange(t *testing.T) {
	sink := newRecorder()
	w := newTestWalk(defaultRules(), sink)
	w.auditor.every = 1
	scrapeAndCommit(w, sink, "x 1\ny 2\n", mediaText)
	w.t += 10_000
	w.now = w.t
	w.startScrape(w.t)
	sink.changeRules()
	if err := w.readPage([]byte("x 1\ny 2\n"), mediaText); err != nil || w.auditor.damaged != 0 {
		t.Errorf("%v, %d damaged", err, w.auditor.damaged)
	}
}

func TestAuditorRotatesThroughAllLines(t *testing.T) {
	a, m := auditor{every: 2}, &Cache{entries: make([]entry, 4)}
	var got []int
	for range 3 {
		for a.planAudits(m, 0); a.due >= 0; a.advanceAudit() {
			got = append(got, a.due)
		}
		a.saveProgress(m)
	}
	if want := []int{0, 1, 2, 3, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("audited %v; want %v", got, want)
	}
}
