package schedule

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestChangedKeyShiftsSlotsGradually(t *testing.T) {
	const interval = 20 * time.Second
	for _, continuous := range []bool{false, true} {
		for phase := time.Duration(0); phase < interval; phase += owner.Tick(interval) {
			old := Entry{Key: owner.Key(interval), Fetch: 1, Interval: interval, Continuous: continuous}
			changed := old
			changed.Key = owner.Key(2*interval + phase)
			a, last := NewAgenda("a"), time.Unix(1000, 0)
			a.Set(last, []Entry{old})
			old.Gone = true
			if continuous { // profiles drop the old target, and metrics keep it for a while
				a.Set(last.Add(7*time.Second), []Entry{changed})
			} else {
				a.Set(last.Add(7*time.Second), []Entry{changed, old})
			}
			for served := 0; served < 5; {
				now, _ := a.Next()
				for _, d := range a.Turn(now, owner.Alone("a"), false).Due {
					if d.Key != changed.Key {
						continue
					}
					if shift := d.Slot.Sub(last) - interval; shift.Abs() > interval/4 || (continuous && shift < 0) {
						t.Fatalf("phase %s, continuous %t: slot %d is shifted by %s", phase, continuous, served, shift)
					}
					last, served = d.Slot, served+1
				}
			}
			if !last.Equal(owner.Slot(changed.Key, interval, last)) {
				t.Errorf("phase %s, continuous %t: the fifth slot is off the phase", phase, continuous)
			}
		}
	}
}

func TestTargetsWithOneFetchKeyKeepTheirOwnSlots(t *testing.T) {
	const interval = 20 * time.Second
	start := time.Unix(1000, 0)
	list := func(version string) (entries []Entry) {
		for i := range 10 {
			lset := labels.FromStrings("id", fmt.Sprint(i), "version", version)
			entries = append(entries, Entry{Key: owner.TargetKey(lset), Fetch: 1, Labels: lset, Interval: interval})
		}
		return entries
	}
	before, after := list("old"), list("new")
	expect := func(a *Agenda, how string) {
		t.Helper()
		for i := range after {
			if got, want := time.Unix(0, a.entries[after[i].Key].next), owner.NextSlot(before[i].Key, interval, start); !got.Equal(want) {
				t.Errorf("after %s, target %d is due at %s; want %s", how, i, got, want)
			}
		}
	}
	a, b := NewAgenda("a"), NewAgenda("b")
	a.Set(start, before)
	b.Set(start, after)
	effectiveTime := start.Add(5 * time.Second)
	view := owner.NewView(owner.Member{Name: "a", Until: effectiveTime, KnowsFetchKeys: true}, owner.Member{Name: "b", From: effectiveTime, KnowsFetchKeys: true})
	firstSlots := map[owner.Key]time.Time{}
	for _, m := range a.Turn(start, view, true).Moves {
		firstSlots[m.Key] = m.Slot
	}
	b.Align(start, firstSlots)
	expect(b, "a move")
	a.Set(start, after)
	expect(a, "a reload")
}

// The death of the last older node moves passed slots between living nodes, which have served them.
func TestSwitchToFetchKeysCatchesUpNoSlotOfALivingNode(t *testing.T) {
	start := time.Unix(1000, 0)
	members := []owner.Member{
		{Name: "a", KnowsFetchKeys: true}, {Name: "b", Peer: true, KnowsFetchKeys: true, Until: start.Add(time.Hour)}, {Name: "old", Peer: true},
	}
	before := owner.NewView(members...)
	members[2].Until = start
	a, entries := NewAgenda("a"), []Entry(nil)
	for i := range 200 {
		entries = append(entries, Entry{Key: owner.StringKey(string(rune(i))), Fetch: owner.StringKey(string(rune(i + 200))), Interval: 10 * time.Second})
	}
	a.Set(start, entries)
	a.Turn(start.Add(5*time.Second), before, false)
	caughtUp := 0
	for now, changed := start.Add(5*time.Second), true; now.Before(start.Add(7 * time.Second)); now, changed = now.Add(spreadStep), false {
		for _, d := range a.Turn(now, owner.NewView(members...), changed).Due {
			if m, _ := before.Owner(d.Key, d.Slot); d.CaughtUp && m.Name != "old" {
				t.Errorf("a slot of %s is served again", m.Name)
			} else if d.CaughtUp {
				caughtUp++
			}
		}
	}
	if caughtUp == 0 {
		t.Error("no slot of the dead node is caught up")
	}
}

func TestUnrelatedChangesOfARolloutDoNotRepeatAMove(t *testing.T) {
	now := time.Unix(1000, 0)
	members := make([]owner.Member, 200)
	for i := range members {
		members[i] = owner.Member{Name: fmt.Sprint("node-", i), KnowsFetchKeys: true}
		if i < len(members)/10 {
			members[i].Until = now.Add(time.Duration(1+i) * time.Millisecond)
		}
	}
	view := owner.NewView(members...)

	var owned []Entry
	for i := range 6000 {
		key := owner.StringKey(fmt.Sprint(i))
		if m, _ := view.Owner(key, now); m.Name == "node-0" {
			owned = append(owned, Entry{Key: key, Fetch: key, Interval: time.Minute})
		}
	}

	a := NewAgenda("node-0")
	a.Set(now, owned)
	if moves := len(a.Turn(now, view, true).Moves); moves < len(owned) || moves >= 2*len(owned) {
		t.Errorf("%d moves for %d targets", moves, len(owned))
	}
}
