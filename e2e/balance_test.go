package e2e

import (
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Five nodes share targets, one of which is half of a node's share. They lend targets to each other
// until no node has more than 1.05 times the mean load. No slot is missed, even while nodes join,
// leave and restart with -changes. Killing the owner of the heavy target overloads no node.
func TestLoadIsEvenedOutWithoutCostingASlot(t *testing.T) {
	t.Parallel()
	u := newUnevenCluster(t, 6)
	u.configureNodes([]string{"a", "b", "c", "d", "e", "f"})
	names := []string{"a", "b", "c", "d", "e"}
	from := u.join(names...)
	u.awaitEvenLoad(names...)
	if *changes {
		names = u.changeMembers()
		u.awaitEvenLoad(names...)
	}
	u.checkSlots(from, anyKey)

	largest := u.backend.listArrivals("t0")
	victim := largest[len(largest)-1].by
	at := u.node(victim).kill()
	names = u.listRunning()
	var worst float64
	u.waitUntil(time.Minute, "survivors have scraped all targets", func() bool {
		worst = u.measureImbalance(names...)
		return !math.IsInf(worst, 1)
	})
	t.Logf("after the death of %s the busiest has %.2f times the new mean", victim, worst)
	if worst > 1.6 {
		t.Error("the busiest node is overloaded")
	}
	u.wait(unevenInterval)
	u.join(victim) // delivers its queue
	u.checkSlots(at.Add(unevenInterval+5*time.Second), anyKey)
	gap, target := u.findLongestGap(at)
	t.Logf("%s was not scraped for %s", target, gap)
	if gap > unevenInterval+5*time.Second+250*time.Millisecond {
		t.Error("the gap is too long")
	}
}

// changeMembers adds, removes and restarts nodes one by one. It returns the remaining nodes.
func (u *unevenCluster) changeMembers() []string {
	u.t.Helper()
	u.join("f")
	u.leave("b")
	for _, name := range u.listRunning() {
		u.restart(name, "")
	}
	return u.listRunning()
}

// Three nodes of a release have evened out their load. They are upgraded one by one
// and rolled back. No slot is missed or doubled, and the loans survive both ways.
func TestRollingUpgradeWithLoansCostsNoSlot(t *testing.T) {
	testenv.RequireLong(t)
	forEachRelease(t, oldestPeer, upgradeWithLoans)
}

func upgradeWithLoans(t *testing.T, old release) {
	u := newUnevenCluster(t, 3)
	names := []string{"a", "b", "c"}
	u.configureNodes(names)
	for _, name := range names {
		u.node(name).program = old.program
	}
	from := u.join(names...)
	u.waitForEvenLoans(names...)
	for _, program := range []string{"", old.program} {
		for _, name := range names {
			u.restart(name, program)
		}
		if u.countLoans(names...) == 0 {
			t.Error("the restarts have ended all loans")
		}
	}
	u.wait(unevenInterval)
	u.checkSlots(from, anyKey)
}

// A ckit node, as in Alloy, joins nodes that have loans. It gets its share, which no other node
// scrapes, and each remaining target is scraped once.
func TestCkitNodeEndsLoansAndCostsNoSlot(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()
	u := newUnevenCluster(t, 3)
	names := []string{"a", "b", "c"}
	u.configureNodes(names)
	from := u.join(names...)
	u.waitForEvenLoans(names...)
	u.checkSlots(from, anyKey)
	foreign := startCkit(t, u.host+":22400", "z", u.addrs...)
	u.waitUntil(membershipTimeout, "all nodes take part", func() bool {
		return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(u.node(name).listParticipants(), "z") })
	})
	u.wait(unevenInterval) // ckit's changes have no effective time
	settled := time.Now()
	u.waitUntil(2*time.Minute, "the balancer reports why it is paused", func() bool {
		u.wait(time.Second)
		return strings.Contains(u.fetchPauseReason(names...), "z does not support loans")
	})
	if n := u.countLoans(names...); n > 0 {
		t.Errorf("%d loans although a node does not support loans", n)
	}
	u.wait(3 * unevenInterval)
	others := u.fetchOwnedKeys(foreign, "z")
	u.checkSlots(settled, func(key owner.Key) bool { return !others[key] })
}

// fetchOwnedKeys returns the keys that the named node owns, according to the ckit node at addr.
func (u *unevenCluster) fetchOwnedKeys(addr, name string) map[owner.Key]bool {
	u.t.Helper()
	var text strings.Builder
	keys := slices.Sorted(maps.Values(u.keys))
	for _, key := range keys {
		fmt.Fprintf(&text, "%x\n", uint64(key))
	}
	resp, err := http.Post("http://"+addr+"/owners", "", strings.NewReader(text.String()))
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	if err != nil {
		u.t.Fatal(err)
	}
	owned := map[owner.Key]bool{}
	for i, ownerName := range strings.Fields(string(response)) {
		owned[keys[i]] = ownerName == name
	}
	return owned
}
