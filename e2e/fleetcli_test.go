package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/simulate"
	"github.com/divvy-collector/divvy/fleet/targets"
)

// runFleet runs divvy fleet against d and returns its output and exit code.
func (d *divvy) runFleet(args ...string) (text string, code int) {
	d.fx.t.Helper()
	cmd := exec.Command(*binary, append([]string{"fleet"}, args...)...)
	cmd.Env = append(cmd.Environ(), "DIVVY_ADDR="+d.addr)
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		d.fx.t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// checkFleetOutput fails the test unless divvy fleet exits with code and its output matches each
// pattern.
func (d *divvy) checkFleetOutput(code int, args string, patterns ...string) (text string) {
	d.fx.t.Helper()
	text, got := d.runFleet(strings.Fields(args)...)
	if got != code {
		d.fx.t.Errorf("fleet %s ends with %d; want %d\n%s", args, got, code, text)
	}
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(text) {
			d.fx.t.Errorf("fleet %s does not print %s:\n%s", args, p, text)
		}
	}
	return text
}

// decodeFleetOutput runs divvy fleet with --json and decodes the output into v.
func (d *divvy) decodeFleetOutput(v any, args ...string) {
	d.fx.t.Helper()
	text, _ := d.runFleet(append(args, "--json")...)
	if err := json.Unmarshal([]byte(text), v); err != nil {
		d.fx.t.Fatalf("fleet %v: %v\n%s", args, err, text)
	}
}

// fetchShares returns how many targets each node owns, according to d.
func (d *divvy) fetchShares() map[string]int {
	d.fx.t.Helper()
	var page targets.Page
	d.decodeFleetOutput(&page, "targets", "--limit", "0")
	shares := map[string]int{}
	for _, p := range page.Targets {
		shares[p.Owner]++
	}
	return shares
}

// divvy fleet gives the same report through every node, and its owners match the targets' records.
// simulate correctly predicts the effect of a kill.
func TestCommandLineReportsTheWholeFleet(t *testing.T) {
	c, _ := startCluster(t, "a", "b", "c")
	c.wait(slotInterval)
	scraped := c.findOwnersAt(time.Now())
	for _, name := range []string{"a", "b", "c"} {
		d := c.node(name)
		d.checkFleetOutput(0, "status", fmt.Sprintf(`^all is well: 3 nodes, %d targets, each scraped once$`, clusterTargets),
			`^a  +serving  .* ago`, `^b  +serving  .* ago`, `^c  +serving  .* ago`)
		d.checkFleetOutput(0, "coverage", fmt.Sprintf(`^prometheus\.scrape\.fleet +%d +0 +0$`, clusterTargets))
		d.checkFleetOutput(0, "targets --limit 1", fmt.Sprintf(`^%d targets; the first 1 are shown`, clusterTargets))
		if got, want := d.fetchShares(), countOwned(scraped, "a"); got["a"] != want || got["a"]+got["b"]+got["c"] != clusterTargets {
			t.Errorf("%s reports the shares %v, but a scraped %d targets", name, got, want)
		}
	}
	a := c.node("a")
	for target, node := range scraped {
		a.checkFleetOutput(0, "owner "+target, "is scraped by "+node+"$", "^  known on +a, b and c$")
		break
	}
	a.checkFleetOutput(1, "owner nobody:1", "^no node knows a target nobody:1")
	a.checkFleetOutput(2, "targets -l {", `selector \{: the closing brace is missing`)

	var predicted simulate.Result
	a.decodeFleetOutput(&predicted, "simulate", "--events", "0s:kill:b")
	b := c.node("b")
	b.kill()
	b.checkFleetOutput(2, "status", "connection refused; start divvy there")
	c.waitUntil(10*time.Second, "the death of b is the only problem", func() bool {
		text, code := a.runFleet("status")
		return code == 1 && strings.HasPrefix(text, "1 thing is wrong:") && strings.Contains(text, "b died")
	})
	after := map[string]int{}
	for _, s := range predicted.Steps[0].After.Shares {
		after[s.Name] = s.Targets
	}
	c.waitUntil(5*time.Second, fmt.Sprintf("the shares match the prediction %v", after), func() bool {
		return maps.Equal(a.fetchShares(), after)
	})

	c.node("c").signal(syscall.SIGSTOP)
	silent := regexp.MustCompile(`^\d+ things? (is|are) wrong:\n(?s:.*)\nc +silent\n$`)
	c.waitUntil(5*time.Second, "c is reported as unresponsive", func() bool {
		text, code := a.runFleet("status")
		return code == 1 && silent.MatchString(text)
	})
	c.node("c").signal(syscall.SIGCONT)
}
