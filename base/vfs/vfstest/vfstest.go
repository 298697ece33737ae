// Package vfstest is the conformance suite for implementations of vfs.FS.
package vfstest

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

// TestFS tests fsys in the directory dir. dir must not exist, but its parent must.
func TestFS(t *testing.T, fsys vfs.FS, dir string) {
	s := suite{T: t, fs: fsys, dir: path.Join(dir, "deep")}
	t.Run("MissingPathsAreErrNotExist", func(t *testing.T) { s.withTest(t).testMissingPaths() })

	s.requireNoError(fsys.MkdirAll(s.dir))
	s.requireNoError(fsys.MkdirAll(s.dir))

	t.Run("WritesAreReadBackThroughAnyFile", func(t *testing.T) { s.withTest(t).testReadBack() })
	t.Run("ExclusiveCreateRejectsExistingFile", func(t *testing.T) { s.withTest(t).testExclusiveCreate() })
	t.Run("NamesFollowRenameAndRemove", func(t *testing.T) { s.withTest(t).testRenameAndRemove() })
	t.Run("RemovedFileIsReadable", func(t *testing.T) { s.withTest(t).testRemovedFile() })
	t.Run("NamedFollowsRenameAndRemove", func(t *testing.T) { s.withTest(t).testNamed() })
	t.Run("ClosedFileFails", func(t *testing.T) { s.withTest(t).testClosedFile() })
	t.Run("LockHasOneHolder", func(t *testing.T) { s.withTest(t).testLock() })
	t.Run("LockIsLostWithItsFile", func(t *testing.T) { s.withTest(t).testDeletedLock() })
}

// suite is a test with a file system.
type suite struct {
	*testing.T
	fs  vfs.FS
	dir string
}

func (s suite) withTest(t *testing.T) suite {
	s.T = t
	return s
}

func (s suite) path(name string) string { return path.Join(s.dir, name) }

func (s suite) requireNoError(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s suite) requireErrorIs(err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Fatalf("error is %v; want %v", err, want)
	}
}

// writeFile writes a file and closes it.
func (s suite) writeFile(name, content string) {
	s.Helper()
	f, err := s.fs.Create(s.path(name), true)
	s.requireNoError(err)

	_, err = f.WriteAt([]byte(content), 0)
	s.requireNoError(err)
	s.requireNoError(f.Sync())
	s.requireNoError(f.Close())
	s.requireNoError(s.fs.SyncDir(s.dir))
}

// checkContent fails the test if f does not hold want.
func (s suite) checkContent(f vfs.File, want string) {
	s.Helper()
	n, err := f.Size()
	s.requireNoError(err)

	b := make([]byte, n)
	_, err = f.ReadAt(b, 0)
	if err != io.EOF {
		s.requireNoError(err)
	}
	if string(b) != want {
		s.Fatalf("file holds %q; want %q", b, want)
	}
}

func (s suite) testMissingPaths() {
	_, err := s.fs.List(s.dir)
	s.requireErrorIs(err, fs.ErrNotExist)

	_, err = s.fs.Create(s.path("a"), false)
	s.requireErrorIs(err, fs.ErrNotExist)

	_, err = s.fs.Open(s.path("a"))
	s.requireErrorIs(err, fs.ErrNotExist)
	s.requireErrorIs(s.fs.Rename(s.path("a"), s.path("b")), fs.ErrNotExist)
	s.requireErrorIs(s.fs.Remove(s.path("a")), fs.ErrNotExist)

	_, err = s.fs.Lock(s.path("lock"))
	s.requireErrorIs(err, fs.ErrNotExist)
}

func (s suite) testReadBack() {
	f, err := s.fs.Create(s.path("rw"), true)
	s.requireNoError(err)
	other, err := s.fs.Open(s.path("rw"))
	s.requireNoError(err)

	write := func(text string, off int64, want string) {
		s.Helper()
		n, err := f.WriteAt([]byte(text), off)
		s.requireNoError(err)
		if n != len(text) {
			s.Fatalf("wrote %d of %d bytes", n, len(text))
		}
		s.checkContent(f, want)
		s.checkContent(other, want)
	}

	write("hello", 0, "hello")
	write(" you", 5, "hello you")
	write("J", 0, "Jello you")
	write("!", 12, "Jello you\x00\x00\x00!") // a hole reads as zeros

	_, err = other.WriteAt([]byte("x"), 0)
	if err == nil {
		s.Fatal("wrote through a file that was opened for reading")
	}

	b := make([]byte, 4)
	n, err := f.ReadAt(b, 11)
	if n != 2 || err != io.EOF || !bytes.Equal(b[:n], []byte("\x00!")) {
		s.Fatalf("read at the end: %d, %v, %q", n, err, b)
	}
	if n, err := f.ReadAt(b, 99); n != 0 || err != io.EOF {
		s.Fatalf("read past the end: %d, %v", n, err)
	}

	s.requireNoError(f.Sync())
	s.requireNoError(errors.Join(f.Close(), other.Close(), s.fs.Remove(s.path("rw"))))
}

func (s suite) testExclusiveCreate() {
	s.writeFile("f", "old")

	_, err := s.fs.Create(s.path("f"), true)
	s.requireErrorIs(err, fs.ErrExist)

	f, err := s.fs.Create(s.path("f"), false)
	s.requireNoError(err)
	s.checkContent(f, "old")
	s.requireNoError(errors.Join(f.Close(), s.fs.Remove(s.path("f"))))
}

func (s suite) testRenameAndRemove() {
	list := func(want ...string) {
		s.Helper()
		names, err := s.fs.List(s.dir)
		s.requireNoError(err)
		if !slices.Equal(names, want) {
			s.Fatalf("directory holds %q; want %q", names, want)
		}
	}

	list()
	s.writeFile("b", "B")
	s.writeFile("a", "A")
	list("a", "b")

	s.requireNoError(s.fs.Rename(s.path("a"), s.path("c")))
	list("b", "c")
	s.requireNoError(s.fs.Rename(s.path("c"), s.path("b"))) // replaces
	list("b")

	f, err := s.fs.Open(s.path("b"))
	s.requireNoError(err)
	s.checkContent(f, "A")
	s.requireNoError(errors.Join(f.Close(), s.fs.Remove(s.path("b"))))
	list()
}

func (s suite) testRemovedFile() {
	s.writeFile("f", "still here")
	f, err := s.fs.Open(s.path("f"))
	s.requireNoError(err)

	s.requireNoError(s.fs.Remove(s.path("f")))
	s.checkContent(f, "still here")
	s.requireNoError(f.Close())
}

// checkNamed fails the test unless Named returns want.
func (s suite) checkNamed(name string, to vfs.Handle, want bool) {
	s.Helper()
	got, err := to.Named(s.path(name))
	s.requireNoError(err)
	if got != want {
		s.Fatalf("%s refers to the open file: %v; want %v", name, got, want)
	}
}

func (s suite) testNamed() {
	s.writeFile("f", "first")
	f, err := s.fs.Open(s.path("f"))
	s.requireNoError(err)

	s.checkNamed("f", f, true)
	s.checkNamed("g", f, false)
	s.checkNamed("missing/f", f, false)

	s.requireNoError(s.fs.Rename(s.path("f"), s.path("g")))
	s.checkNamed("f", f, false)
	s.checkNamed("g", f, true)

	s.requireNoError(s.fs.Remove(s.path("g")))
	s.checkNamed("g", f, false)

	s.writeFile("g", "second") // another file
	s.checkNamed("g", f, false)
	s.requireNoError(errors.Join(f.Close(), s.fs.Remove(s.path("g"))))
}

func (s suite) testClosedFile() {
	f, err := s.fs.Create(s.path("f"), true)
	s.requireNoError(err)
	s.requireNoError(f.Close())

	_, err = f.WriteAt([]byte("x"), 0)
	s.requireErrorIs(err, fs.ErrClosed)
	_, err = f.ReadAt(make([]byte, 1), 0)
	s.requireErrorIs(err, fs.ErrClosed)
	s.requireErrorIs(f.Sync(), fs.ErrClosed)
	s.requireErrorIs(f.Close(), fs.ErrClosed)

	s.requireNoError(s.fs.Remove(s.path("f")))
}

func (s suite) testLock() {
	a, err := s.fs.Lock(s.path("lock"))
	s.requireNoError(err)
	_, err = s.fs.Lock(s.path("lock"))
	s.requireErrorIs(err, vfs.ErrLocked)

	s.requireNoError(a.Close())
	b, err := s.fs.Lock(s.path("lock"))
	s.requireNoError(err)
	s.requireNoError(b.Close())
}

func (s suite) testDeletedLock() {
	a, err := s.fs.Lock(s.path("lock"))
	s.requireNoError(err)
	s.checkNamed("lock", a, true)

	s.requireNoError(s.fs.Remove(s.path("lock")))
	s.checkNamed("lock", a, false)

	b, err := s.fs.Lock(s.path("lock"))
	s.requireNoError(err)
	s.checkNamed("lock", b, true)

	s.requireNoError(a.Close()) // does not release b
	_, err = s.fs.Lock(s.path("lock"))
	s.requireErrorIs(err, vfs.ErrLocked)
	s.requireNoError(b.Close())
}
