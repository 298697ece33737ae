package vfs_test

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"path"
	"syscall"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/base/vfs/vfstest"
)

func TestOSConformance(t *testing.T) { vfstest.TestFS(t, vfs.OS(), path.Join(t.TempDir(), "d")) }

func TestMemConformance(t *testing.T) { vfstest.TestFS(t, vfs.NewMem(), "d") }

// newDiskWithFile returns a Mem with a file "f" that holds synced, and then written.
func newDiskWithFile(t *testing.T, synced, written string) (*vfs.Mem, vfs.File) {
	t.Helper()
	m := vfs.NewMem()
	f, err := m.Create("f", true)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte(synced), 0)
	if err := errors.Join(err, f.Sync(), m.SyncDir(".")); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte(written), int64(len(synced))); err != nil {
		t.Fatal(err)
	}
	return m, f
}

// readContent returns the content of a file, or "" if it does not exist.
func readContent(t *testing.T, m *vfs.Mem, name string) string {
	t.Helper()
	f, err := m.Open(name)
	if err != nil {
		return ""
	}
	n, _ := f.Size()
	b := make([]byte, n)
	_, _ = f.ReadAt(b, 0)
	return string(b)
}

func TestCrashKeepsWrittenData(t *testing.T) {
	m, f := newDiskWithFile(t, "safe", " and sound")
	c := m.Crash()
	if _, err := f.WriteAt([]byte("X"), 0); err != nil {
		t.Fatal(err)
	}
	if got := readContent(t, c, "f"); got != "safe and sound" {
		t.Errorf("after the crash: %q", got)
	}
}

func TestCrashReleasesLocks(t *testing.T) {
	m := vfs.NewMem()
	if _, err := m.Lock("lock"); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Crash().Lock("lock"); err != nil {
		t.Error(err)
	}
}

func TestPowerCutKeepsSyncedData(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(200) {
		m, _ := newDiskWithFile(t, "safe", "-new")
		got := readContent(t, m.PowerCut(rand.New(rand.NewPCG(seed, 0))), "f")
		if len(got) < 4 || got[:4] != "safe" {
			t.Fatalf("seed %d: %q", seed, got)
		}
		seen[got] = true
	}
	for _, want := range []string{"safe", "safe-new", "safe-n", "safe\x00\x00\x00\x00"} {
		if !seen[want] {
			t.Errorf("a power cut never left %q", want)
		}
	}
}

func TestPowerCutMayUndoNames(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(200) {
		m, _ := newDiskWithFile(t, "x", "")
		if err := m.Rename("f", "g"); err != nil {
			t.Fatal(err)
		}
		c := m.PowerCut(rand.New(rand.NewPCG(seed, 0)))
		names, err := c.List(".")
		if err != nil || len(names) != 1 || readContent(t, c, names[0]) != "x" {
			t.Fatalf("seed %d: a rename left %q, %v", seed, names, err)
		}
		seen[names[0]] = true
	}
	if !seen["f"] || !seen["g"] {
		t.Errorf("saw only %v", seen)
	}
}

func TestShortWriteLeavesPrefix(t *testing.T) {
	m, f := newDiskWithFile(t, "", "")
	m.Intercept(func(op vfs.Op) error {
		if op.Kind == vfs.Write {
			return vfs.Short{N: 2, Err: syscall.ENOSPC}
		}
		return nil
	})
	n, err := f.WriteAt([]byte("abcdef"), 0)
	if n != 2 || !errors.Is(err, syscall.ENOSPC) || readContent(t, m, "f") != "ab" {
		t.Errorf("wrote %d, %v; file holds %q", n, err, readContent(t, m, "f"))
	}
}

func TestDeletedDirectoryLeavesOpenFiles(t *testing.T) {
	m := vfs.NewMem()
	if err := m.MkdirAll("a/b"); err != nil {
		t.Fatal(err)
	}
	f, err := m.Create("a/b/f", true)
	if err != nil {
		t.Fatal(err)
	}
	m.RemoveAll("a")
	if _, err := f.WriteAt([]byte("x"), 0); err != nil {
		t.Error(err)
	}
	if there, err := f.Named("a/b/f"); there || err != nil {
		t.Errorf("the file has its name: %v, %v", there, err)
	}
	if _, err := m.List("a/b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("list the directory: %v", err)
	}
}
