package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
)

// readFleet returns the status of the fleet as d reports it.
func (d *divvy) readFleet() (f fleet.Status) {
	d.fx.t.Helper()
	_, body := d.get("/api/v0/fleet/status")
	if err := json.Unmarshal([]byte(body), &f); err != nil {
		d.fx.t.Fatalf("%v: %s", err, body)
	}
	return f
}

// Each of three nodes has a zone of its name. A rolling restart turns the locality on. Then a zone
// loses its node, which returns with the locality off.
func TestLocalityIsRolledOutAtNoSlot(t *testing.T) {
	t.Parallel()
	rollOutLocality(t, release{program: *binary})
}

// The same holds if the restart is an upgrade.
func TestLocalityIsRolledOutByAnUpgradeAtNoSlot(t *testing.T) {
	forEachRelease(t, oldestPeer, rollOutLocality)
}

// rollOutLocality starts two of the nodes with the program of old, without a locality.
func rollOutLocality(t *testing.T, old release) {
	names := []string{"a", "b", "c"}
	c := newCluster(t, len(names))
	for _, name := range names {
		d, target := c.node(name), -1
		text, err := os.ReadFile(d.path("config.alloy"))
		if err != nil {
			t.Fatal(err)
		}
		d.configure(regexp.MustCompile(`\{"__address__"`).ReplaceAllStringFunc(string(text), func(string) string {
			target++
			return fmt.Sprintf(`{"__meta_divvy_zone" = %q, "__address__"`, names[target%3])
		}))
		d.args, d.currentArgs = append(d.args, "--cluster.zone="+name), append(d.currentArgs, "--cluster.locality=zone")
	}
	c.node("a").program, c.node("b").program = old.program, old.program
	countAcross := func() (n int) {
		for target := range clusterTargets {
			if scrapes := c.fleet.Scrapes(target); scrapes[len(scrapes)-1].By != names[target%3] {
				n++
			}
		}
		return n
	}
	from := c.startAndWarmUp(names...)
	if n, f := countAcross(), c.node("c").readFleet(); n < clusterTargets/2 || fleet.SumTraffic(f.Nodes).Across == 0 {
		t.Errorf("%d targets cross zones beside older nodes, with the traffic %+v", n, fleet.SumTraffic(f.Nodes))
	}
	for _, name := range names[:2] {
		c.node(name).stop()
		c.node(name).program = ""
		c.node(name).start()
	}
	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
	if n, f := countAcross(), c.node("a").readFleet(); n > 0 || fleet.SumTraffic(f.Nodes).Across > 0 || fleet.SumTraffic(f.Nodes).Zone == 0 || len(f.Verdict) > 0 {
		t.Errorf("%d targets cross zones, with the traffic %+v and the verdict %q", n, fleet.SumTraffic(f.Nodes), f.Verdict)
	}
	if _, page := c.node("a").get("/clustering"); !strings.Contains(page, "No scrape is known to cross zones") {
		t.Error("the page does not show the traffic")
	}
	if text, _ := c.node("a").runFleet("status"); !strings.Contains(text, "\nlocality zone\n") || !regexp.MustCompile(`\nb +1 +40 +0 %`).MatchString(text) {
		t.Errorf("the status does not show the zones:\n%s", text)
	}

	at := c.node("b").kill()
	c.wait(3 * slotInterval)
	c.checkFailover("b", at)
	if n := countAcross(); n != clusterTargets/3 {
		t.Errorf("%d targets cross zones; want those of zone b", n)
	}
	back := time.Now()
	c.node("b").currentArgs = nil
	c.node("b").start()
	c.wait(2 * slotInterval)
	slots := c.collectSlotStats(back, time.Now(), anyScrape)
	c.checkNoSlots("missed", slots.missed)
	c.checkNoSlots("doubled", slots.doubled)
	c.checkNoStaleMarkers()
	if n := countAcross(); n < clusterTargets/2 {
		t.Errorf("only %d targets cross zones with the locality off", n)
	}
}
