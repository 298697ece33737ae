package charset

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// Detectable encodings and line endings decode to the same text. Other files are rejected with the
// line number and a suggested fix.
func TestDecodeReadsWindowsEncodings(t *testing.T) {
	f := func(file, want, reason string) {
		t.Helper()
		got, err := Decode([]byte(file))
		switch {
		case reason == "" && (err != nil || string(Lines(got)) != want):
			t.Errorf("%q gives %q, %v; want %q", file, got, err, want)
		case reason != "" && (err == nil || !strings.Contains(err.Error(), reason)):
			t.Errorf("%q gives %q, %v; want an error with %q", file, got, err, reason)
		}
	}
	f("", "", "")
	f("Zürich\n", "Zürich\n", "")
	f("x 1", "x 1\n", "")
	f("x 1\r\ny 2\r\n", "x 1\ny 2\n", "")
	f("x 1\ry 2\r", "x 1\ny 2\n", "")
	f("\xef\xbb\xbfx 1\n", "x 1\n", "")
	f("\xff\xfex\x00\xfc\x00\n\x00", "xü\n", "")
	f("\xfe\xff\x00x\x00\xfc\x00\n", "xü\n", "")
	f("\xff\xfe\x3d\xd8\x00\xde", "😀\n", "")
	f("a\nZ\xfcrich\n", "", "line 2 has the byte 0xFC, which is not UTF-8")
	f("\x1f\x8b\x08", "", "line 1 has the byte 0x8B")
}

func TestPrintableNamesStayDifferent(t *testing.T) {
	f := func(in, want string) {
		t.Helper()
		if got := Printable(in); got != want {
			t.Errorf("%q gives %q; want %q", in, got, want)
		}
	}
	f("a.json", "a.json")
	f("zürich.json", "zürich.json")
	f("z\xfcrich.json", `z\xfcrich.json`)
}

// For any input, Decode returns valid UTF-8 or an error.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"x 1\r\n", "\xef\xbb\xbfx", "\xff\xfex\x00", "\xfe\xff\x00x", "\x80"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := Decode(b)
		if err == nil && !utf8.Valid(Lines(got)) {
			t.Errorf("%q gives %q", b, got)
		}
	})
}

func TestOddReportsNonStandardText(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := Odd([]byte(text)); !strings.Contains(got, want) || (want == "") != (got == "") {
			t.Errorf("%q: %q; want %q", text, got, want)
		}
	}
	f("x 1\n", "")
	f("", "")
	f("x 1", "newline")
	f("x 1\r\n", "CR LF")
}
