package kubetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// findSourceRoot returns the top of the source tree. A test runs in the directory of its package.
func findSourceRoot(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}

	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "e2e", "kubeserver")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run in divvy's source tree")
	return ""
}

// buildPrograms builds the servers if they are missing or out of date, and returns their directory.
// A file lock serialises the builds of concurrent tests.
func buildPrograms(t testing.TB) string {
	t.Helper()
	root := findSourceRoot(t)
	dir := filepath.Join(root, "e2e", "kubeserver", ".cache")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	lock, err := os.Create(filepath.Join(dir, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close() // unlocks
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("make", "-C", root, "--no-print-directory", "kubeserver")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("make kubeserver: %v\n%s", err, out)
	}
	return dir
}
