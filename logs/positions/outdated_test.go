package positions

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

func TestOwnPositionsYieldOnlyToChangedOnesOfAlloy(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "positions")
	f := func(offset string, wantKept bool) {
		t.Helper()
		entries := []AlloyEntry{{Path: "a", Value: offset}, {Path: "b", Value: "1"}}
		if err := errors.Join(os.WriteFile(own, nil, 0o600), WriteAlloy(vfs.OS(), filepath.Join(dir, AlloyName), entries)); err != nil {
			t.Fatal(err)
		}

		RemoveOutdated(vfs.OS(), own)
		if _, err := os.Stat(own); (err == nil) != wantKept {
			t.Errorf("at offset %s: %v", offset, err)
		}
	}

	f("5", true) // as after an upgrade
	f("5", true)
	f("9", false)
	f("9", true)
}
