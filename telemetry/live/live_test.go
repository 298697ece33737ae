package live

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func publishText(f *Feed, text string) { f.Publish(func() string { return text }) }

func TestWatchersReceiveLinesOnlyWhileOpen(t *testing.T) {
	var f Feed
	publishText(&f, "before")
	a := f.Watch(1)
	publishText(&f, "one")
	b := f.Watch(1)
	publishText(&f, "two")
	a.Close()
	publishText(&f, "three")
	b.Close()
	b.Close()
	publishText(&f, "after")
	check := func(w *Watcher, want ...string) {
		t.Helper()
		if got, lost := w.Take(); !slices.Equal(got, want) || lost != 0 {
			t.Errorf("got %q and lost %d; want %q", got, lost, want)
		}
	}
	check(a, "one", "two")
	check(b, "two", "three")
	check(b)
	if f.Watched() {
		t.Error("the feed is watched after all watchers were closed")
	}
}

// A line is not formatted without a recipient, and only once for several.
func TestLinesAreFormattedOnceOnDemand(t *testing.T) {
	var f Feed
	formatted := 0
	line := func() string { formatted++; return "x" }
	f.Publish(line)
	never := f.Watch(0)
	f.Publish(line)
	if formatted != 0 {
		t.Errorf("formatted %d lines without a recipient", formatted)
	}
	defer f.Watch(1).Close()
	defer f.Watch(1).Close()
	f.Publish(line)
	if formatted != 1 {
		t.Errorf("formatted %d lines for two watchers", formatted)
	}
	if got, _ := never.Take(); len(got) != 0 {
		t.Errorf("a watcher with probability 0 got %q", got)
	}
}

// A watcher receives about the requested fraction of the lines.
func TestProbabilityIsTheShareOfLines(t *testing.T) {
	var f Feed
	w := f.Watch(0.25)
	const n = 8000
	for range n {
		publishText(&f, "x")
	}
	if got, _ := w.Take(); len(got) < n/5 || len(got) > n*3/10 {
		t.Errorf("%d of %d lines", len(got), n)
	}
}

// A watcher with a full buffer loses the newest lines and reports their number.
func TestSlowWatcherReportsLostLines(t *testing.T) {
	var f Feed
	w := f.Watch(1)
	for i := range maxLines + 7 {
		publishText(&f, fmt.Sprint(i))
	}
	got, lost := w.Take()
	if len(got) != maxLines || got[maxLines-1] != fmt.Sprint(maxLines-1) || lost != 7 {
		t.Errorf("%d lines, the last %q; lost %d", len(got), got[len(got)-1], lost)
	}
	long := strings.Repeat("x", 1<<20)
	for range 100 {
		publishText(&f, long)
	}
	got, lost = w.Take()
	if n := len(strings.Join(got, "")); n > maxBytes || len(got)+lost != 100 {
		t.Errorf("%d bytes in %d lines; lost %d", n, len(got), lost)
	}
}

// Line breaks are escaped, and long lines are truncated.
func TestLinesHaveNoBreaks(t *testing.T) {
	f := func(in, want string) {
		t.Helper()
		if got := sanitiseLine(in); got != want {
			t.Errorf("%q gives %q; want %q", in, got, want)
		}
	}
	f("a\nb\r\nc\rd", `a\nb\nc\nd`)
	f(strings.Repeat("x", maxLineBytes+3), strings.Repeat("x", maxLineBytes)+" … and 3 more bytes")
	f(strings.Repeat("x", maxLineBytes-1)+"é", strings.Repeat("x", maxLineBytes-1)+" … and 1 more bytes")
}

// Text from targets cannot control the terminal that shows it.
func TestVisibleReplacesControlCharacters(t *testing.T) {
	f := func(in, want string) {
		t.Helper()
		if got := Visible(in); got != want {
			t.Errorf("%q gives %q; want %q", in, got, want)
		}
	}
	f("plain\ttext, ünï 👩‍🚀\n", "plain\ttext, ünï 👩‍🚀\n")
	f("\x1b]0;title\a\x1b[31mred", "␛]0;title␇␛[31mred")
	f("a\rb\x00\x7f", "a␍b␀␡")
	f("\u009b31m", "\ufffd31m")
	f("\x9b31m", "\ufffd31m")
	f("gpj\u202eexe", "gpj\ufffdexe")
	if got := sanitiseLine("a\x1b[2J"); got != "a␛[2J" {
		t.Errorf("a line has %q", got)
	}
}

// Line breaks occur only between rows, and the total length is limited.
func TestLinesHaveRows(t *testing.T) {
	var f Feed
	w := f.Watch(1)
	defer w.Close()
	f.SelectAudience().Publish("a", "b\nc", "\x1b")
	f.SelectAudience().Publish(strings.Repeat("x", 2*maxLineBytes), "y", "z")
	got, _ := w.Take()
	if got[0] != "a\nb\\nc\n␛" || len(got[1]) > maxLineBytes+100 || !strings.HasSuffix(got[1], "\n… and 2 more rows") {
		t.Errorf("got %q and %d bytes: …%s", got[0], len(got[1]), got[1][len(got[1])-30:])
	}
}

func TestLinesAreNotFormattedForFullBuffer(t *testing.T) {
	var f Feed
	w := f.Watch(1)
	defer w.Close()
	formatted := 0
	for range maxLines + 5 {
		f.Publish(func() string { formatted++; return "x" })
	}
	if _, lost := w.Take(); formatted != maxLines || lost != 5 {
		t.Errorf("formatted %d lines, and %d are lost", formatted, lost)
	}
}

func TestNewWatcherReceivesInitialState(t *testing.T) {
	var f Feed
	f.SetInitialState(func(publish func(string)) { publish("state") })
	w := f.Watch(1)
	publishText(&f, "news")
	if got, _ := w.Take(); !slices.Equal(got, []string{"state", "news"}) {
		t.Errorf("got %q", got)
	}
}

func TestNilFeedAndFlowAreNoOps(t *testing.T) {
	var f *Feed
	publishText(f, "x")
	f.SetInitialState(nil)
	var n *Flow
	n.Add(1)
	if f.Watched() || n.Count() != 0 {
		t.Error("nil is watched, or counts")
	}
}

func TestFlowCounts(t *testing.T) {
	var f Flow
	f.Add(2)
	f.Add(3)
	if f.Count() != 5 {
		t.Errorf("counted %d", f.Count())
	}
}

func TestConcurrentWatchAndPublish(t *testing.T) {
	var f Feed
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 200 {
				w := f.Watch(0.5)
				publishText(&f, "x")
				w.Take()
				w.Close()
			}
		})
	}
	wg.Wait()
	if f.Watched() {
		t.Error("the feed is watched after all watchers were closed")
	}
}

// An unwatched feed has almost no overhead.
func BenchmarkUnwatched(b *testing.B) {
	var f Feed
	for b.Loop() {
		f.Publish(func() string { return "x" })
	}
}
