package extract

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/go-logfmt/logfmt"
)

// scanPairs returns the pairs of a line as text.
func scanPairs(line string) (out []string) {
	for s := ScanLogfmt([]byte(line)); ; {
		p, ok := s.Next()
		if !ok {
			return out
		}
		value := p.Value
		if p.Escaped {
			value = UnescapeLogfmt(nil, value)
		}
		out = append(out, fmt.Sprintf("%s=%q", p.Key, value))
	}
}

func TestPairsOfALine(t *testing.T) {
	f := func(line, want string) {
		t.Helper()
		if got := strings.Join(scanPairs(line), " "); got != want {
			t.Errorf("%s gives %s; want %s", line, got, want)
		}
	}
	f(`level=info msg="a \"b\" c" flag dup=1 dup=2`, `level="info" msg="a \"b\" c" flag="" dup="1" dup="2"`)
	f(`a=1 b="open c=2`, `a="1"`)
	f(`x=1 a=b=c y=2`, `x="1"`)
	f(`a= b="" c`, `a="" b="" c=""`)
	f(`=a`, ``)
	f("\ta=1\tb=2 ", `a="1" b="2"`)
}

// The scanner agrees with go-logfmt.
func FuzzPairsMatchGoLogfmt(f *testing.F) {
	for _, line := range []string{
		`level=info msg="a \"b\" c" flag dup=1 dup=2`, `a=1 b="open`, `a=b=c`, `a="x"b=1`, `"a"=1`, `ü=é "`, "\xff=1 b=2", `a="\u00e9\ud83d\ude00\x"`, `a="\'"`, `a="\u12"`,
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if !utf8.ValidString(line) || strings.ContainsFunc(line, func(r rune) bool { return r < ' ' }) {
			return // go-logfmt replaces or rejects bytes that this package preserves
		}
		var want []string
		for d := logfmt.NewDecoder(bytes.NewReader([]byte(line))); d.ScanRecord(); {
			for d.ScanKeyval() {
				want = append(want, fmt.Sprintf("%s=%q", d.Key(), d.Value()))
			}
		}
		if got := scanPairs(line); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%q gives %v; want %v", line, got, want)
		}
	})
}
