package cli

import (
	"bytes"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// newDivvyCmd returns a command that runs divvy with args and is killed when the test ends.
func newDivvyCmd(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), asDivvy+"=1")
	return cmd
}

// Samples scraped while the receiver was down arrive when it is back, at the latest when the demo
// ends.
func TestDemoReceiverDownLosesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	out, err := newDivvyCmd(t, "demo", "--nodes=1", "--duration=5s", "--script=0s:receiver,1s:kill,1s:stop", "--targets=5", "--series=20", "--interval=500ms").CombinedOutput()
	text := string(out)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, want := range []string{"not killed", "not stopped", " delivered=0 ", " receiver=down ", "the receiver is back", " 0 late, 0 lost.", " lines written, 0 lost, 0 doubled."} {
		if !strings.Contains(text, want) {
			t.Errorf("output lacks %q", want)
		}
	}
	if t.Failed() {
		t.Log(text)
	}
}

// If a node fails, the demo names it and the cause, and exits.
func TestDemoReportsNodeFailure(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	testenv.RequireLinux(t, "/proc")
	dir := t.TempDir()
	var out safeBuffer
	cmd := redirectDemo(dir, &out, newDivvyCmd(t, "demo", "--nodes=1"))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, waitTimeout, "the node runs", func() bool { return strings.Contains(out.String(), "node1    serves its share") })
	id, err := strconv.Atoi(findNodePIDs(t, dir)[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(id, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil || !strings.Contains(out.String(), "Error: node1 has failed (signal: killed); the end of its log:\n{") {
		t.Errorf("%v\n%s", err, out.String())
	}
}

// redirectDemo makes cmd write its files below dir and its output to out.
func redirectDemo(dir string, out *safeBuffer, cmd *exec.Cmd) *exec.Cmd {
	cmd.Env = append(cmd.Env, "TMPDIR="+dir)
	cmd.Stdout, cmd.Stderr = out, out
	return cmd
}

// However a demo exits, its nodes stop. A graceful exit also removes its files.
func TestDemoExitStopsNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	testenv.RequireLinux(t, "/proc")
	f := func(sig syscall.Signal, isGraceful bool) {
		t.Helper()
		dir := t.TempDir()
		var out safeBuffer
		cmd := redirectDemo(dir, &out, newDivvyCmd(t, "demo", "--nodes=2"))
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		waitFor(t, waitTimeout, "two nodes run", func() bool { return len(findNodePIDs(t, dir)) == 2 })
		if err := cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); (err == nil) != isGraceful {
			t.Errorf("after %s: %v\n%s", sig, err, out.String())
		}
		waitFor(t, 5*time.Second, "no node runs after "+sig.String(), func() bool { return len(findNodePIDs(t, dir)) == 0 })
		left, err := os.ReadDir(dir)
		if err != nil || (isGraceful && len(left) > 0) {
			t.Errorf("%d files are left, %v", len(left), err)
		}
	}
	f(syscall.SIGINT, true)
	f(syscall.SIGKILL, false)
}

// findNodePIDs returns the IDs of the processes whose storage path is below dir.
func findNodePIDs(t *testing.T, dir string) (ids []string) {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		line, err := os.ReadFile("/proc/" + e.Name() + "/cmdline") // empty once it has ended
		if err == nil && bytes.Contains(line, []byte("--storage.path="+dir)) {
			ids = append(ids, e.Name())
		}
	}
	return ids
}
