package walk

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/telemetry"
)

// A pageGenerator produces pages that resemble the previous one: values change, and lines are
// added, removed, moved, duplicated or made invalid.
type pageGenerator struct {
	r     *rand.Rand
	om    bool
	lines []string
	pages int
}

func (s *pageGenerator) nextPage() string {
	s.pages++
	if s.r.IntN(3) > 0 {
		for range s.r.IntN(4) {
			s.mutateLines()
		}
	}
	var b strings.Builder
	for i, l := range s.lines {
		if strings.HasPrefix(l, "#") {
			b.WriteString(l + "\n")
			continue
		}
		b.WriteString(l + s.randomTail(i) + "\n")
	}
	if s.om {
		b.WriteString("# EOF\n")
	}
	return b.String()
}

// randomTail returns the text after the series text of line i.
func (s *pageGenerator) randomTail(i int) string {
	switch s.r.IntN(60) {
	case 0:
		return " 0x1"
	case 1:
		t := s.pages*10_000 + 5000 + s.r.IntN(1000) // later than the scrape before, earlier than the next
		if s.om {
			return fmt.Sprintf(" %d %d.%03d", s.r.IntN(10), t/1000, t%1000)
		}
		return fmt.Sprintf(" %d %d", s.r.IntN(10), t)
	case 2:
		return " NaN"
	case 3:
		if s.om {
			return fmt.Sprintf(" %d # {t=\"%d\"} 1", s.r.IntN(10), i)
		}
		return "\t 7 "
	}
	return fmt.Sprintf(" %d", s.r.IntN(10))
}

func (s *pageGenerator) mutateLines() {
	at := s.r.IntN(len(s.lines) + 1)
	switch s.r.IntN(8) {
	case 0, 1:
		s.lines = slices.Insert(s.lines, at, fmt.Sprintf("x%d{a=\"%d\"}", s.r.IntN(3), s.r.IntN(30)))
	case 2:
		s.lines = slices.Insert(s.lines, at, fmt.Sprintf("y%d", s.r.IntN(5)))
	case 3:
		s.lines = slices.Insert(s.lines, at, fmt.Sprintf("# HELP y%d text %d", s.pages, s.r.IntN(3)))
	case 4:
		s.lines = slices.Insert(s.lines, at, fmt.Sprintf("x0{drop=\"%d\"}", s.r.IntN(5)))
	case 5, 6:
		if at < len(s.lines) {
			s.lines = slices.Delete(s.lines, at, min(len(s.lines), at+1+s.r.IntN(3)))
		}
	case 7:
		s.r.Shuffle(len(s.lines), func(i, j int) { s.lines[i], s.lines[j] = s.lines[j], s.lines[i] })
	}
}

// The cache only adds staleness markers for series that have disappeared.
func TestCachedAndUncachedScrapesAgree(t *testing.T) {
	rounds := 400
	if testing.Short() {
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
