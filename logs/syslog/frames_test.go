package syslog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// splitStream returns the messages in text, which arrives readSize bytes at a time.
func splitStream(fr framer, text string, readSize int) (out []string) {
	b := []byte(nil)
	for text != "" {
		n := min(readSize, len(text))
		b, text = append(b, text[:n]...), text[n:]
		for {
			one := fr.nextFrame(b, text == "")
			if one.advance == 0 {
				break
			}
			if one.found && one.truncated {
				out = append(out, string(one.message)+"✂")
			} else if one.found {
				out = append(out, string(one.message))
			}
			b = b[one.advance:]
		}
	}
	if len(b) > 0 {
		out = append(out, fmt.Sprintf("LEFT %q", b))
	}
	return out
}

// The messages do not depend on the size of reads.
func TestStreamsAreSplitIntoMessages(t *testing.T) {
	f := func(fr framer, text string, want ...string) {
		t.Helper()
		fr.max = 20
		if fr.delimiter == 0 && !fr.raw {
			fr.delimiter = '\n'
		}
		for readSize := 1; readSize <= len(text); readSize++ {
			if diff := cmp.Diff(want, splitStream(fr, text, readSize)); diff != "" {
				t.Errorf("%q, %d bytes at a time: %s", text, readSize, diff)
				return
			}
		}
	}
	f(framer{}, "<1>a\n<2>b\r\n\n<3>c", "<1>a", "<2>b\r", "<3>c")
	f(framer{}, "<1>a\n12 <4>bcdefghi\n", "<1>a", "12 <4>bcdefghi")
	f(framer{}, "4 <1>a6 <2>b\nc\n4 <3>d", "<1>a", "<2>b\nc", "<3>d")
	f(framer{}, "4 <1>awrong\n4 <3>d", "<1>a", "wrong", "<3>d")
	f(framer{}, "hello\n4 <3>d", "hello", "4 <3>d")
	f(framer{}, "404 not found\n<1>a\n", "404 not found", "<1>a")
	f(framer{}, "9 <1>a", "<1>a✂")
	f(framer{}, "99999999 <1>a\n<1>b", "99999999 <1>a", "<1>b")
	f(framer{}, "25 <1>"+strings.Repeat("x", 22)+"4 <2>b", "<1>"+strings.Repeat("x", 17)+"✂", "<2>b")
	f(framer{}, "<1>"+strings.Repeat("x", 17)+"\n<2>b", "<1>"+strings.Repeat("x", 17), "<2>b")

	// A zero byte ends a message, too. Senders that use only zero bytes may send newlines.
	f(framer{}, "<1>a\x00<2>b\nc\x00<3>d\x00", "<1>a", "<2>b\nc", "<3>d")
	f(framer{}, "<1>a\n\x00<2>b\n\x00<3>c\x00<4>d", "<1>a", "<2>b", "<3>c", "<4>d")
	f(framer{}, "<1>a\x00\n<2>b\n<3>c\n", "<1>a", "<2>b", "<3>c")
	f(framer{}, "<1>a\x00b\n<2>c\n<3>d", "<1>a", "b", "<2>c", "<3>d")
	f(framer{}, "<1>"+strings.Repeat("x", 30)+"\x00<2>b\x00", "<1>"+strings.Repeat("x", 17)+"✂", "<2>b")
	f(framer{}, "5 <1>a\x004 <2>b", "<1>a\x00", "<2>b")
	f(framer{raw: true, delimiter: '\n'}, "a\x00b\nc", "a\x00b", "c")

	lines := framer{raw: true, delimiter: '\n'}
	f(lines, "CEF:0|a\n404 not found\n5 hello4 <1>a12\n", "CEF:0|a", "404 not found", "hello", "<1>a", "12")
	f(lines, "5 hel", "5 hel")
	f(framer{raw: true, delimiter: 0}, "a\nb\x00c", "a\nb", "c")
}

// An oversized line is truncated for any size of reads.
func TestLongLinesAreTruncated(t *testing.T) {
	text := "<1>" + strings.Repeat("x", 100) + "\n<2>b"
	for readSize := range 110 {
		got := splitStream(framer{max: 20, delimiter: '\n'}, text, readSize+1)
		if diff := cmp.Diff([]string{text[:20] + "✂", "<2>b"}, got); diff != "" {
			t.Errorf("%d bytes at a time: %s", readSize+1, diff)
		}
	}
}

func TestTrailerIsFoundAtAnyOffset(t *testing.T) {
	for n := range 1100 {
		for _, end := range []string{"\n\x00", "\x00\n"} {
			if got := indexNewlineOrZero([]byte(strings.Repeat("x", n) + end)); got != n {
				t.Fatalf("%q at %d: got %d", end, n, got)
			}
		}
	}
}

func TestDatagramsAreSplitIntoMessages(t *testing.T) {
	f := func(kind Kind, text string, want ...string) {
		t.Helper()
		var got []string
		splitDatagram([]byte(text), Format{Kind: kind}, 20, func(b []byte, truncated bool) {
			if truncated {
				b = append(b[:len(b):len(b)], "✂"...)
			}
			got = append(got, string(b))
		})
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%q: %s", text, diff)
		}
	}
	f(RFC5424, "<1>a\n", "<1>a\n")
	f(RFC5424, "<1>a\nb\n <c\n<x>", "<1>a\nb\n <c\n<x>")
	f(RFC5424, "<1>a\nb\n<2>c", "<1>a\nb", "<2>c")
	f(RFC5424, "4 <1>a", "<1>a")
	f(RFC5424, "40 <1>a", "40 <1>a")
	f(RFC3164, "<1>"+strings.Repeat("x", 18), "<1>"+strings.Repeat("x", 17)+"✂")
	f(Raw, "a\n404 not found\n<1>b\n", "a", "404 not found", "<1>b")
	f(Raw, "")
}

// Every message is a part of the input, and the size of reads makes no difference.
func FuzzFrames(f *testing.F) {
	f.Add("<1>a\n4 <1>b", 1, false)
	f.Add("4 <1>a6 <2>b\nc\nx 9999 <1>", 3, false)
	f.Add("5 hello404 no\n0 1\x00", 2, true)
	f.Fuzz(func(t *testing.T, text string, readSize int, raw bool) {
		if readSize < 1 || len(text) > 300 {
			return
		}
		fr := framer{max: 30, raw: raw, delimiter: '\n'}
		whole := splitStream(fr, text, len(text)+1)
		if diff := cmp.Diff(whole, splitStream(fr, text, readSize)); diff != "" {
			t.Errorf("%q: whole (-) and %d bytes at a time (+) differ: %s", text, readSize, diff)
		}
		for _, m := range whole {
			if !strings.Contains(text, strings.TrimSuffix(m, "✂")) || len(strings.TrimSuffix(m, "✂")) > 30 {
				t.Errorf("%q: %q was not sent", text, m)
			}
		}
	})
}
