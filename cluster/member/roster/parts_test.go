package roster

import (
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// newTestTable returns the table of the node "me" with serving peers, and an outbox for it.
func newTestTable(peers ...string) (*table, *outbox) {
	cfg := Config{Name: "me", Addr: "me:1", Instance: NewInstance(epoch, 0)}.withDefaults()
	tab := newTable(&cfg)
	for _, name := range peers {
		i, _ := tab.peers.findIndex(name, idOf(name))
		tab.insertPeer(at(-60), i, newServingEntry(name))
	}
	return tab, &outbox{cfg: &cfg, table: tab}
}

func (o *outbox) wantActions(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, a := range o.drainActions() {
		got = append(got, strings.TrimSpace(a.Do.String()+" "+a.Peer))
	}
	if !slices.Equal(got, want) {
		t.Errorf("actions are %q, want %q", got, want)
	}
}

func TestTableDigestDependsOnEntriesButNotOnTheirOrder(t *testing.T) {
	digest := func(peers ...string) uint64 {
		tab, _ := newTestTable(peers...)
		return tab.currentDigest(epoch)
	}
	ab, ba := digest("a", "b"), digest("b", "a")
	if a := digest("a"); ab != ba || ab == a {
		t.Errorf("digests are %x, %x and %x; want only the first two equal", ab, ba, a)
	}
}

func TestOutboxResendsUntilAcknowledged(t *testing.T) {
	tab, out := newTestTable("a", "b")
	out.announce(epoch)
	out.wantActions(t, "announce", "tell a", "tell b")
	out.recordAck(at(0.1), "a", idOf("a"), tab.self.Seq)
	out.resendUnacked(at(0.25))
	out.wantActions(t)
	out.resendUnacked(at(0.5))
	out.wantActions(t, "tell b")
}

func TestWatchListDropsAPeerWhenItLeaves(t *testing.T) {
	tab, _ := newTestTable("a", "b")
	tab.peers[0].Until = at(1)
	w := watchList{cfg: tab.cfg, table: tab, contact: &contactLog{}, ticks: &tickLog{}}
	for second, want := range []int{2, 1} {
		w.updateWatched(at(float64(second)))
		if len(w.watched) != want {
			t.Errorf("second %d: %d peers are watched, want %d", second, len(w.watched), want)
		}
	}
}

func TestDeathLogReportsADeathOnce(t *testing.T) {
	tab, out := newTestTable("a", "b")
	d := deathLog{cfg: tab.cfg, table: tab, outbox: out}
	d.markDown(epoch, tab.peers[0])
	d.reportDeaths(at(1), false)
	out.wantActions(t, "tell a", "tell b")
	if first, second := d.drainRecent(), d.drainRecent(); len(first) != 1 || len(second) != 0 {
		t.Errorf("deaths are %v, then %v", first, second)
	}
}

func TestDetectorRepeatsProbesUntilTheSuspectIsSeen(t *testing.T) {
	tab, out := newTestTable("a", "b")
	d := detector{cfg: tab.cfg, table: tab, outbox: out, ticks: &tickLog{}}
	d.suspectPeer(epoch, "a", idOf("a"))
	d.checkSuspects(at(0.5))
	out.wantActions(t, "ask b")
	d.checkSuspects(at(1))
	out.wantActions(t, "ask b")
	tab.peers[0].markSeen(at(1.5))
	d.checkSuspects(at(2))
	out.wantActions(t)
}

func TestLifecycleJoinsWithoutTheClockOfASilentPeer(t *testing.T) {
	tab, out := newTestTable("a")
	lc := lifecycle{cfg: tab.cfg, table: tab, outbox: out, contact: &contactLog{}}
	lc.markReady(epoch)
	lc.tryJoin(at(2.9))
	out.wantActions(t)
	lc.tryJoin(at(3))
	lc.advanceStage(at(15))
	out.wantActions(t, "announce", "tell a", "participate")
}

func TestLenderAllowsOnePendingChange(t *testing.T) {
	tab, out := newTestTable()
	ln := lender{cfg: tab.cfg, table: tab, outbox: out}
	for i, want := range []Reply{Taken, Busy, Taken} {
		now := float64(3 * i)
		if got := ln.lendTokens(at(now), at(now+5), []owner.Token{{At: owner.Key(i)}}, nil); got != want {
			t.Errorf("at %g s: the reply is %s, want %s", now, got, want)
		}
	}
}

func TestDigestSyncToleratesABriefMismatch(t *testing.T) {
	tab, out := newTestTable("a")
	tab.peers[0].watchedSince, tab.peers[0].differsSince = epoch, epoch
	s := digestSync{table: tab, outbox: out, ticks: &tickLog{}}
	s.compareDigests(at(1), false, false)
	out.wantActions(t)
	s.compareDigests(at(1.25), false, false)
	out.wantActions(t, "sync a")
}

func TestTransitionIsCountedOnce(t *testing.T) {
	tab, _ := newTestTable("a")
	tab.peers[0].Until = at(1.5)
	var c transitionCounter
	for i, want := range []int{0, 1, 1} {
		c.countTransitions(tab, at(float64(i)), at(float64(i+1)))
		if c.total != want {
			t.Errorf("second %d: %d transitions, want %d", i+1, c.total, want)
		}
	}
}
