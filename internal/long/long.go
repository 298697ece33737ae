// Package long lets a test do more in make long than in make test. make long
// sets the environment variable DIVVY_LONG, and runs every package that imports
// this one.
package long

import (
	"os"
	"testing"
)

// Pick returns full in make long, and quick otherwise. It chooses amounts, such
// as seeds and durations, and never the limit that a test asserts.
func Pick[T any](quick, full T) T {
	if os.Getenv("DIVVY_LONG") != "" {
		return full
	}
	return quick
}

// Require skips a test outside make long. A shorter test of the same property must stay in make
// test.
func Require(t testing.TB) {
	t.Helper()
	if Pick(true, false) {
		t.Skip("runs in make long, or with DIVVY_LONG=1")
	}
}
