package turn

import (
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// newOrder returns that of a process that has been running for long.
func newOrder() *Order {
	return &Order{Begun: noon.Add(-24 * time.Hour), Window: time.Hour, Patience: 10 * time.Minute}
}

// What came first goes first, and not much may overtake it.
func TestLeadOverOldestHeadIsBounded(t *testing.T) {
	f := func(desc string, head time.Duration, peers map[string]time.Duration, until time.Duration, waits string) {
		t.Helper()
		o := newOrder()
		for name, age := range peers {
			o.Hear(name, noon.Add(-age), noon)
		}
		s := o.Look(noon.Add(-head), noon)
		if s.For != waits || until == 0 != s.Until.IsZero() || until != 0 && !s.Until.Equal(noon.Add(-until)) {
			t.Errorf("%s: up to %s, for %q; want %s, for %q", desc, s.Until, s.For, noon.Add(-until), waits)
		}
	}
	type heads = map[string]time.Duration
	f("nobody else is behind", 3*time.Hour, nil, 0, "")
	f("another one is far behind", time.Minute, heads{"a": 3 * time.Hour}, 165*time.Minute, "a")
	f("another one is a little behind", 2*time.Hour, heads{"a": 130 * time.Minute}, 115*time.Minute, "")
	f("this one is the last", 3*time.Hour, heads{"a": time.Hour}, 45*time.Minute, "")
	f("two are behind", time.Minute, heads{"a": time.Hour, "b": 2 * time.Hour}, 105*time.Minute, "b")
}

// Who is behind says so: now and then, at once when it has come far, and when it is over.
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
	f("it comes far", 7*time.Second, 10*time.Minute+30*time.Second, false, true)
	f("it reads something old", 8*time.Second, time.Hour, true, true)
	f("it has caught up", 9*time.Second, 0, true, false)
	f("it was said", 10*time.Second, 0, false, false)
	if s := newOrder().Look(time.Time{}, noon); s != (Step{}) {
		t.Errorf("nothing waits anywhere: %+v", s)
	}
}

// A peer is waited for while it catches up, however long that takes. One that does not is
// passed after a while, but not while the receiver answers nobody.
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
	f("the receiver is away for hours", 130*time.Minute, func(after time.Duration) time.Duration { return 3*time.Hour + after },
		func(after time.Duration) bool { return after > 2*time.Hour })
}

// Who was passed is waited for again once it has caught up; who is silent is forgotten.
func TestPeersRecoverAndExpire(t *testing.T) {
	o := newOrder()
	at := func(after time.Duration) time.Time { return noon.Add(after) }
	o.Hear("a", at(-3*time.Hour), noon)
	o.Look(noon, noon)
	o.Hear("a", at(-3*time.Hour), at(11*time.Minute))
	if s := o.Look(at(11*time.Minute), at(11*time.Minute)); s.For != "" {
		t.Error("it waits for one that stands still")
	}
	o.Hear("a", at(5*time.Minute), at(12*time.Minute))
	o.Hear("a", at(5*time.Minute), at(18*time.Minute))
	o.Look(at(19*time.Minute), at(19*time.Minute))
	o.Hear("a", at(5*time.Minute), at(21*time.Minute))
	if s := o.Look(at(21*time.Minute), at(21*time.Minute)); s.For != "a" {
		t.Error("it does not wait for one that had caught up before")
	}
	if s := o.Look(at(24*time.Minute), at(24*time.Minute)); s.For != "" || len(o.Peers()) != 0 {
		t.Error("it waits for one that is silent")
	}
	o.Hear("a", at(0), at(40*time.Minute))
	o.Hear("a", time.Time{}, at(41*time.Minute))
	if s := o.Look(at(41*time.Minute), at(41*time.Minute)); s.For != "" {
		t.Error("it waits for one that has nothing")
	}
}

// Two that are behind wait for each other at no time, and the third is not to blame that it
// waits for the first.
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

// What an earlier process has left waits until the others had time to speak; a little does not.
func TestInheritedBacklogWaitsAtStartup(t *testing.T) {
	f := func(desc string, age, after time.Duration, free bool) {
		t.Helper()
		o := newOrder()
		o.Begun = noon
		head := noon.Add(-age)
		if s := o.Look(head, noon.Add(after)); s.Until.IsZero() != free || !free && !s.Until.Before(head) {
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

func FuzzWordIsReadOrRefused(f *testing.F) {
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
