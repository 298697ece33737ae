package testenv

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// A skipRecorder records a skip instead of ending the test.
type skipRecorder struct {
	testing.TB
	message string
}

func (r *skipRecorder) Skipf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestOnlyAnOptInRunsIntegrationTests(t *testing.T) {
	f := func(integration, long, want string) {
		t.Helper()
		t.Setenv(variable, integration)
		t.Setenv("DIVVY_LONG", long)

		r := &skipRecorder{TB: t}
		RequireIntegration(r, "Helm")
		if r.message != want {
			t.Errorf("got the skip %q; want %q", r.message, want)
		}
	}

	f("", "", "integration test with Helm: run make ci, or set DIVVY_INTEGRATION=1")
	f("1", "", "")
	f("", "1", "")
}

// Targets such as make fuzz and make update do not check skips.
func TestMakeOptsInForEveryTarget(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(makefile), "\nexport "+variable+" := 1\n") {
		t.Errorf("the Makefile does not export %s", variable)
	}
}
