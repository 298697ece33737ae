package journal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

const cursor = "s=b579bddddc0241c681b9a3fe6ed8f2d4;i=1;b=22222222222222222222222222222222;m=f4240;t=6467f1bb68000;x=536a749dddf7a424"

func newTestCursor(source byte, number uint64) entryCursor {
	return entryCursor{source: id{source}, number: number, boot: id{9}, monotonic: number * 10, time: 1000 + number*10}
}

func TestCursorsUseSystemdFormat(t *testing.T) {
	p, err := parseCursor(cursor)
	if err != nil || p.String() != cursor || p.number != 1 || p.time != 0x6467f1bb68000 {
		t.Errorf("got %v, %v", p, err)
	}
	for _, bad := range []string{"", "s=1", "i=1;t=2", cursor[:40], "s=zz79bddddc0241c681b9a3fe6ed8f2d4" + cursor[34:]} {
		if p, err := parseCursor(bad); err == nil {
			t.Errorf("%q is read as %v", bad, p)
		}
	}
}

// A file truncated at any byte yields the position of its last complete line.
func TestPositionSurvivesACutAnywhere(t *testing.T) {
	a := position{read: []entryCursor{newTestCursor(1, 5)}}
	base := newTestCursor(1, 5)
	b := position{base: &base, read: []entryCursor{newTestCursor(1, 7), newTestCursor(2, 9)}}
	line := func(p position) []byte {
		return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(p.encode()), p.encode())
	}
	first, all := line(a), append(line(a), line(b)...)
	for cut := len(first); cut <= len(all); cut++ {
		mem := vfs.NewMem()
		if err := mem.MkdirAll("d"); err != nil {
			t.Fatal(err)
		}
		f, err := mem.Create("d/position", true)
		if err == nil {
			_, err = f.WriteAt(all[:cut], 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		want := a
		if cut == len(all) {
			want = b
		}
		s := newPositionFile(mem, "d")
		if got, err := s.load(); err != nil || !got.equal(want) {
			t.Fatalf("cut at %d: got %v, %v; want %v", cut, got, err, want)
		}
	}
}

// A kill preserves the last saved position; a power cut preserves one of the saved positions.
func TestPositionSurvivesCrashes(t *testing.T) {
	mem := vfs.NewMem()
	s := newPositionFile(mem, "d")
	if _, err := s.load(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("before the first one: %v", err)
	}
	defer s.close()
	r := rand.New(rand.NewPCG(1, 2))
	for n := range uint64(2000) {
		p := position{read: []entryCursor{newTestCursor(1, n+1)}}
		if err := s.save(p); err != nil {
			t.Fatal(err)
		}
		if content, _ := atomicfile.Read(mem, "d/position"); len(content) > 64<<10+256 {
			t.Fatalf("the file has %d bytes", len(content))
		}
		killed := newPositionFile(mem.Crash(), "d")
		if got, err := killed.load(); err != nil || !got.equal(p) {
			t.Fatalf("killed after %d: %v, %v", n+1, got, err)
		}
		cut := newPositionFile(mem.PowerCut(r), "d")
		if got, err := cut.load(); err != nil || len(got.read) != 1 || got.read[0].number > n+1 {
			t.Fatalf("power cut after %d: %v, %v", n+1, got, err)
		}
	}
}

// After a disk error, the next save retries.
func TestPositionIsSavedOnceTheDiskAllows(t *testing.T) {
	mem := vfs.NewMem()
	s := newPositionFile(mem, "d")
	full := errors.New("full")
	isFull := true
	mem.Intercept(func(vfs.Op) error {
		if isFull {
			return full
		}
		return nil
	})
	p := position{read: []entryCursor{newTestCursor(1, 1)}}
	if err := s.save(p); !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
	isFull = false
	if err := s.save(p); err != nil {
		t.Error(err)
	}
	s.close()
	if got, err := newPositionFile(mem, "d").load(); err != nil || !got.equal(p) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAlloyAndPromtailPositionsAreImported(t *testing.T) {
	want, err := parseCursor(cursor)
	if err != nil {
		t.Fatal(err)
	}
	f := func(text, key string, found, bad bool) {
		t.Helper()
		name := filepath.Join(t.TempDir(), "positions.yml")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := importPosition(name, key)
		if (err != nil) != bad || (got.base != nil) != found || (found && (*got.base != want || got.read[0] != want)) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	alloy := "positions:\n  ? path: cursor-loki.source.journal.default\n    labels: \"\"\n  : \"" + cursor + "\"\n"
	f(alloy, "loki.source.journal.default", true, false)
	f(alloy, "loki.source.journal.other", false, false)
	f("", "x", false, false)
	f("positions: [", "x", false, true)
	f("positions:\n  ? path: cursor-x\n    labels: \"\"\n  : \"123\"\n", "x", false, true)
	promtail := "positions:\n  cursor-systemd: " + cursor + "\n  /var/log/a.log: \"12\"\n"
	f(promtail, "systemd", true, false)
	f(promtail, "other", false, false)
	if got, err := importPosition(filepath.Join(t.TempDir(), "none"), "x"); err != nil || got.base != nil {
		t.Errorf("without a file: %v, %v", got, err)
	}
}

func TestUnreadableLegacyPositionIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := filepath.Join(t.TempDir(), "positions.yml")
		write := func(text string) {
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Error(err)
			}
		}
		write("positions: [")
		j := New(Config{Dir: t.TempDir(), Legacy: Legacy{File: name, Job: "systemd"}})

		time.AfterFunc(time.Minute+time.Millisecond, func() {
			if j.Status().Err == nil {
				t.Error("the unreadable file is not reported")
			}
			write("positions:\n  cursor-systemd: " + cursor + "\n")
		})

		pos, err := j.loadPosition(t.Context())
		if err != nil || pos.base == nil || j.Status().Err != nil {
			t.Errorf("got %v, %v, and the status %v", pos, err, j.Status().Err)
		}
	})
}

func TestOldImportedCursorsAreDropped(t *testing.T) {
	base := newTestCursor(1, 1)
	p := position{base: &base, read: []entryCursor{newTestCursor(1, 1), newTestCursor(2, 50)}}.dropBefore(1100)
	if !p.equal(position{read: []entryCursor{newTestCursor(2, 50)}}) {
		t.Errorf("got %v", p)
	}
}

func TestFlippedBitLeavesThePosition(t *testing.T) {
	mem := vfs.NewMem()
	want := position{read: []entryCursor{newTestCursor(1, 5), newTestCursor(2, 9)}}
	if err := newPositionFile(mem, "d").save(want); err != nil {
		t.Fatal(err)
	}

	content, _ := atomicfile.Read(mem, "d/position")
	for i := range content {
		content[i] ^= 1
		_ = atomicfile.Write(mem, "d/position", content)
		content[i] ^= 1
		if got, err := newPositionFile(mem, "d").load(); err != nil || !got.equal(want) {
			t.Fatalf("byte %d: got %v, %v", i, got, err)
		}
	}
}

func TestSourcesWithoutACursorStartAtTheOldestTime(t *testing.T) {
	f := func(cursors int, maxAge time.Duration, want uint64) {
		t.Helper()
		var p position
		for i := range cursors {
			p.read = append(p.read, newTestCursor(1, uint64(i)))
		}
		if got := p.findOldest(time.UnixMicro(50_000), maxAge); got != want {
			t.Errorf("%d cursors, max_age %v: got %d; want %d", cursors, maxAge, got, want)
		}
	}
	f(0, 0, 0)
	f(0, time.Millisecond, 49_000)
	f(2, time.Millisecond, 1010)
	f(2, time.Hour, 0)
	f(maxSources+1, time.Hour, 1010)
}
