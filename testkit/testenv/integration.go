package testenv

import (
	"os"
	"runtime"
	"testing"
)

// This file makes the tests opt-in that need more than Go and an ordinary user, so that
// plain go test passes without other programs. The Makefile opts in for all its targets.

const variable = "DIVVY_INTEGRATION"

// IsIntegrationEnabled reports whether DIVVY_INTEGRATION or DIVVY_LONG is set.
func IsIntegrationEnabled() bool {
	isLong := Pick(false, true)
	return isLong || os.Getenv(variable) != ""
}

// EnableIntegration opts in for this process and its children.
func EnableIntegration() {
	_ = os.Setenv(variable, "1") // fails only for an invalid name
}

// RequireIntegration skips a test unless integration tests are enabled. needs names the programs or
// privileges that the test needs; Require does not check that they are available.
func RequireIntegration(t testing.TB, needs string) {
	t.Helper()
	if !IsIntegrationEnabled() {
		t.Skipf("integration test with %s: run make ci, or set %s=1", needs, variable)
	}
}

// RequireLinux skips a test on other systems. needs names the feature that they lack.
func RequireLinux(t testing.TB, needs string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skipf("needs Linux, for %s", needs)
	}
}
