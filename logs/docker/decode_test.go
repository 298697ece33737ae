package docker

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// formatTimestamp formats a timestamp as the daemon does.
func formatTimestamp(at int64) string {
	return time.Unix(0, at).UTC().Format("2006-01-02T15:04:05.000000000Z") + " "
}

// encodeFrame returns text as one frame.
func encodeFrame(stream byte, text string) string {
	return string(binary.BigEndian.AppendUint32([]byte{stream, 0, 0, 0}, uint32(len(text)))) + text
}

// decodeAll returns the lines of a response as "STREAM TIME TEXT", and any decoding error.
func decodeAll(body io.Reader, terminal bool) (out []string, err error) {
	d := newDecoder(bufio.NewReaderSize(body, bufferBytes), terminal)
	var j lineJoiner
	emit := func(l logLine) { out = append(out, fmt.Sprint(l.stream, " ", l.time, " ", string(l.text))) }
	for {
		p, err := d.next()
		if errors.Is(err, io.EOF) {
			j.flushAll(emit)
			return out, nil
		}
		if err != nil {
			return out, err
		}
		if !p.stray {
			j.addFragment(p, emit)
		}
	}
}

func TestResponseIsDecoded(t *testing.T) {
	long, longer := strings.Repeat("x", fragmentBytes), strings.Repeat("y", 3*bufferBytes)
	f := func(terminal bool, body string, want ...string) {
		t.Helper()
		for _, r := range []io.Reader{strings.NewReader(body), iotest.OneByteReader(strings.NewReader(body))} {
			got, err := decodeAll(r, terminal)
			if err != nil {
				t.Error(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Error(diff)
			}
		}
	}
	f(false, "")
	f(false, encodeFrame(1, formatTimestamp(7)+"a\n")+encodeFrame(2, formatTimestamp(7)+"b b\r\n")+encodeFrame(1, formatTimestamp(8)+"\n"), "0 7 a", "1 7 b b", "0 8 ")
	// Fragments of two streams are interleaved.
	f(false, encodeFrame(1, formatTimestamp(1)+long)+encodeFrame(2, formatTimestamp(2)+long)+encodeFrame(1, formatTimestamp(1)+"1\n")+encodeFrame(2, formatTimestamp(2)+"2\n"), "0 1 "+long+"1", "1 2 "+long+"2")
	// Some daemons give each fragment its own timestamp.
	f(false, encodeFrame(1, formatTimestamp(1)+long)+encodeFrame(1, formatTimestamp(2)+"end\n"), "0 1 "+long+"end")
	// A container ended without a newline, and was started again.
	f(false, encodeFrame(1, formatTimestamp(1)+"bye")+encodeFrame(1, formatTimestamp(2)+"hello\n")+encodeFrame(1, formatTimestamp(3)+"end"), "0 1 bye", "0 2 hello", "0 3 end")
	f(false, encodeFrame(1, formatTimestamp(1)+longer+"\n"), "0 1 "+longer)
	// Text without a timestamp is skipped.
	f(false, encodeFrame(1, "error: no such file\n")+encodeFrame(1, formatTimestamp(1)+"a\n"), "0 1 a")
	f(true, "")
	f(true, formatTimestamp(1)+"a b\r\n"+formatTimestamp(1)+"\r\n2026-01-02T03:04:05Z c\r\n", "0 1 a b", "0 1 ", "0 1767323045000000000 c")
	f(true, formatTimestamp(1)+long+formatTimestamp(1)+long+formatTimestamp(1)+"end\r\n"+formatTimestamp(2)+long+"\r\n", "0 1 "+long+long+"end", "0 2 "+long)
	f(true, "no time\r\n"+formatTimestamp(1)+"a", "0 1 a")
}

func TestInvalidResponseReturnsError(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		if _, err := decodeAll(strings.NewReader(body), false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
	f(encodeFrame(3, "the disk is gone\n"), "the disk is gone")
	f("<html>", "unexpected EOF")
	f("<html></html>", "not in the format of a log")
	f(encodeFrame(1, formatTimestamp(1)+"a\n")[:20], "unexpected EOF")
}

func TestLineIsBounded(t *testing.T) {
	var j lineJoiner
	text, n := bytes.Repeat([]byte("x"), fragmentBytes), 0
	for i := range 200 {
		j.addFragment(fragment{time: 1, text: text, ends: i == 199}, func(l logLine) {
			n++
			if len(l.text) != maxLineBytes || !l.truncated {
				t.Errorf("line has %d bytes, cut: %v", len(l.text), l.truncated)
			}
		})
	}
	if n != 1 || j.oldestPartial() != math.MaxInt64 {
		t.Errorf("%d lines, and the next is open since %d", n, j.oldestPartial())
	}
}

// Any bytes are decoded to some lines or an error, in bounded memory, and the same however
// they arrive.
func FuzzDecode(f *testing.F) {
	for _, terminal := range []bool{true, false} {
		f.Add([]byte(encodeFrame(1, formatTimestamp(1)+"a\n")+encodeFrame(2, formatTimestamp(2)+"b")), terminal)
		f.Add([]byte(formatTimestamp(1)+"a\r\n\r\n2026-01-02T03:04:05Z b"), terminal)
	}
	f.Fuzz(func(t *testing.T, body []byte, terminal bool) {
		whole, err := decodeAll(bytes.NewReader(body), terminal)
		slow, slowErr := decodeAll(iotest.HalfReader(bytes.NewReader(body)), terminal)
		if diff := cmp.Diff(whole, slow); diff != "" || fmt.Sprint(err) != fmt.Sprint(slowErr) {
			t.Errorf("%v, %v: %s", err, slowErr, diff)
		}
		size := 0
		for _, l := range whole {
			size += len(l)
		}
		if size > len(body)+len(whole)*30 {
			t.Errorf("%d bytes became %d", len(body), size)
		}
	})
}

// splitFragments splits a line as the daemon does.
func splitFragments(text string) (out []string) {
	for len(text) > fragmentBytes {
		out, text = append(out, text[:fragmentBytes]), text[fragmentBytes:]
	}
	return append(out, text)
}

// Lines of any content and length are decoded as they were written.
func FuzzRoundTrip(f *testing.F) {
	f.Add("a\nb", uint8(1), uint16(1))
	f.Add("abc\n\nd", uint8(0), uint16(20_000))
	f.Fuzz(func(t *testing.T, text string, gap uint8, times uint16) {
		if strings.Contains(text, "\r") || len(text)*int(times) > 100_000 {
			return
		}
		var framed, plain strings.Builder
		var want []string
		for i, l := range strings.Split(text, "\n") {
			at, l := 1+int64(i)*int64(gap), strings.Repeat(l, int(times))
			list := splitFragments(l)
			for n, p := range list {
				end := ""
				if n == len(list)-1 {
					end = "\n"
				}
				framed.WriteString(encodeFrame(1, formatTimestamp(at)+p+end))
				plain.WriteString(formatTimestamp(at) + p + strings.Replace(end, "\n", "\r\n", 1))
			}
			want = append(want, fmt.Sprint("0 ", at, " ", l[:min(len(l), maxLineBytes)]))
		}
		for terminal, body := range map[bool]string{true: plain.String(), false: framed.String()} {
			if got, err := decodeAll(strings.NewReader(body), terminal); err != nil || !slices.Equal(got, want) {
				t.Errorf("terminal %v: %v %s", terminal, err, difference(got, want))
			}
		}
	})
}
