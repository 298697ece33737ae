package e2e

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Targets with invalid responses are down, and other targets are unaffected.
func TestHostileTargetsDoNotAffectOthers(t *testing.T) {
	fx := newFixture(t, testbed.FleetConfig{Targets: 20, Series: 100})
	hostile := []testbed.Mode{
		{Kind: testbed.Down}, {Kind: testbed.Failing}, {Kind: testbed.Drip}, {Kind: testbed.Endless},
		{Kind: testbed.Bomb}, {Kind: testbed.Garbage}, {Kind: testbed.OK, Delay: 5 * time.Second},
	}
	for n, m := range hostile {
		fx.fleet.SetMode(n, m)
	}
	fx.fleet.SetMode(len(hostile), testbed.Mode{Kind: testbed.Shuffled})
	fx.fleet.SetMode(len(hostile)+1, testbed.Mode{Kind: testbed.Churn})
	d := fx.newDivvy()
	d.start()
	fx.wait(10 * time.Second)
	peak := d.readPeakMemory()
	t.Logf("memory rose to %d MiB", peak)
	if peak > 300 && !*racy { // the race detector multiplies it
		t.Error("peak memory exceeds 300 MiB")
	}
	d.stop()
	fx.checkComplete(100)

	up := fx.listUpSamples()
	for n := range 20 {
		name := fmt.Sprintf("t%04d", n)
		if len(up[name]) < 8 {
			t.Errorf("up of %s came %d times in 10 s", name, len(up[name]))
			continue
		}
		for _, p := range up[name] {
			if n < len(hostile) && p.V != 0 {
				t.Errorf("up of %s is %g", name, p.V)
			}
		}
		if scrapes := len(fx.fleet.Scrapes(n)); n >= len(hostile) && scrapes < 8 {
			t.Errorf("%s was scraped %d times in 10 s", name, scrapes)
		}
	}
}

// readPeakMemory returns the peak resident memory of the process, in MiB.
func (d *divvy) readPeakMemory() int {
	d.fx.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid))
	if err != nil {
		d.fx.t.Skip(err)
	}
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	n, _ := strconv.Atoi(strings.Fields(rest)[0])
	return n / 1024
}
