package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Programs that tests run beside divvy, as targets of the Makefile.
const (
	prometheusProgram   = ".cache/prometheus"
	victoriaLogsProgram = ".cache/victoria-logs"
	kubeStateProgram    = ".cache/kube-state-metrics"
	ckitProgram         = ".cache/ckit"
	profiledProgram     = ".cache/profiled"
	slimProgram         = "divvy-slim"
	customProgram       = ".cache/custom"
)

// buildMu keeps two tests from building the same program at once.
var buildMu sync.Mutex

// buildProgram returns the path of a program, and builds it if it is missing or
// outdated. A failed build fails the test. make builds all programs before the
// first test, so that these builds do not delay scrapes.
func buildProgram(t *testing.T, target string) string {
	t.Helper()
	requireBinary(t)
	buildMu.Lock()
	defer buildMu.Unlock()
	if out, err := exec.Command("make", "-C", "..", target).CombinedOutput(); err != nil {
		t.Fatalf("make %s: %v\n%s", target, err, out)
	}
	path, err := filepath.Abs(filepath.Join("..", target))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// startCkit runs e2e/ckit until the test ends, and returns its address.
func startCkit(t *testing.T, listen, name string, join ...string) string {
	t.Helper()
	program := buildProgram(t, ckitProgram)
	cmd := exec.Command(program, "-name", name, "-listen", listen, "-join", strings.Join(join, ","))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("%s does not start: %v", name, err)
	}
	return strings.TrimSpace(line)
}
