package e2e

import (
	"os/exec"
	"regexp"
	"testing"
)

// One node is added, one stops and one is killed. The demo loses no data, and only the kill may
// cost a slot. The test runs the small build of make demo.
func TestDemoLosesNothingAndMissesNoSlot(t *testing.T) {
	demo := buildProgram(t, slimProgram)
	t.Parallel()
	paceStart(4)
	out, err := exec.CommandContext(t.Context(), demo, "demo", "--duration=36s",
		"--script=6s:add,16s:stop,24s:kill,28s:add", "--targets=40", "--series=20").CombinedOutput()
	text := string(out)
	if regexp.MustCompile(`targets in \d+s: \d+ missed, [1-9]\d* doubled`).MatchString(text) {
		forbidRepeat(t)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	f := func(pattern string) {
		t.Helper()
		if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
			t.Errorf("output lacks %s", pattern)
		}
	}
	f(`node1 +shows the whole fleet at http://127\.0\.0\.1:\d+/$`)
	f(`node3 +is started$`)
	f(`node4 +is started$`)
	f(`node4 +serves its share$`)
	f(`node4 +has left; its process has ended$`)
	f(`node1 +is killed`)
	f(`node1 +found dead by node[23] after `)
	f(`^\d+ slots of 40 targets in \d+s: 0 missed, 0 doubled. \d+ scrapes: \d+ delivered, 0 late, 0 lost.$`)
	f(`^[\d,]+ lines written, 0 lost, 0 doubled.$`)
	if t.Failed() {
		t.Log(text)
	}
}
