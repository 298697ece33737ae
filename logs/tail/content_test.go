package tail

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func TestEncodings(t *testing.T) {
	f := func(name, bom string, encode func(string) ([]byte, error)) {
		t.Helper()
		t.Run(name+bom, func(t *testing.T) {
			r := newFixture(t, Settings{Encoding: name})
			put := func(text string) {
				b, err := encode(text)
				r.must(err)
				r.write("app.log", string(b))
			}
			r.write("app.log", bom)
			put("Grüße\r\nੴ half")
			r.advance(tick)
			r.restart()
			put(" a line\n\nend\n")
			r.advance(tick)
			r.expectLines("Grüße", "ੴ half a line", "", "end")
		})
	}
	utf8 := func(s string) ([]byte, error) { return []byte(s), nil }
	wide := func(order unicode.Endianness) func(string) ([]byte, error) {
		return func(s string) ([]byte, error) {
			return unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().Bytes([]byte(s))
		}
	}
	f("", "", utf8)
	f("utf-8", "\xef\xbb\xbf", utf8)
	f("utf-16le", "", wide(unicode.LittleEndian))
	f("UTF-16BE", "", wide(unicode.BigEndian))
	f("utf-16", "", wide(unicode.LittleEndian))
	f("utf-16", "", wide(unicode.BigEndian))
	f("", "\xff\xfe", wide(unicode.LittleEndian))
	f("", "\xfe\xff", wide(unicode.BigEndian))
	f("windows-1252", "\xff\xfe", wide(unicode.LittleEndian)) // the byte-order mark overrides the name

	r := newFixture(t, Settings{Encoding: "windows-1252"})
	b, err := charmap.Windows1252.NewEncoder().String("Preis: 5 €\n")
	r.must(err)
	r.write("app.log", b)
	r.advance(tick)
	r.expectLines("Preis: 5 €")
}

func TestInvalidSettingsAreRejected(t *testing.T) {
	for _, s := range []Settings{{Encoding: "utf-99"}, {Format: "zip"}, {BadPosition: "ignore"}} {
		if err := s.Validate(); err == nil {
			t.Errorf("%+v is accepted", s)
		}
	}
}

// twoLinesInBzip2 is "one\ntwo\n".
const twoLinesInBzip2 = "425a6839314159265359a7142b77000002c180001002018480200021800c0238f51b8bb9229c2848538a15bb80"

func TestCompressedFilesAreReadOnce(t *testing.T) {
	writers := map[string]func(io.Writer) io.WriteCloser{
		"gz": func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) },
		"z":  func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) },
	}
	for format, writer := range writers {
		r := newFixture(t, Settings{Format: format, Delay: 5 * time.Second}, "a.log."+format, "plain.log")
		var b bytes.Buffer
		w := writer(&b)
		fmt.Fprint(w, lines(0, 5000), "line 5000")
		r.must(w.Close())
		r.write("a.log."+format, b.String())
		r.advance(time.Second)
		r.expectLines() // it may be incomplete
		r.advance(5 * time.Second)
		r.expectLines(upTo(5001)...)
		r.restart()
		r.advance(10 * time.Second)
		r.write("plain.log", lines(5001, 5003))
		r.advance(10 * time.Second)
		r.expectLines(upTo(5003)...)
		if len(r.files.byInode) != 1 {
			t.Errorf("%d files are open; want only the plain one", len(r.files.byInode))
		}
	}
	r := newFixture(t, Settings{Format: "bz2"}, "a.log.bz2")
	b, err := hex.DecodeString(twoLinesInBzip2)
	r.must(err)
	r.write("a.log.bz2", string(b))
	r.advance(time.Minute)
	r.advance(time.Minute)
	r.expectLines("one", "two")
}

// The lines before the corruption are delivered, and the error is reported.
func TestCorruptCompressedFile(t *testing.T) {
	r := newFixture(t, Settings{Format: "gz"}, "a.log.gz")
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	fmt.Fprint(w, lines(0, 5))
	r.must(w.Close())
	compressed := b.Bytes()
	compressed[len(compressed)-6] ^= 1 // of the checksum
	r.write("a.log.gz", string(compressed))
	r.advance(time.Minute)
	r.advance(time.Minute)
	r.expectLines(upTo(5)...)
	if problem := r.Status()[0].Problem; !strings.Contains(problem, "checksum") {
		t.Errorf("the problem is %q", problem)
	}
}

// A compressed file that a pattern happens to match must not be sent as binary lines.
func TestCompressedFilesAreSkippedByDefault(t *testing.T) {
	r := newFixture(t, Settings{}, "a.log.gz")
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	fmt.Fprint(w, lines(0, 5))
	r.must(w.Close())
	r.write("a.log.gz", b.String())
	r.advance(time.Minute)
	r.expectLines()
	if problem := r.Status()[0].Problem; !strings.Contains(problem, "decompression") {
		t.Errorf("the problem is %q", problem)
	}
}

func TestLongLinesAreCutAndMemoryIsBounded(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", "a\n"+strings.Repeat("ü", maxLine*5/2)+"\n"+strings.Repeat("x", 300_000)+"\nb\n")
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	r.advance(tick)
	got := r.sink.lines
	r.sink.lines = nil
	runtime.GC()
	runtime.ReadMemStats(&after)
	if len(got) != 8 || got[0] != "a" || strings.Join(got[1:6], "") != strings.Repeat("ü", maxLine*5/2) || len(got[6]) != 300_000 || got[7] != "b" {
		for _, line := range got {
			t.Errorf("%d bytes: %.10q", len(line), line)
		}
	}
	for _, piece := range got[1:6] {
		if len(piece) > maxLine || strings.ContainsRune(piece, '\uFFFD') {
			t.Errorf("a piece has %d bytes", len(piece))
		}
	}
	if cap(r.reader.batch.buf) > 2*maxLine {
		t.Errorf("the buffer has %d bytes", cap(r.reader.batch.buf))
	}
}

// After a truncation, a program that does not append leaves a hole of zeros before its output. The
// hole is not a line.
func TestHolesAreSkipped(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 2))
	r.advance(tick)
	f, err := os.OpenFile(r.path("app.log"), os.O_WRONLY, 0)
	r.must(err)
	defer f.Close()
	r.must(f.Truncate(0))
	_, err = f.WriteAt([]byte("line 2\nline 3\n"), 40<<20)
	r.must(err)
	r.touch("app.log")
	r.advance(tick)
	r.expectLines(upTo(4)...)
}

// A last line without a newline is sent once, when its file is deleted or has long been idle.
func TestLastLineWithoutNewline(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", "line 0\nline 1")
	r.advance(tick)
	r.advance(time.Minute)
	r.expectLines("line 0")
	r.advance(lastLineTimeout)
	r.advance(lastLineTimeout)
	r.expectLines("line 0", "line 1")
	r.restart()
	r.write("app.log", "\nline 2\nline 3")
	r.advance(tick)
	r.expectLines(upTo(3)...)
	r.remove("app.log")
	r.advance(tick)
	r.advance(deletedTimeout + time.Second)
	r.advance(time.Second)
	r.advance(time.Second)
	r.expectLines(upTo(4)...)
	if len(r.files.byInode) != 0 {
		t.Error("the deleted file is still open")
	}
}

// Deleted files stay open until they are read, up to a limit of disk space.
func TestDeletedFilesHaveALimit(t *testing.T) {
	r := newFixture(t, Settings{}, "a.log", "b.log", "c.log")
	r.checker.maxDeletedBytes = 100_000
	for i, name := range []string{"a.log", "b.log", "c.log"} {
		r.write(name, strings.Repeat(fmt.Sprintf("%s %d\n", name, i), 5000+i*1000))
	}
	r.poll(r.clock)
	for _, name := range []string{"a.log", "b.log", "c.log"} {
		r.remove(name)
	}
	r.clock = r.clock.Add(tick)
	r.Tailer.targets.lost = true
	r.poll(r.clock)
	r.readAll()
	if n := len(r.sink.lines); n != 5000+6000 {
		t.Errorf("%d lines; want those of all but the largest file", n)
	}
	if got := sumMetric(t, r, "loki_source_file_given_up_bytes_total"); got != 8*7000 {
		t.Errorf("%v bytes dropped; want %d", got, 8*7000)
	}
}
