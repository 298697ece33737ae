package schedule

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// collectLost is like collectDue, but returns the lost slots and the number of missed ones.
func (f *clockFixture) collectLost(wait time.Duration) (lost []Lost, missed int) {
	f.collectDue(wait)
	f.mu.Lock()
	defer f.mu.Unlock()
	lost, missed = f.lost, f.missed
	f.lost, f.missed = nil, 0
	return lost, missed
}

// manyKeys returns n entries every interval.
func manyKeys(n int, interval time.Duration) []Entry {
	r := rand.New(rand.NewPCG(9, uint64(n)))
	var entries []Entry
	for range n {
		entries = append(entries, Entry{Key: owner.Key(r.Uint64()), Interval: interval})
	}
	return entries
}

// viewWithDeadPeer returns the View of me and a node that died.
func viewWithDeadPeer(name string, at time.Time) owner.View {
	return owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: name, Until: at})
}

func TestSuccessorCatchesUpLatestSlotWithinASecond(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		const interval = 5 * time.Second
		both := owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other"})
		d.view.Set(both)
		entries := manyKeys(400, interval)
		d.clock.Set(entries)
		d.collectDue(12 * time.Second)
		death := d.now()
		d.collectLost(8*time.Second + 120*time.Millisecond)
		known := d.now()
		d.view.Set(viewWithDeadPeer("other", death))
		synctest.Wait()
		dues, _ := d.collectDue(time.Second)
		_, missed := d.collectLost(0)
		caught := map[owner.Key]time.Time{}
		for _, x := range dues {
			if x.CaughtUp {
				caught[x.Key] = x.Slot
			}
		}
		wantMissed := 0
		for _, e := range entries {
			latest := owner.Slot(e.Key, interval, known)
			older := 0
			for s := latest.Add(-interval); !s.Before(death); s = s.Add(-interval) {
				older++
			}
			m, _ := both.Owner(e.Key, latest)
			tooLate := owner.NextSlot(e.Key, interval, known).Sub(known) < minGap
			at, was := caught[e.Key]
			if m.Name == "other" {
				wantMissed += older
				if tooLate {
					wantMissed++
				}
			}
			if want := m.Name == "other" && !tooLate; was != want || (was && !at.Equal(latest)) {
				t.Errorf("key %x of %s: caught up %t %s; want %t %s", e.Key, m.Name, was, at, want, latest)
			}
		}
		if missed != wantMissed || len(caught) < 100 {
			t.Errorf("%d slots missed, want %d; %d caught up", missed, wantMissed, len(caught))
		}
	})
}

func TestCaughtUpSlotsAreSpread(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.view.Set(owner.Alone("other"))
		d.clock.Set(manyKeys(2000, 20*time.Second))
		d.collectDue(30 * time.Second)
		d.view.Set(viewWithDeadPeer("other", d.now().Add(-20*time.Second)))
		synctest.Wait()
		most := 0
		for range 20 {
			dues, _ := d.collectDue(50 * time.Millisecond)
			most = max(most, len(dues))
		}
		if most > 300 {
			t.Errorf("%d slots of 2000 in 50 ms", most)
		}
	})
}

func TestPlannedChangesCauseNoCatchUp(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.view.Set(owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other"}))
		d.clock.Set(manyKeys(200, 5*time.Second))
		d.collectDue(12 * time.Second)
		d.view.Set(viewWithDeadPeer("other", d.now().Add(5*time.Second)))
		d.collectLost(0)
		dues, _ := d.collectDue(20 * time.Second)
		for _, x := range dues {
			if x.CaughtUp || x.Late > 0 {
				t.Fatalf("%+v", x)
			}
		}
		if _, missed := d.collectLost(0); missed > 0 {
			t.Errorf("%d slots missed", missed)
		}
	})
}

// A fenced node announces until when it served, possibly together with the time of its return. Only
// the slots after the fence are caught up.
func TestAfterAFenceTheSlotsSinceThenAreCaughtUp(t *testing.T) {
	f := func(back bool) {
		t.Helper()
		runWithClock(t, func(d *clockFixture) {
			d.view.Set(owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other"}))
			entries := manyKeys(400, 10*time.Second)
			d.clock.Set(entries)
			d.collectDue(50 * time.Second)
			fenced, known := d.now().Add(-3*time.Second), d.now()
			members := []owner.Member{{Name: "me"}, {Name: "other", Until: fenced}}
			if back {
				members = append(members, owner.Member{Name: "other", From: known.Add(5 * time.Second)})
			}
			theirs := d.view.Load()
			d.view.Set(owner.NewView(members...))
			synctest.Wait()
			dues, _ := d.collectDue(time.Second)
			caught := map[owner.Key]bool{}
			for _, x := range dues {
				if x.CaughtUp {
					caught[x.Key] = true
				}
			}
			for _, e := range entries {
				slot := owner.Slot(e.Key, e.Interval, known)
				m, _ := theirs.Owner(e.Key, slot)
				near := slot.Add(e.Interval).Sub(known) < minGap
				if want := m.Name == "other" && !slot.Before(fenced) && !near; caught[e.Key] != want {
					t.Errorf("back %t: slot %s before, fenced 3 s before: caught up: %t", back, known.Sub(slot), !want)
				}
			}
		})
	}
	f(false)
	f(true)
}

// A member that just disappears from the View may have served its slots.
func TestNoCatchUpWithoutKnownWindowEnd(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.view.Set(owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other"}))
		d.clock.Set(manyKeys(400, 10*time.Second))
		d.collectDue(50 * time.Second)
		d.view.Set(owner.Alone("me"))
		synctest.Wait()
		dues, _ := d.collectDue(time.Second)
		for _, x := range dues {
			if x.CaughtUp {
				t.Fatalf("%+v", x)
			}
		}
	})
}

// A node postpones its join, and the announcement arrives late. The node has not served any slot
// yet.
func TestSlotsBeforePostponedJoinAreCaughtUp(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		first := d.now().Add(20 * time.Second)
		other := owner.Member{Name: "other", From: first}
		d.clock.Set(manyKeys(400, 10*time.Second))
		d.view.Set(owner.NewView(owner.Member{Name: "me"}, other))
		d.collectDue(24 * time.Second)
		moved := owner.Member{Name: "other", From: d.now().Add(2 * time.Second)}
		other.Until = first // the first join was cancelled
		d.view.Set(owner.NewView(owner.Member{Name: "me"}, other, moved))
		synctest.Wait()
		dues, _ := d.collectDue(time.Second)
		caught := 0
		for _, x := range dues {
			if x.CaughtUp {
				caught++
			}
		}
		if caught < 50 || caught > 110 { // 4 s of 10, of half of 400
			t.Errorf("%d slots were caught up", caught)
		}
	})
}

func TestSlotsFromBeforeTheKeyAreNotCaughtUp(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.view.Set(owner.Alone("other"))
		d.collectDue(20 * time.Second)
		d.clock.Set(manyKeys(100, 10*time.Second))
		d.view.Set(viewWithDeadPeer("other", d.now().Add(-time.Second)))
		synctest.Wait()
		if dues, _ := d.collectDue(0); len(dues) > 0 {
			t.Errorf("served %v", dues[0])
		}
	})
}

// The engine gets the new owner of a lost key for three slots, and the previous owner of a gained
// key.
func TestLostAndGainedKeysAreReported(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		const key = owner.Key(12345)
		d.clock.Set([]Entry{{Key: key, Interval: time.Second}})
		d.collectDue(3500 * time.Millisecond)
		view := func(join, back time.Duration) owner.View {
			at := d.now().Truncate(time.Second)
			return owner.NewView(owner.Member{Name: "me", Until: at.Add(join)}, owner.Member{Name: "me", From: at.Add(back)},
				owner.Member{Name: "other", From: at.Add(join)})
		}
		d.view.Set(view(2*time.Second, time.Hour))
		lost, _ := d.collectLost(10 * time.Second)
		if len(lost) != MaxLost {
			t.Fatalf("reported as lost: %v", lost)
		}
		for i, l := range lost {
			if l.Key != key || l.Owner != "other" || l.Slots != i+1 || (i > 0 && l.Slot.Sub(lost[i-1].Slot) != time.Second) {
				t.Errorf("lost slot %d: %+v", i, l)
			}
		}
		mine := owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other"})
		if m, _ := mine.Owner(key, d.now()); m.Name != "me" {
			mine = owner.NewView(owner.Member{Name: "me", From: d.now()}, owner.Member{Name: "other", Until: d.now()})
		}
		d.view.Set(mine)
		dues, _ := d.collectDue(3 * time.Second)
		if len(dues) != 3 || dues[1].From != "" {
			t.Errorf("due: %+v", dues)
		}
	})
}

func TestGainedKeyNamesItsFormerOwner(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		entries := manyKeys(50, time.Second)
		d.view.Set(owner.Alone("other"))
		d.clock.Set(entries)
		d.collectDue(5 * time.Second)
		joined := d.now().Add(time.Second)
		d.view.Set(owner.NewView(owner.Member{Name: "me", From: joined}, owner.Member{Name: "other"}))
		dues, _ := d.collectDue(5 * time.Second)
		named := map[owner.Key]int{}
		served := map[owner.Key]bool{}
		for _, x := range dues {
			if first := !served[x.Key]; first != (x.From == "other") {
				t.Fatalf("%+v; first: %t", x, first)
			}
			served[x.Key] = true
			named[x.Key]++
		}
		if len(served) < 10 || len(served) > 40 {
			t.Fatalf("gained %d of 50 keys", len(served))
		}
		left := d.now().Add(time.Second)
		d.view.Set(owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other", Until: left}))
		dues, _ = d.collectDue(5 * time.Second)
		for _, x := range dues {
			if first := !served[x.Key]; first != (x.From == "other") {
				t.Fatalf("%+v, from the node that left; first: %t", x, first)
			}
			served[x.Key] = true
		}
	})
}

// A due slot is served even if Run is cancelled at the same instant.
func TestSlotAtTheEndIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 50 {
			d := newClockFixture()
			d.clock.Set([]Entry{{Key: 0, Interval: time.Second}})
			end := owner.NextSlot(0, time.Second, d.now())
			ctx, cancel := context.WithDeadline(t.Context(), end)
			d.clock.Run(ctx)
			cancel()
			if dues, _ := d.collectDue(0); len(dues) != 1 {
				t.Fatalf("%d slots", len(dues))
			}
		}
	})
}

// A naiveClock is a reference implementation that checks every key each time.
type naiveClock struct {
	entries []Entry
	start   time.Time
	served  map[string]int
	last    map[owner.Key]time.Time
	view    owner.View
}

func (c *naiveClock) serve(key owner.Key, slot time.Time, late bool) {
	c.served[fmt.Sprintf("%x %d %t", key, slot.UnixNano(), late)]++
	c.last[key] = slot
}

func (c *naiveClock) ownsSlot(v owner.View, key owner.Key, slot time.Time) bool {
	m, ok := v.Owner(key, slot)
	return ok && m.Name == "me"
}

// serveRange serves the slots in (from, to] that are ours.
func (c *naiveClock) serveRange(from, to time.Time) {
	for _, e := range c.entries {
		for s := owner.NextSlot(e.Key, e.Interval, from); !s.After(to); s = s.Add(e.Interval) {
			if c.ownsSlot(c.view, e.Key, s) {
				c.serve(e.Key, s, false)
			}
		}
	}
}

// hasEnded reports whether the window that contains the slot has ended.
func (c *naiveClock) hasEnded(v owner.View, key owner.Key, slot, now time.Time) bool {
	m, _ := v.Owner(key, slot)
	return !m.Until.IsZero() && !now.Before(m.Until)
}

// setView replaces the View and catches up slots.
func (c *naiveClock) setView(now time.Time, view owner.View) {
	ended := func(former owner.Member) bool {
		for _, m := range view.Members() {
			if m.Name == former.Name && m.From.Equal(former.From) && !m.Until.IsZero() {
				return true
			}
		}
		return false
	}
	for _, e := range c.entries {
		s := owner.Slot(e.Key, e.Interval, now)
		former, owned := c.view.Owner(e.Key, s)
		switch {
		case s.Before(c.start), !s.After(c.last[e.Key]), now.Sub(s) > maxAge:
		case !c.ownsSlot(view, e.Key, s), c.ownsSlot(c.view, e.Key, s):
		case owned && !ended(former):
		case s.Add(e.Interval).Sub(now) < minGap:
		case c.hasEnded(view, e.Key, s, now):
		default:
			c.serve(e.Key, s, true)
		}
	}
	c.view = view
}

// The clocks must agree under random changes of the View.
func TestClockMatchesNaiveClock(t *testing.T) {
	for seed := range uint64(20) {
		runWithClock(t, func(d *clockFixture) {
			r := rand.New(rand.NewPCG(seed, 77))
			members := []owner.Member{{Name: "me"}, {Name: "a"}, {Name: "b"}}
			model := &naiveClock{start: d.now(), served: map[string]int{}, last: map[owner.Key]time.Time{}}
			for i := range 40 {
				interval := []time.Duration{time.Second, 5 * time.Second, 20 * time.Second, 50 * time.Second}[i%4]
				model.entries = append(model.entries, Entry{Key: owner.Key(r.Uint64()), Interval: interval})
			}
			model.view = owner.NewView(members...)
			d.view.Set(model.view)
			d.clock.Set(model.entries)
			for range 40 {
				from := d.now()
				synctest.Sleep(1500*time.Millisecond + time.Duration(r.IntN(8000))*time.Millisecond + 137*time.Microsecond)
				model.serveRange(from, d.now())
				members = mutateMembers(r, members, d.now())
				view := owner.NewView(members...)
				model.setView(d.now(), view)
				d.view.Set(view)
				synctest.Wait()
			}
			time.Sleep(time.Second)
			model.serveRange(d.now().Add(-time.Second), d.now())
			dues, _ := d.collectDue(0)
			got := map[string]int{}
			for _, x := range dues {
				got[fmt.Sprintf("%x %d %t", x.Key, x.Slot.UnixNano(), x.CaughtUp)]++
			}
			for s, n := range model.served {
				if got[s] != n {
					t.Errorf("seed %d: slot %s served %d times; want %d", seed, s, got[s], n)
				}
			}
			for s, n := range got {
				if model.served[s] != n {
					t.Errorf("seed %d: slot %s served %d times; want %d", seed, s, n, model.served[s])
				}
			}
		})
	}
}

// mutateMembers changes one member: it dies, leaves, joins or is forgotten.
func mutateMembers(r *rand.Rand, members []owner.Member, now time.Time) []owner.Member {
	list := append([]owner.Member(nil), members...)
	i := r.IntN(len(list))
	m := &list[i]
	switch r.IntN(5) {
	case 0:
		m.Until = now.Add(-time.Duration(r.IntN(8000)) * time.Millisecond)
	case 1:
		m.Until = now.Add(5 * time.Second)
	case 2:
		*m = owner.Member{Name: m.Name, From: now.Add(5 * time.Second)}
	case 3:
		*m = owner.Member{Name: m.Name, From: m.From}
	default:
		list = append(list[:i], list[i+1:]...)
		list = append(list, owner.Member{Name: []string{"me", "a", "b", "c"}[r.IntN(4)], From: now.Add(5 * time.Second)})
	}
	return list
}

// An entry with Here is served at each slot, regardless of the key's owner.
func TestLocalEntriesAreAlwaysServed(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.view.Set(owner.NewView(owner.Member{Name: "other"}))
		entries := manyKeys(10, 5*time.Second)
		for i := range entries[:4] {
			entries[i].Here = true
		}
		d.clock.Set(entries)
		dues, _ := d.collectDue(10*time.Second + 300*time.Millisecond)
		served := map[owner.Key]int{}
		for _, x := range dues {
			served[x.Key]++
		}
		for i, e := range entries {
			if want := map[bool]int{true: 2}[e.Here]; served[e.Key] != want {
				t.Errorf("entry %d: served %d times; want %d", i, served[e.Key], want)
			}
		}
	})
}

func TestClockStepOfAPeerMissesNoSlots(t *testing.T) {
	f := func(hasWithdrawn bool, age time.Duration, wantMissed bool) {
		t.Helper()
		now := time.Unix(1_800_000_000, 0)
		me := owner.Member{Name: "me"}
		a := NewAgenda("me")
		a.Set(now.Add(-time.Minute), manyKeys(100, time.Second))
		a.Turn(now, owner.NewView(me, owner.Member{Name: "other"}), false)

		other := owner.Member{Name: "other", Until: now.Add(-age), HasWithdrawn: hasWithdrawn}
		if r := a.Turn(now, owner.NewView(me, other), true); (r.Missed > 0) != wantMissed {
			t.Errorf("%+v: %d slots are missed", other, r.Missed)
		}
	}
	f(true, 30*time.Second, false)
	f(true, 3*time.Second, true)   // a pause
	f(false, 30*time.Second, true) // a crash
}

func TestARefutedDeathCancelsItsCatchUps(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		both := owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other"})
		d.view.Set(both)
		d.clock.Set(manyKeys(400, 5*time.Second))
		d.collectDue(20 * time.Second)
		isCaughtUp := func(x Due) bool { return x.CaughtUp }

		d.view.Set(viewWithDeadPeer("other", d.now().Add(-8*time.Second)))
		if dues, _ := d.collectDue(spread / 4); !slices.ContainsFunc(dues, isCaughtUp) {
			t.Fatal("no slot of the dead node is caught up")
		}

		d.view.Set(both)
		if dues, _ := d.collectDue(spread); slices.ContainsFunc(dues, isCaughtUp) {
			t.Error("a slot of a living node is served again")
		}
	})
}
