package secretfilter

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// findInSpans returns the matches that package regexp finds in the spans of a text.
func findInSpans(t testing.TB, expr, text string) (out [][]int, scanned int) {
	t.Helper()
	s, err := newScout(expr)
	if err != nil {
		t.Fatal(err)
	}
	re := regexp.MustCompile(expr)
	for _, span := range s.Spans(nil, []byte(text)) {
		scanned += span.To - span.From
		for _, at := range re.FindAllStringSubmatchIndex(text[span.From:span.To], -1) {
			for i := range at {
				if at[i] >= 0 {
					at[i] += span.From
				}
			}
			out = append(out, at)
		}
	}
	return out, scanned
}

// generic is the kind of expression that scouts are for.
const generic = `(?i)[\w.-]{0,50}?(?:access|key|token)(?:[ \t\w.-]{0,20})[\s'"]{0,3}(?:=|:)[\x60'"\s=]{0,5}([\w.=-]{10,150})(?:[\x60'"\s;]|\\[nrt]|$)`

// The spans contain all matches, and little other text.
func TestMatchesAreInSpans(t *testing.T) {
	f := func(expr, text string, maxScanned int) {
		t.Helper()
		got, scanned := findInSpans(t, expr, text)
		if want := regexp.MustCompile(expr).FindAllStringSubmatchIndex(text, -1); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s in %q: %v; want %v", expr, text, got, want)
		}
		if scanned > maxScanned {
			t.Errorf("%s in %q: scanned %d of %d bytes", expr, text, scanned, len(text))
		}
	}
	quiet := strings.Repeat("nothing to see, 12 times. ", 100)
	f(generic, quiet, 0)
	f(generic, quiet+"my key = abcdef0123456789; "+quiet, 300)
	f(generic, quiet+"my key = abcdef0123456789", 300)
	f(generic, quiet+"the key is a thing: see", 0)
	f(`\bab\b`, "xab ab abx", 20)
	f(`^a`, "aa", 2)
	f(`a$`, "aa a", 4)
	f(`a$`, "a b", 3)
	f(`x{2,9}y`, "xxxxxxxxxxxxxy xy xxy", 21)
	f(`[^a]{3}b`, "äöüb ab€€€b", 30)
	f(`(?i)k{2}s`, "\u212akſ", 10)
	f(`.b`, "\xffb\xffb", 4)
	f(`a*`, "baac", 4)
	f(`a|`, "ba", 2)
	f(`(?s)-+BEGIN.{10,}?END-+`, "x -----BEGIN\n0123456789\nEND--- y", 40)
	f(`(a|ab)(c|bcd)`, "abcd abcd", 9)
}

// An expression that is too large for a scout is left to package regexp.
func TestLargeExpressionsMatchAnywhere(t *testing.T) {
	if got, scanned := findInSpans(t, `(((a?){10}){10}){10}b`, "xaab"); len(got) != 1 || scanned != 4 {
		t.Errorf("%v in %d bytes", got, scanned)
	}
}

// Clearing the state cache loses no match.
func TestMemoryIsBounded(t *testing.T) {
	expr := `[ab][^x]{14}c`
	s, err := newScout(expr)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for i := range 50_000 {
		text.WriteByte("abcx"[(i*i/7+i/3)%4])
	}
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for i := range 5 {
				s.Spans(nil, []byte(text.String()[i:]))
			}
		})
	}
	wg.Wait()
	if len(s.states) > maxStates {
		t.Errorf("%d states", len(s.states))
	}
	got, _ := findInSpans(t, expr, text.String())
	if want := regexp.MustCompile(expr).FindAllStringIndex(text.String(), -1); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%d matches; want %d", len(got), len(want))
	}
}

func FuzzMatchesAreInSpans(f *testing.F) {
	for _, expr := range []string{generic, `\bab\b`, `(?i)[a-k]{0,3}?s{2,9}`, `^.?x|y$`, `(a|ab)(c|bcd)?`, `[^a]{2,20}b`} {
		f.Add(expr, "key = abcdef0123456789; ab xx Skſ\u212a y")
	}
	f.Fuzz(func(t *testing.T, expr, text string) {
		s, err := newScout(expr)
		if err != nil || len(s.steps) > 5000 || s.always || len(text) > 1000 { // package regexp is slow, too
			return
		}
		got, _ := findInSpans(t, expr, text)
		if want := regexp.MustCompile(expr).FindAllStringSubmatchIndex(text, -1); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%q in %q: %v; want %v", expr, text, got, want)
		}
	})
}

// line has the keywords, but no secret.
const line = `{"ts":"2026-12-18T15:04:05.123Z","level":"info","msg":"request","access":"granted","path":"/api/v1/keys","user":"anna","duration":12.5,"status":200,"trace_id":"00000000000f2b51","host":"shop-7d9f"}`

func BenchmarkSpans(b *testing.B) {
	s, err := newScout(generic)
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(line)))
	for b.Loop() {
		s.Spans(nil, []byte(line))
	}
}

func BenchmarkRegexp(b *testing.B) {
	re := regexp.MustCompile(generic)
	b.SetBytes(int64(len(line)))
	for b.Loop() {
		re.Match([]byte(line))
	}
}
