package vfstest

import (
	"errors"
	"io/fs"
	"os"
	"testing"
)

// CopyLiveDir copies the directory of a running program, as kill -9 would leave it. If the program
// renames or removes a file meanwhile, the copy has no state that ever existed, and begins again.
func CopyLiveDir(t testing.TB, to, from string) {
	t.Helper()
	for {
		if _, err := os.Stat(from); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}

		err := os.CopyFS(to, os.DirFS(from))
		if err == nil {
			return
		}
		if !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
}
