package pipeline

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestLibraryDirectoryMayLookLikeAPattern(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "lib[1]")
	if err := os.CopyFS(dir, fstest.MapFS{"a.alloy": {Data: []byte("// a\n")}}); err != nil {
		t.Fatal(err)
	}

	content, err := readLibrary(dir)
	if got := string(content.files[filepath.Join(dir, "a.alloy")]); err != nil || got != "// a\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
