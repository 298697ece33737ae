package turn

import (
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// newOrder returns the Order of a long-running process.
func newOrder() *Order {
	return &Order{Begun: noon.Add(-24 * time.Hour), Window: time.Hour, Patience: 10 * time.Minute}
}

// The oldest data is sent first, and is overtaken by maxLead at most.
func TestLeadOverOldestHeadIsBounded(t *testing.T) {
	f := func(desc string, head time.Duration, peers map[string]time.Duration, until time.Duration, waits string) {
		t.Helper()
		o := newOrder()
		for name, age := range peers {
			o.Hear(name, noon.Add(-age), noon)
		}
		s := o.Look(noon.Add(-head), noon)
		if s.For != waits || until == 0 != s.Until.IsZero() || (until != 0 && !s.Until.Equal(noon.Add(-until))) {
			t.Errorf("%s: up to %s, for %q; want %s, for %q", desc, s.Until, s.For, noon.Add(-until), waits)
		}
	}
	type heads = map[string]time.Duration
	f("no peer is behind", 3*time.Hour, nil, 0, "")
	f("another one is far behind", time.Minute, heads{"a": 3 * time.Hour}, 165*time.Minute, "a")
	f("another one is a little behind", 2*time.Hour, heads{"a": 130 * time.Minute}, 115*time.Minute, "")
	f("this one is the last", 3*time.Hour, heads{"a": time.Hour}, 45*time.Minute, "")
	f("two are behind", time.Minute, heads{"a": time.Hour, "b": 2 * time.Hour}, 105*time.Minute, "b")
}

// A node that is behind announces its head periodically, after a large move, and when it has caught
// up.
func TestOldHeadIsAnnounced(t *testing.T) {
	o := newOrder()
	f := func(desc string, after, age time.Duration, announces, behind bool) {
		t.Helper()
		now := noon.Add(after)
		if s := o.Look(now.Add(-age), now); s.Tell != announces || s.Behind != behind {
			t.Errorf("%s: %+v", desc, s)
		}
	}
	f("it is up to date", 0, time.Minute, false, false)
	f("it falls behind", time.Second, 6*time.Minute, true, true)
	f("it stands still", 2*time.Second, 6*time.Minute+time.Second, false, true)
	f("it stands still for long", 6*time.Second, 6*time.Minute+5*time.Second, true, true)
	f("the head moves", 7*time.Second, 10*time.Minute+30*time.Second, false, true)
	f("it reads old data", 8*time.Second, time.Hour, true, true)
	f("it has caught up", 9*time.Second, 0, true, false)
	f("already announced", 10*time.Second, 0, false, false)
	if s := newOrder().Look(time.Time{}, noon); s != (Step{}) {
		t.Errorf("without any backlog: %+v", s)
	}
}

// A node waits for a peer as long as the peer catches up. A stalled peer is skipped after a
// timeout, but not while the receiver is down.
func TestStalledPeerIsSkipped(t *testing.T) {
	f := func(desc string, waits time.Duration, lag func(after time.Duration) time.Duration, healthy func(after time.Duration) bool) {
		t.Helper()
		o := newOrder()
		for after := time.Duration(0); after < 6*time.Hour; after += time.Second {
			now := noon.Add(after)
			if after%announceInterval == 0 {
				o.Hear("a", now.Add(-lag(after)), now)
			}
			s := o.Look(now, now)
			if s.Ask {
				o.Answered(healthy(after), now)
			}
			if s.For == "" {
				if after.Round(time.Minute) != waits {
					t.Errorf("%s: waited for %s; want %s", desc, after, waits)
				}
				return
			}
		}
		if waits != 6*time.Hour {
			t.Errorf("%s: waited for ever; want %s", desc, waits)
		}
	}
	always := func(time.Duration) bool { return true }
	f("it catches up", 165*time.Minute, func(after time.Duration) time.Duration { return 3*time.Hour - after }, always)
	f("it does so slowly", 6*time.Hour, func(after time.Duration) time.Duration { return 3*time.Hour - after/10 }, always)
	f("it stands still", 10*time.Minute, func(after time.Duration) time.Duration { return 3*time.Hour + after }, always)
	f("it stays as far behind", 10*time.Minute, func(time.Duration) time.Duration { return 3 * time.Hour }, always)
	f("the receiver is down for hours", 130*time.Minute, func(after time.Duration) time.Duration { return 3*time.Hour + after },
		func(after time.Duration) bool { return after > 2*time.Hour })
}

// A skipped peer counts again once it has caught up. A silent peer expires.
func TestPeersRecoverAndExpire(t *testing.T) {
	o := newOrder()
	at := func(after time.Duration) time.Time { return noon.Add(after) }
	o.Hear("a", at(-3*time.Hour), noon)
	o.Look(noon, noon)
	o.Hear("a", at(-3*time.Hour), at(11*time.Minute))
	if s := o.Look(at(11*time.Minute), at(11*time.Minute)); s.For != "" {
		t.Error("the node waits for a stalled peer")
	}
	o.Hear("a", at(5*time.Minute), at(12*time.Minute))
	o.Hear("a", at(5*time.Minute), at(18*time.Minute))
	o.Look(at(19*time.Minute), at(19*time.Minute))
	o.Hear("a", at(5*time.Minute), at(21*time.Minute))
	if s := o.Look(at(21*time.Minute), at(21*time.Minute)); s.For != "a" {
		t.Error("the node does not wait for a peer that had caught up before")
	}
	if s := o.Look(at(24*time.Minute), at(24*time.Minute)); s.For != "" || len(o.Peers()) != 0 {
		t.Error("the node waits for a silent peer")
	}
	o.Hear("a", at(0), at(40*time.Minute))
	o.Hear("a", time.Time{}, at(41*time.Minute))
	if s := o.Look(at(41*time.Minute), at(41*time.Minute)); s.For != "" {
		t.Error("the node waits for a peer without a backlog")
	}
}

// Two nodes never wait for each other, and a peer that waits for an older one does not count as
// stalled.
func TestWaitingPeerIsNotSkipped(t *testing.T) {
	o := newOrder()
	for after := time.Duration(0); after < time.Hour; after += time.Second {
		now := noon.Add(after)
		o.Hear("a", noon.Add(-5*time.Hour+after*2), now)
		o.Hear("b", noon.Add(-2*time.Hour), now)
		o.Look(now, now)
	}
	now := noon.Add(time.Hour)
	o.Hear("a", time.Time{}, now)
	if s := o.Look(now, now); s.For != "b" {
		t.Errorf("it waits for %q; b could not do anything yet", s.For)
	}
}

// An inherited backlog waits until the peers have had time to announce their heads, unless it is
// recent.
func TestInheritedBacklogWaitsAtStartup(t *testing.T) {
	f := func(desc string, age, after time.Duration, free bool) {
		t.Helper()
		o := newOrder()
		o.Begun = noon
		head := noon.Add(-age)
		if s := o.Look(head, noon.Add(after)); s.Until.IsZero() != free || (!free && !s.Until.Before(head)) {
			t.Errorf("%s: up to %s", desc, s.Until)
		}
	}
	f("hours", 3*time.Hour, time.Second, false)
	f("hours, later", 3*time.Hour, startupDelay, true)
	f("a moment", time.Second, time.Second, true)
}

func TestZeroWindowDisablesOrdering(t *testing.T) {
	o := &Order{Begun: noon}
	o.Hear("a", noon.Add(-3*time.Hour), noon)
	if s := o.Look(noon.Add(-time.Hour), noon); s != (Step{}) {
		t.Errorf("%+v", s)
	}
}

func FuzzMessageRoundTrip(f *testing.F) {
	f.Add(Encode(Word{Log: "out", Head: noon}))
	f.Add(Encode(Word{Log: "out"}))
	f.Add([]byte{0x08, 1, 0x1a, 1, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		w, err := Decode(data)
		if err != nil {
			return
		}
		if again, err := Decode(Encode(w)); err != nil || again.Log != w.Log || !again.Head.Equal(w.Head) {
			t.Errorf("%+v became %+v: %v", w, again, err)
		}
	})
}
