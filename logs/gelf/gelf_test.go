package gelf

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"strings"
	"testing"
	"time"
)

func compress(t testing.TB, newWriter func(io.Writer) io.WriteCloser, text string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := newWriter(&b)
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func newGzipWriter(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }
func newZlibWriter(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) }

func TestDecompress(t *testing.T) {
	const text = `{"short_message": "x"}`
	f := func(b []byte, want string) {
		t.Helper()
		if got, err := decompress(b, nil); err != nil || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	f([]byte(text), text)
	f(compress(t, newGzipWriter, text), text)
	f(compress(t, newZlibWriter, text), text)
	f(nil, "")
	if _, err := decompress(compress(t, newGzipWriter, strings.Repeat("x", maxMessage+1)), nil); err != errTooLong {
		t.Errorf("an oversized message gives %v", err)
	}
	if _, err := decompress(compress(t, newGzipWriter, text)[:15], nil); err == nil {
		t.Error("a truncated message was accepted")
	}
}

func TestHeadersAreRead(t *testing.T) {
	f := func(text, want string, at int64) {
		t.Helper()
		m, err := parse([]byte(text))
		if got := strings.Join(m.headers[:], "|"); err != nil || got != want || m.time != at {
			t.Errorf("%s gives %q at %d, %v; want %q at %d", text, got, m.time, err, want, at)
		}
	}
	f(`{"version":"1.1","host":"shop","short_message":"x","timestamp":1385053862.3072,"level":4,"_a":1}`,
		"warning|shop|1.1|", 1385053862307200000)
	f(`{"level":"3","facility":"app","timestamp":"1385053862"}`, "error|||app", 1385053862000000000)
	f(`{"level":99,"host":null,"timestamp":-1}`, "99|||", 0)
	f(`{}`, "|||", 0)
	for _, text := range []string{"", "x", "[1]", `{"level":`} {
		if _, err := parse([]byte(text)); err == nil {
			t.Errorf("%q is a message", text)
		}
	}
}

// newChunk returns a part of the message id.
func newChunk(id, number, count byte, text string) []byte {
	return append([]byte{0x1e, 0x0f, id, 0, 0, 0, 0, 0, 0, 0, number, count}, text...)
}

func TestChunksAreReassembled(t *testing.T) {
	now := time.Unix(1000, 0)
	var c chunkAssembler
	f := func(b []byte, want string, wantLost int) {
		t.Helper()
		if got, lost := c.addChunk(b, now); string(got) != want || lost != wantLost {
			t.Errorf("got %q, %d lost; want %q, %d", got, lost, want, wantLost)
		}
	}
	f(newChunk(1, 1, 3, "b"), "", 0)
	f(newChunk(2, 0, 2, "x"), "", 0)
	f(newChunk(1, 2, 3, "c"), "", 0)
	f(newChunk(1, 2, 3, "c"), "", 0) // twice
	f(newChunk(1, 0, 3, "a"), "abc", 0)
	f(newChunk(3, 2, 2, "a"), "", 1)   // a number beyond the count
	f(newChunk(3, 0, 200, "a"), "", 1) // too many
	f([]byte{0x1e, 0x0f, 1}, "", 1)
	now = now.Add(2 * chunkTimeout)
	f(newChunk(4, 0, 1, "whole"), "whole", 1) // and message 2 expires
	if len(c.partial) != 0 || c.held != 0 {
		t.Errorf("%d messages with %d bytes are still held", len(c.partial), c.held)
	}
}

// Parts that never become messages do not fill the memory.
func TestChunkMemoryIsBounded(t *testing.T) {
	var c chunkAssembler
	lost, part := 0, strings.Repeat("x", 60<<10)
	for i := range 1000 {
		b := newChunk(byte(i), 0, 2, part)
		b[3] = byte(i >> 8)
		_, n := c.addChunk(b, time.Unix(1000, 0))
		lost += n
		if c.held > maxHeldBytes {
			t.Fatalf("%d bytes are held", c.held)
		}
	}
	if lost == 0 {
		t.Error("no message was dropped")
	}
}

func FuzzDatagrams(f *testing.F) {
	f.Add(newChunk(1, 0, 2, `{"a":`), newChunk(1, 1, 2, `1}`))
	f.Add([]byte(`{"level":1,"timestamp":1e300}`), compress(f, newZlibWriter, `{}`))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		var c chunkAssembler
		for _, datagram := range [][]byte{a, b, a} {
			if isChunk(datagram) {
				datagram, _ = c.addChunk(datagram, time.Unix(1000, 0))
			}
			if text, err := decompress(datagram, nil); err == nil {
				if m, err := parse(text); err == nil && m.time < 0 {
					t.Errorf("%q has the time %d", text, m.time)
				}
			}
		}
		if len(c.partial) > 3 || c.held < 0 || c.held > len(a)+len(b)+len(c.partial)*(partialBytes+sliceBytes*maxChunks) {
			t.Errorf("%d messages with %d bytes are held", len(c.partial), c.held)
		}
	})
}
