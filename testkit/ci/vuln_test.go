package ci

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyExceptionsWithReasonsPassTheVulnerabilityCheck(t *testing.T) {
	script, err := os.ReadFile("../../.ci/vuln")
	if err != nil {
		t.Fatal(err)
	}

	f := func(report string, status int, exceptions string, wantCode int, want string) {
		t.Helper()
		dir := filepath.Join(t.TempDir(), ".ci")
		write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755) }
		err := errors.Join(
			os.Mkdir(dir, 0o755),
			write("vuln", string(script)),
			write("vuln-exceptions", exceptions),
			write("go", "#!/bin/sh\necho .ci/govulncheck"),
			write("govulncheck", fmt.Sprintf("#!/bin/sh\necho '%s'\nexit %d", report, status)),
		)
		if err != nil {
			t.Fatal(err)
		}

		cmd := exec.Command(filepath.Join(dir, "vuln"))
		cmd.Env = append(cmd.Environ(), "GO=.ci/go")
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(out), want) {
			t.Errorf("got %d and %q; want %d and %q", code, out, wantCode, want)
		}
	}

	const two = "Vulnerability #1: GO-2026-1\nVulnerability #2: GO-2026-12"
	f("No vulnerabilities found.", 0, "", 0, "No vulnerabilities")
	f(two, 3, "# comment\n\nGO-2026-1 no server\nGO-2026-12 no client", 0, "excepted: GO-2026-1 no server")
	f(two, 3, "GO-2026-12 no client", 1, "GO-2026-1: update")
	f(two, 3, "GO-2026-1 no server\nGO-2026-12 ", 2, "vuln-exceptions:2:")
	f("no database", 1, "", 1, "no database")
	f("another format", 3, "", 3, "another format")
}
