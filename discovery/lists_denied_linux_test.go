package discovery

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDeniedDirectoryIsFound(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	if err := os.Mkdir(secret, 0); err != nil {
		t.Fatal(err)
	}

	// Root may read all directories. The thread stays locked, so it ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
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
