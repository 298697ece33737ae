package extract

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestValuesOfALine(t *testing.T) {
	f := func(pattern, line, want string) {
		t.Helper()
		p, err := ParsePattern(pattern)
		if err != nil {
			t.Fatal(err)
		}
		out := make([][]byte, len(p.Names()))
		var got []string
		for i := range p.Find([]byte(line), out) {
			got = append(got, p.Names()[i]+"="+string(out[i]))
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%s on %q gives %s; want %s", pattern, line, text, want)
		}
	}
	f("<a> - <b>;", "1 - 2;3", "a=1 b=2")
	f("<a> - <b>;", "1 - 2", "a=1 b=2")
	f("<a> - <b>;", "1", "a=1")
	f("x <a>", "y 1", "")
	f("x <a>", "x 1 2", "a=1 2")
	f(`<ip> - - <_> "<method> <_>" <status>`, `1.2.3.4 - - [now] "GET / HTTP/1.1" 200`, "ip=1.2.3.4 method=GET status=200")
	f("<1> <a>", "<1> 2", "a=2")
}

func TestInvalidPatternsAreRejected(t *testing.T) {
	f := func(pattern, want string) {
		t.Helper()
		if _, err := ParsePattern(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v; want %q", pattern, err, want)
		}
	}
	f("", "no capture")
	f("<a-b>", "no capture")
	f("<_>", "needs a name")
	f("<a><b>", "no text between <a>")
	f("<a> <a>", "twice")
}

// A pattern captures the same values as an equivalent regular expression, up to the first literal
// that the line lacks.
func FuzzValuesMatchRegexp(f *testing.F) {
	f.Add("<a> - <b>;", "1 - 2;3")
	f.Add("x<a>yy<_>z<b>", "x1yyy2z")
	f.Fuzz(func(t *testing.T, pattern, line string) {
		p, err := ParsePattern(pattern)
		if err != nil || len(p.captures) > 10 || !utf8.ValidString(pattern) { // regexp requires UTF-8
			return
		}
		out := make([][]byte, len(p.Names()))
		n := p.Find([]byte(line), out)
		var want []string
		for known := len(p.captures); known >= 0; known-- {
			if values, ok := matchWithRegexp(p, known, line); ok {
				want = values
				break
			}
		}
		if n != len(want) {
			t.Fatalf("%q on %q: %d values; want %q", pattern, line, n, want)
		}
		for i := range want {
			if string(out[i]) != want[i] {
				t.Errorf("%q on %q: %q; want %q", pattern, line, out[i], want[i])
			}
		}
	})
}

// matchWithRegexp matches the first known captures and their literals. The next capture takes the
// rest of the line.
func matchWithRegexp(p *Pattern, known int, line string) (out []string, ok bool) {
	expr := "(?s)^" + quote(p.prefix)
	for i, c := range p.captures {
		if i == known || len(c.after) == 0 {
			expr += "(.*)$"
			p = &Pattern{captures: p.captures[:i+1]}
			break
		}
		expr += "(.*?)" + quote(c.after)
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, false
	}
	m := re.FindStringSubmatch(line)
	if m == nil {
		return nil, false
	}
	for i, c := range p.captures {
		if c.name >= 0 {
			out = append(out, m[i+1])
		}
	}
	return out, true
}

func quote(text []byte) string { return regexp.QuoteMeta(string(text)) }
