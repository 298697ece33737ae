package lists

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDeniedDirectoryIsFound(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	if err := os.Mkdir(secret, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := os.ReadDir(secret); err == nil {
		t.Skip("this user may read all directories")
	}

	f := func(pattern string, want bool) {
		t.Helper()
		if err := findDeniedPath(filepath.Join(dir, pattern)); (err != nil) != want {
			t.Errorf("%s: got %v", pattern, err)
		}
	}

	f("secret/*.json", true)
	f("secret/a.json", true)
	f("*/sub/*.json", true)
	f("*.json", false)
	f("absent/*.json", false)
}
