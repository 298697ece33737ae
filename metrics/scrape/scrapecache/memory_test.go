package scrapecache

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A pageGenerator produces pages that resemble the previous one: values change, and lines are
// added, removed, moved, duplicated or made invalid.
type pageGenerator struct {
	r     *rand.Rand
	om    bool
	lines []string
	pages int
}

func (g *pageGenerator) nextPage() string {
	g.pages++
	if g.r.IntN(3) > 0 {
		for range g.r.IntN(4) {
			g.mutateLines()
		}
	}
	var b strings.Builder
	for i, l := range g.lines {
		if strings.HasPrefix(l, "#") {
			b.WriteString(l + "\n")
			continue
		}
		b.WriteString(l + g.randomTail(i) + "\n")
	}
	if g.om {
		b.WriteString("# EOF\n")
	}
	return b.String()
}

// randomTail returns the text after the series text of line i.
func (g *pageGenerator) randomTail(i int) string {
	switch g.r.IntN(60) {
	case 0:
		return " 0x1"
	case 1:
		t := g.pages*10_000 + 5000 + g.r.IntN(1000) // later than the scrape before, earlier than the next
		if g.om {
			return fmt.Sprintf(" %d %d.%03d", g.r.IntN(10), t/1000, t%1000)
		}
		return fmt.Sprintf(" %d %d", g.r.IntN(10), t)
	case 2:
		return " NaN"
	case 3:
		if g.om {
			return fmt.Sprintf(" %d # {t=\"%d\"} 1", g.r.IntN(10), i)
		}
		return "\t 7 "
	}
	return fmt.Sprintf(" %d", g.r.IntN(10))
}

func (g *pageGenerator) mutateLines() {
	at := g.r.IntN(len(g.lines) + 1)
	switch g.r.IntN(8) {
	case 0, 1:
		g.lines = slices.Insert(g.lines, at, fmt.Sprintf("x%d{a=\"%d\"}", g.r.IntN(3), g.r.IntN(30)))
	case 2:
		g.lines = slices.Insert(g.lines, at, fmt.Sprintf("y%d", g.r.IntN(5)))
	case 3:
		g.lines = slices.Insert(g.lines, at, fmt.Sprintf("# HELP y%d text %d", g.pages, g.r.IntN(3)))
	case 4:
		g.lines = slices.Insert(g.lines, at, fmt.Sprintf("x0{drop=\"%d\"}", g.r.IntN(5)))
	case 5, 6:
		if at < len(g.lines) {
			g.lines = slices.Delete(g.lines, at, min(len(g.lines), at+1+g.r.IntN(3)))
		}
	case 7:
		g.r.Shuffle(len(g.lines), func(i, j int) { g.lines[i], g.lines[j] = g.lines[j], g.lines[i] })
	}
}

// The cache only adds staleness markers for series that have disappeared.
func TestCachedAndUncachedScrapesAgree(t *testing.T) {
	rounds := 400
	if testenv.IsShort(t) {
		rounds = 60
	}
	for _, media := range []string{mediaText, mediaOpenMetrics} {
		for seed := range uint64(rounds) {
			s := &pageGenerator{r: rand.New(rand.NewPCG(seed, 9)), om: media == mediaOpenMetrics}
			compareWithUncached(t, s, media)
			if t.Failed() {
				t.Fatalf("seed %d, %s", seed, media)
			}
		}
	}
}

func compareWithUncached(t *testing.T, s *pageGenerator, media string) {
	t.Helper()
	cfg := defaultRules()
	cfg.HonorMetadata = s.r.IntN(2) == 0
	cachedSink, uncachedSink := newRecorder(), newRecorder()
	cached, live := newTestWalk(cfg, cachedSink), map[string]bool{}
	for range 30 {
		body := s.nextPage()
		uncached := newTestWalk(cfg, uncachedSink)
		uncached.t = cached.t
		cached.auditor.every = 1 + s.pages%3
		want, tracked := scrapeAndCommit(uncached, uncachedSink, body, media)
		for series := range live {
			if !tracked[series] {
				want = append(want, series+" stale")
			}
		}
		if s.r.IntN(20) == 0 {
			cachedSink.changeRules()
		}
		got, _ := scrapeAndCommit(cached, cachedSink, body, media)
		if cached.auditor.damaged > 0 {
			t.Fatalf("body:\n%s: %d intact entries were reported as corrupt", body, cached.auditor.damaged)
		}
		live = tracked
		slices.Sort(want)
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("body:\n%s(-without cache +with):\n%s", body, diff)
		}
	}
	cached.visit.Memory.Forget()
	if held := cachedSink.heldSeries(); len(held) > 0 || len(cachedSink.faults) > 0 {
		t.Fatalf("held %v, faults %v", held, cachedSink.faults)
	}
}

// scrapeAndCommit scrapes body, and returns the appended samples and the series tracked for
// staleness.
func scrapeAndCommit(w *testWalk, r *recorder, body, media string) (lines []string, live map[string]bool) {
	err := w.scrape([]byte(body), media)
	if err != nil || body == "" {
		w.failScrape()
	}
	if appendErr := w.visit.sendBatch(&w.batch, w.epoch, new(Result)); appendErr != nil {
		return []string{appendErr.Error()}, nil
	}
	w.commit(err != nil || body == "")
	for _, l := range r.drainLines() {
		if strings.HasSuffix(l, fmt.Sprintf(" @%d", w.now)) {
			l = l[:strings.LastIndex(l, " @")]
		}
		lines = append(lines, l)
	}
	live = map[string]bool{}
	w.visit.Memory.forEachTracked(func(h telemetry.Handle) { live[r.seriesName(h)] = true })
	return lines, live
}

// For any two pages, the second gives the same samples with and without the cache of the first.
func FuzzMemory(f *testing.F) {
	f.Add([]byte("x 1\ny 2\n"), []byte("y 1\nx 2\n"), false)
	f.Add([]byte("# TYPE x gauge\nx{a=\"b\"} 1\n"), []byte("x{a=\"b\"} 1\nx{a=\"b\"} 2\nx 3\n"), false)
	f.Add([]byte("foo 1\n"), []byte("foo2 1\nfoo{a=\"1\"} 2\n"), false)
	f.Add([]byte("# TYPE x gauge\nx 1\n# EOF\n"), []byte("# TYPE x gauge\nx 1 2\n# EOF\n"), true)
	f.Add([]byte("x 1\n# EOF\n"), []byte("x 1\n# EOF\nx 1\n"), true)
	f.Add([]byte("x 1\n# EOF\n"), []byte("x 0x1\n# EOF\n"), true)
	f.Fuzz(func(t *testing.T, first, second []byte, om bool) {
		media := mediaText
		if om {
			media = mediaOpenMetrics
		}
		cachedSink, uncachedSink := newRecorder(), newRecorder()
		cached, uncached := newTestWalk(defaultRules(), cachedSink), newTestWalk(defaultRules(), uncachedSink)
		cached.auditor.every = 1
		_, before := scrapeAndCommit(cached, cachedSink, string(first), media)
		uncached.t = cached.t
		want, after := scrapeAndCommit(uncached, uncachedSink, string(second), media)
		if len(cached.visit.Memory.timestamps)+len(uncached.visit.Memory.timestamps) > 0 {
			return // cached timestamps are meant to change the result
		}
		for series := range before {
			if !after[series] {
				want = append(want, series+" stale")
			}
		}
		got, _ := scrapeAndCommit(cached, cachedSink, string(second), media)
		if cached.auditor.damaged > 0 {
			t.Fatalf("first:\n%s\nsecond:\n%s: %d intact entries were reported as corrupt", first, second, cached.auditor.damaged)
		}
		slices.Sort(want)
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("first:\n%s\nsecond:\n%s\n(-without cache +with):\n%s", first, second, diff)
		}
	})
}
