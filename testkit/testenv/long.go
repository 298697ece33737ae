// Package testenv decides which tests run, and in which size: short in make test, normal in make ci,
// and long in make long. make long sets the environment variable DIVVY_LONG, and runs every package
// that calls Pick or RequireLong.
package testenv

import (
	"os"
	"testing"
)

// IsShort reports whether -short is set, for a test that then does less. It marks the test, so
// that make ci runs it in full. A test that is skipped needs no mark.
func IsShort(t testing.TB) bool {
	if !testing.Short() {
		return false
	}
	t.Attr("size", "short")
	return true
}

// Pick returns full in make long, and quick otherwise. It chooses amounts, such
// as seeds and durations, and never the limit that a test asserts.
func Pick[T any](quick, full T) T {
	if os.Getenv("DIVVY_LONG") != "" {
		return full
	}
	return quick
}

// RequireLong skips a test outside make long. A shorter test of the same property must stay in make ci.
func RequireLong(t testing.TB) {
	t.Helper()
	if Pick(true, false) {
		t.Skip("runs in make long, or with DIVVY_LONG=1")
	}
}
