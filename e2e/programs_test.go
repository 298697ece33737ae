package e2e

import (
	"os/exec"
	"path/filepath"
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
	demoProgram         = ".cache/demo/divvy"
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
