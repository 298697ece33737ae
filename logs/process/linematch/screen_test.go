package linematch

import (
	"bytes"
	"strings"
	"testing"
)

// A screen has no false negatives.
func FuzzScreenMissesNothing(f *testing.F) {
	for _, literals := range []string{"healthz|readyz|livez\ndebug", "(?i)trace\nGET /\n(?i)ab-c", "wxyz\n\u00e4\u00f6\u00fc\u00df", "abcdefghijklmnop\nefgh"} {
		for _, text := range []string{"", "GET /healthz", "xDeBuGx", "TRACE", "AB-C", "wxy", "wxyz", "\u00e4\u00f6\u00fc\u00df", "0abcdefghijklmnop"} {
			f.Add(literals, []byte(text))
		}
	}
	f.Fuzz(func(t *testing.T, exprs string, text []byte) {
		var list []*Regexp
		for expr := range strings.Lines(exprs) {
			if r, err := Compile(strings.TrimSpace(expr)); err == nil && r.CanScreen() && len(list) < 64 {
				list = append(list, r)
			}
		}
		if list == nil {
			return
		}
		s := NewScreen(list)
		for from := range min(len(text), 8) + 1 { // a literal may start at any remainder
			hits := s.Find(text[from:])
			for i, r := range list {
				if hits&(1<<i) == 0 && r.re.Match(text[from:]) {
					t.Errorf("%q matches %q, but the screen rules it out", text[from:], r)
				}
			}
		}
	})
}

func TestScreenRulesOutUnrelatedLines(t *testing.T) {
	var list []*Regexp
	for _, expr := range []string{"healthz|readyz|livez", "kube-probe", "(?i)debug", "ELB-HealthChecker", "GET /metrics", "password=", "connection reset", "TLS handshake"} {
		r, err := Compile(expr)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, r)
	}
	s := NewScreen(list)
	f := func(want uint64, line string) {
		t.Helper()
		if got := s.Find([]byte(line)); got != want {
			t.Errorf("%s: %08b; want %08b", line, got, want)
		}
	}
	f(0, `10.0.0.1 - - [18/Dec/2026:15:04:05 +0000] "GET /api/v1/orders/17 HTTP/1.1" 200 1234 "-" "curl/8.11.1"`)
	f(0, `{"level":"info","msg":"request took 12 ms","user":"anna"}`)
	f(1, `GET /healthz`)
	f(0b110, `kube-probe says DEBUG`)
}

func BenchmarkScreen(b *testing.B) {
	var list []*Regexp
	for _, expr := range []string{"healthz|readyz|livez", "kube-probe", "(?i)debug", "ELB-HealthChecker", "GET /metrics"} {
		r, _ := Compile(expr)
		list = append(list, r)
	}
	s := NewScreen(list)
	line := bytes.Repeat([]byte("GET /api/v1/orders 200 "), 9)
	for b.Loop() {
		s.Find(line)
	}
}
