package tail

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

func TestTrimRotation(t *testing.T) {
	f := func(want string, names ...string) {
		t.Helper()
		for _, name := range names {
			if got := trimRotation("/var/log/" + name); got != "/var/log/"+want {
				t.Errorf("%s belongs to %s; want %s", name, got, want)
			}
		}
	}
	f("app.log", "app.log", "app.log.1", "app.log.2.gz", "app.log-20261231", "app.log-20261231.bz2", "app.log.old", "app-20261231.log", "app-2026-12-31T10-00-00.123.log.gz")
	f("0.log", "0.log", "0.log.20261231-120000", "0.log.20261231-120000.gz")
	f("worker-001.log", "worker-001.log")
	f("worker-002.log", "worker-002.log")
	f("syslog", "syslog", "syslog.1", "syslog.7.gz")
}

func openStore(disk vfs.FS, dir string) (*positionStore, error) {
	s := &positionStore{}
	return s, s.open(disk, dir, time.Now())
}

var errDead = errors.New("the process is dead")

// failAfter lets a number of disk changes succeed, tears the next write, and fails all later
// changes.
func failAfter(changes, torn int) func(vfs.Op) error {
	return func(op vfs.Op) error {
		if !op.Changes() {
			return nil
		}
		changes--
		switch {
		case changes >= 0:
			return nil
		case changes == -1 && op.Kind == vfs.Write:
			return vfs.Short{N: min(torn, op.Len), Err: errDead}
		}
		return errDead
	}
}

func (s *positionStore) formatPositions() string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
		p := s.byKey[key]
		fmt.Fprintf(&b, "%d %s %v %d %d %v\n", p.key, p.path, p.id, p.off, p.headSize, p.final)
	}
	return b.String()
}

// changeRandomly adds, drops or updates a position, as a reader does.
func (s *positionStore) changeRandomly(r *rand.Rand) {
	keys := slices.Sorted(maps.Keys(s.byKey))
	if len(keys) == 0 || r.IntN(4) == 0 {
		s.add(inode{1, r.Uint64N(20) + 1}, fmt.Sprintf("/logs/%d.log", r.IntN(9)), 1)
		return
	}
	p := s.byKey[keys[r.IntN(len(keys))]]
	switch r.IntN(8) {
	case 0:
		s.drop(p)
	case 1:
		s.setInode(p, inode{1, r.Uint64N(20) + 1})
	default:
		p.off += r.Int64N(1000)
		p.final = r.IntN(5) == 0
		s.markChanged(p)
	}
}

// After a kill before or during any write, the last saved positions are found.
func TestPositionsSurviveKillAtEachWrite(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		disk := vfs.NewMem()
		s, err := openStore(disk, "/data")
		if err != nil {
			t.Fatal(err)
		}
		disk.Intercept(failAfter(r.IntN(40), r.IntN(200)))
		saved, tried := s.formatPositions(), ""
		for err == nil {
			for range 1 + r.IntN(3) {
				s.changeRandomly(r)
			}
			if tried = s.formatPositions(); r.IntN(10) == 0 {
				err = s.rewrite()
			} else {
				err = s.save()
			}
			if err == nil {
				saved = tried
			}
		}
		next, err := openStore(disk.Crash(), "/data")
		if err != nil && !strings.Contains(err.Error(), "damaged") {
			t.Fatalf("seed %d: %v", seed, err)
		}
		// A write that returned an error may still have stored some of its positions.
		got := next.formatPositions()
		for key := range s.lastKey + 1 {
			if p := findLine(got, key); p != findLine(saved, key) && p != findLine(tried, key) {
				t.Fatalf("seed %d, key %d: found\n%s\nwant\n%s", seed, key, got, saved)
			}
		}
	}
}

// findLine returns the line of a key in the result of formatPositions, or "".
func findLine(text string, key uint64) string {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, fmt.Sprint(key, " ")) {
			return line
		}
	}
	return ""
}

// A temporarily full disk loses no position.
func TestPositionsAreWrittenWhenThereIsRoomAgain(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	disk := vfs.NewMem()
	s, _ := openStore(disk, "/data")
	for i := range 50 {
		s.changeRandomly(r)
		if i%7 < 4 {
			disk.Intercept(failAfter(0, r.IntN(100)))
		} else {
			disk.Intercept(nil)
		}
		_ = s.save()
	}
	disk.Intercept(nil)
	if err := s.save(); err != nil {
		t.Fatal(err)
	}
	next, err := openStore(disk.Crash(), "/data")
	if got, want := next.formatPositions(), s.formatPositions(); got != want {
		t.Errorf("%v: found\n%s\nwant\n%s", err, got, want)
	}
}

func TestDeletedPositionsFileIsRestored(t *testing.T) {
	disk := vfs.NewMem()
	s, _ := openStore(disk, "/data")
	s.add(inode{1, 2}, "/a.log", 0)
	if err := errors.Join(s.save(), disk.Remove("/data/positions")); err != nil {
		t.Fatal(err)
	}
	s.restoreFile()
	if next, _ := openStore(disk.Crash(), "/data"); next.formatPositions() != s.formatPositions() {
		t.Error("positions are lost")
	}
}

func TestOldPositionsArePruned(t *testing.T) {
	now := time.Unix(1e9, 0)
	s, _ := openStore(vfs.NewMem(), "/data")
	for i := range maxUnused + 10 {
		s.add(inode{1, uint64(i) + 1}, "/a.log", now.UnixNano()-int64(i))
	}
	open := s.add(inode{2, 1}, "/b.log", 0)
	s.add(inode{2, 2}, "/c.log", now.Add(-keepUnusedFor-1).UnixNano())
	s.prune(now, func(p *position) bool { return p == open })
	if len(s.byKey) != maxUnused+1 || !s.wasRead("/b.log") || s.wasRead("/c.log") {
		t.Errorf("%d positions are left; want %d", len(s.byKey), maxUnused+1)
	}
}

func FuzzReadPositions(f *testing.F) {
	disk := vfs.NewMem()
	s, _ := openStore(disk, "/data")
	r := rand.New(rand.NewPCG(1, 1))
	for range 20 {
		s.changeRandomly(r)
		_ = s.save()
	}
	b, _ := atomicfile.Read(disk, "/data/positions")
	f.Add(b)
	f.Add(b[:len(b)-3])
	f.Fuzz(func(t *testing.T, b []byte) {
		disk := vfs.NewMem()
		file, err := disk.Create("positions", true)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		s, _ := openStore(disk, ".")
		if next, err := openStore(disk, "."); err != nil || next.formatPositions() != s.formatPositions() {
			t.Errorf("%v: the positions changed when they were rewritten", err)
		}
	})
}
