package kubetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

// sourceRoot returns the top of the source tree.
func sourceRoot() string {
	_, file, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(file), "..", "..")
}

// buildPrograms builds the servers if they are missing or out of date, and returns their directory.
// A file lock serialises the builds of concurrent tests.
func buildPrograms(t testing.TB) string {
	t.Helper()
	dir := filepath.Join(sourceRoot(), "e2e", "kubeserver", ".cache")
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
	cmd := exec.Command("make", "-C", sourceRoot(), "--no-print-directory", "kubeserver")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("make kubeserver: %v\n%s", err, out)
	}
	return dir
}
