package extract

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

var testPaths = [][]string{{"a"}, {"a", "b"}, {"level"}, {"a", "b", "c"}, {"ü"}}

func findTestPaths(text string) ([]Value, bool) {
	p := &Paths{}
	for _, path := range testPaths {
		p.Add(path...)
	}
	out := make([]Value, p.Len())
	ok := p.Find([]byte(text), out)
	return out, ok
}

// findWithEncodingJSON is the reference implementation of findTestPaths.
func findWithEncodingJSON(text string) ([]any, bool) {
	var object map[string]any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if !json.Valid([]byte(text)) || d.Decode(&object) != nil {
		return nil, false
	}
	out := make([]any, len(testPaths))
	for i, path := range testPaths {
		at, present := any(object), true
		for _, name := range path {
			m, _ := at.(map[string]any)
			if at, present = m[name]; !present {
				break
			}
		}
		out[i] = at
		if !present {
			out[i] = Missing
		}
	}
	return out, true
}

// formatValue encodes a value as JSON, so that both results can be compared.
func formatValue(v any) string {
	found, ok := v.(Value)
	if !ok {
		if v == Missing {
			return "missing"
		}
		text, _ := json.Marshal(v)
		return string(text)
	}
	switch found.Kind {
	case Missing:
		return "missing"
	case String:
		text := found.Text
		if found.Escaped {
			text = Unescape(nil, text)
		}
		return string(Quote(nil, text))
	case Object, Array:
		var again any
		d := json.NewDecoder(bytes.NewReader(Compact(nil, found.Text)))
		d.UseNumber()
		_ = d.Decode(&again)
		text, _ := json.Marshal(again)
		return string(text)
	}
	return string(found.Text)
}

// Find agrees with encoding/json.
func FuzzValuesMatchEncodingJSON(f *testing.F) {
	for _, text := range []string{
		`{"a":{"b":{"c":1}},"level":"info"}`, `{"level":"x","level":"y\u00e9\ud83d\ude00\n"}`, `{"a":{"b":1},"a":2}`, `{"a":1} x`, `null`, ` { } `,
		`{"\u0061":[1, 2 ,{"x":null}],"ü":-0.5e+3}`, `{"a":01}`, `{"a":1.}`, `{"a":"` + "\x01" + `"}`, `{"a":"0123456789\"abcdef","a":"\ud800"}`,
		`{"a":true,"level":false,}`, `{"a":tru}`, `[1]`, `"x"`, ``, `{"a"`, `{"a":{"b":[]}`, `{"a":"\x"}`, `{"a":"\u12"}`, `{"level":"` + "\xff" + `"}`, `{,"a":1}`, `{"a":[0, 0 `,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, ok := findTestPaths(text)
		want, valid := findWithEncodingJSON(text)
		if ok != valid {
			t.Fatalf("%q: accepted %v; want %v", text, ok, valid)
		}
		if !ok || !utf8.ValidString(text) {
			return
		}
		for i := range got {
			if formatValue(got[i]) != formatValue(want[i]) {
				t.Errorf("%q: %v is %s; want %s", text, testPaths[i], formatValue(got[i]), formatValue(want[i]))
			}
		}
		members, ok := Members(nil, []byte(text))
		if !ok {
			t.Errorf("%q has no members", text)
		}
		for _, m := range members {
			if m.Name.Kind != String || m.Value.Kind == Missing {
				t.Errorf("%q has the member %v", text, m)
			}
		}
	})
}

func FuzzQuoteMatchesEncodingJSON(f *testing.F) {
	for _, text := range []string{"", "a<b>&\"\\\n\r\t\b\f\x00\x1f\x7f", "ü\u2028\u2029\xff€😀\ufffd"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, want := Quote(nil, []byte(text)), quoteByCharacter(text); !bytes.Equal(got, want) {
			t.Errorf("%q gives %s; want %s", text, got, want)
		}
	})
}

// quoteByCharacter quotes as encoding/json does, except that it escapes the replacement of an invalid
// byte. The lines of stage.pack have that form.
func quoteByCharacter(text string) []byte {
	out := []byte{'"'}
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		quoted, _ := json.Marshal(text[:size])
		if r == utf8.RuneError && size == 1 {
			quoted = []byte(`"\ufffd"`)
		}
		out = append(out, quoted[1:len(quoted)-1]...)
		text = text[size:]
	}
	return append(out, '"')
}

func TestDecimal(t *testing.T) {
	f := func(in, want string) {
		t.Helper()
		if got := string(Decimal(nil, []byte(in))); got != want {
			t.Errorf("%s gives %s; want %s", in, got, want)
		}
	}
	f("1", "1")
	f("1.10", "1.1")
	f("100", "100")
	f("1.0", "1")
	f("1e21", "1000000000000000000000")
	f("-2.5E-1", "-0.25")
	f("1234567890123456789", "1234567890123456789")
	f("1e999", "1e999")
}

func TestElementsAreVerbatim(t *testing.T) {
	f := func(in, want string, ok bool) {
		t.Helper()
		got, isList := Elements(nil, []byte(in))
		if text := string(bytes.Join(got, []byte("·"))); text != want || isList != ok {
			t.Errorf("%s gives %s, %v; want %s, %v", in, text, isList, want, ok)
		}
	}
	f(`[{"a":1}, 2 ,null,"s"]`, `{"a":1}·2·null·"s"`, true)
	f(` [ ] `, "", true)
	f(`[1] 2`, "", false)
	f(`[1,]`, "", false)
	f(`[`, "", false)
	f(`{"a":1}`, "", false)
}

func TestFoldIgnoresCase(t *testing.T) {
	p := &Paths{Fold: true}
	p.Add("log")
	out := make([]Value, 1)
	if !p.Find([]byte(`{"LOG":"x"}`), out) || string(out[0].Text) != "x" {
		t.Errorf("got %v", out)
	}
}

func BenchmarkThreeFields(b *testing.B) {
	line := []byte(`{"ts":"2026-12-18T15:04:05.123Z","level":"info","service":"checkout","status":200,"duration":12.345,"trace_id":"0123456789abcdef","msg":"` +
		strings.Repeat("request ", 7) + `"}`)
	p := &Paths{}
	p.Add("level")
	p.Add("service")
	p.Add("status")
	out := make([]Value, 3)
	b.ReportAllocs()
	for b.Loop() {
		p.Find(line, out)
	}
}
