package roster

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"
)

// makeNames returns n sorted names.
func makeNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("n%03d", i))
	}
	return names
}

// newMemberOf returns the roster of one of the named nodes after its first tick.
func newMemberOf(name string, names []string) *Roster {
	r := New(Config{Name: name, Addr: name + ":1", Instance: idOf(name)})
	for _, p := range names {
		if p != name {
			r.Learn(at(0), newServingEntry(p))
		}
	}
	r.Tick(at(0))
	r.Take()
	return r
}

// listWatchedByNode returns the names that each of the named nodes watches.
func listWatchedByNode(names []string) map[string][]string {
	watched := map[string][]string{}
	for _, name := range names {
		for _, e := range newMemberOf(name, names).Watched() {
			watched[name] = append(watched[name], e.Name)
		}
	}
	return watched
}

func TestSmallClusterWatchesAllPeers(t *testing.T) {
	for n := 2; n <= 16; n++ {
		if got := len(newMemberOf("n000", makeNames(n)).Watched()); got != n-1 {
			t.Errorf("%d nodes: %d are watched", n, got)
		}
	}
}

// Each node is watched by its predecessors by hash and its predecessor by name, and by no other.
func TestManyNodesWatchEachOther(t *testing.T) {
	for _, n := range []int{17, 33, 50} {
		names := makeNames(n)
		byHash := slices.Clone(names)
		slices.SortFunc(byHash, func(a, b string) int { return cmp.Compare(hashName(a), hashName(b)) })
		watched := listWatchedByNode(names)
		for i, name := range names {
			want := slices.Concat(byHash, byHash)[slices.Index(byHash, name)+1:][:hashSuccessors]
			want = append(want, names[(i+1)%n])
			slices.Sort(want)
			want = slices.Compact(want)
			if !slices.Equal(watched[name], want) {
				t.Errorf("%d nodes: %s watches %v, want %v", n, name, watched[name], want)
			}
		}
	}
}

func TestHeartbeatsReachExactlyTheWatchers(t *testing.T) {
	for _, n := range []int{16, 17, 33, 34, 80} {
		names := makeNames(n)
		watched := listWatchedByNode(names)
		for _, name := range names {
			r := newMemberOf(name, names)
			recipients := r.watch.listWatchers(at(0))
			for _, peer := range names {
				got := slices.Contains(recipients, r.table.peers.findPeer(peer, idOf(peer)))
				if got != slices.Contains(watched[peer], name) {
					t.Errorf("%d nodes: heartbeat from %s to %s: %t", n, name, peer, got)
				}
			}
		}
	}
}

func TestLargeClusterWatchesANamesake(t *testing.T) {
	r := newMemberOf("n000", makeNames(50))
	namesake := newServingEntry("n000")
	namesake.Addr, namesake.Instance = "elsewhere:1", namesake.Instance+1
	r.Learn(at(0), namesake)
	r.Tick(at(0.25))
	if got := r.Watched(); got[0].Addr != namesake.Addr || len(got) > hashSuccessors+2 {
		t.Errorf("watches %v", got)
	}
}

func TestWatchWidensForAWhileAfterAllSuccessorsDied(t *testing.T) {
	f := func(deaths int, isIsolated, wantWide bool) {
		t.Helper()
		names := makeNames(100)
		r := newMemberOf("n000", names)
		for _, l := range orderByHash("n000", r.table.peers)[:deaths] {
			r.deaths.markDown(at(1), l)
		}
		if isIsolated {
			r.contact.isolatedAt = at(1)
		}
		pulse := func(now time.Time) { r.receivePulses(now, names...) }
		r.run(1, 10, pulse)
		if got := len(r.Watched()); got > 33 != wantWide {
			t.Errorf("%d deaths, isolated %t: %d are watched", deaths, isIsolated, got)
		}
		r.run(10.25, 11, pulse)
		if got := len(r.Watched()); got > hashSuccessors+1 {
			t.Errorf("%d deaths, isolated %t: %d are still watched", deaths, isIsolated, got)
		}
	}
	f(hashSuccessors-1, false, false)
	f(hashSuccessors, false, true)
	f(hashSuccessors, true, false)
}

// findUnwatched returns the name of a peer that r does not watch.
func (r *Roster) findUnwatched() string {
	return r.table.peers[slices.IndexFunc(r.table.peers, func(l *peerState) bool { return l.watchedSince.IsZero() })].Name
}

// countActions returns the number of pending actions of one kind for each peer.
func (r *Roster) countActions(kind ActionKind) map[string]int {
	counts := map[string]int{}
	for _, a := range r.Take() {
		if a.Do == kind {
			counts[a.Peer]++
		}
	}
	return counts
}

func TestSuspicionOfAnUnwatchedPeerEndsWhenAWitnessReachesIt(t *testing.T) {
	r := newMemberOf("n000", makeNames(30))
	suspect := r.findUnwatched()
	r.GivenUp(at(0.1), suspect, idOf(suspect))
	if asked := r.countActions(Ask); len(asked) != maxWitnesses {
		t.Errorf("asked %v at first", asked)
	}
	r.Answered(at(0.2), suspect, idOf(suspect), true)
	r.run(0.25, 2, nil)
	if asked := r.countActions(Ask); len(asked) > 0 {
		t.Errorf("asked %v again", asked)
	}
}

func TestLargeClusterSyncsWithOneWatchedPeerAtATime(t *testing.T) {
	f := func(stage Stage, seconds float64) {
		t.Helper()
		r := newMemberOf("n000", makeNames(30))
		watched := r.Watched()
		for _, name := range makeNames(30)[1:] {
			r.Compare(at(0), name, Pulse{Instance: idOf(name), Clock: at(0), Digest: 2}, -1)
		}
		for now := 0.25; now <= seconds*float64(len(watched))+0.25; now += 0.25 {
			r.digests.compareDigests(at(now), stage == Joining, r.IsLarge())
		}
		got := r.countActions(Sync)
		if len(got) != len(watched) || slices.ContainsFunc(watched, func(e Entry) bool { return got[e.Name] != 1 }) {
			t.Errorf("%s: syncs %v, want one with each of the %d watched peers", stage, got, len(watched))
		}
	}
	f(Serving, 3)
	f(Joining, 0.5)
}
