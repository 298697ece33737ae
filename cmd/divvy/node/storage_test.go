package node

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A relative storage path never begins at /, where services and containers start.
func TestRelativeStoragePathIsNotBelowRoot(t *testing.T) {
	f := func(path, wd, legacyDir, want string) {
		t.Helper()
		if got := storageDir(path, wd, func(dir string) bool { return dir == legacyDir }); got != want {
			t.Errorf("storageDir(%q) in %s = %q; want %q", path, wd, got, want)
		}
	}
	f("data-divvy/", "/home/me", "", "data-divvy/")
	f("data-divvy/", "/", "", "/var/lib/divvy/data-divvy")
	f("../data", "/", "", "/var/lib/divvy/data")
	f("/data", "/", "", "/data")
	f("data-divvy/", "/", "/data-divvy", "data-divvy/") // of an earlier build; it may hold samples
}

// A misconfigured storage path prevents the start, and the error names the remedies.
func TestStoragePathThatCannotBeMadeStopsTheStart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t.TempDir())
	cfg.StoragePath = filepath.Join(file, "data")
	_, err := Open(cfg, "any.alloy", io.Discard)
	if err == nil {
		t.Fatal("divvy has started")
	}
	for _, part := range []string{file, "--storage.path", "--storage.required=false"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q does not name %s", err, part)
		}
	}
}

func TestDiskFaultDiffersFromMisconfiguration(t *testing.T) {
	existing := t.TempDir()
	missing := filepath.Join(existing, "missing")
	f := func(dir string, err error, want bool) {
		t.Helper()
		if got := isDiskFault(dir, &os.PathError{Op: "open", Path: dir, Err: err}); got != want {
			t.Errorf("%v, directory there: %v: got %v", err, dir == existing, got)
		}
	}
	f(existing, syscall.ENOSPC, true)
	f(missing, syscall.ENOSPC, true)
	f(existing, syscall.EROFS, true)
	f(missing, syscall.EROFS, false) // as in a container with a read-only root
	f(existing, syscall.EACCES, false)
	f(missing, syscall.ENOTDIR, false)
}

// The lock of a running divvy is an error, whether storage is required or not.
func TestStorageInUseIsAlwaysAnError(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	first, err := lockStorage(dir, true, log)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	for _, required := range []bool{true, false} {
		if _, err := lockStorage(dir, required, log); !errors.Is(err, errStorageInUse) {
			t.Errorf("required %v: %v", required, err)
		}
	}
}
