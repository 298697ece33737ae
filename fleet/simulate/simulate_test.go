package simulate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// mustRun runs a simulation of n targets and fails the test on an error.
func mustRun(t *testing.T, nodes string, n int, events string) Result {
	t.Helper()
	cfg := newConfig(t, nodes, n, events)
	r, err := Run(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func newConfig(t *testing.T, nodes string, n int, events string) Config {
	t.Helper()
	var cfg Config
	var err error
	if cfg.Nodes, err = ParseNodes(nodes); err != nil {
		t.Fatal(err)
	}
	if cfg.Targets, err = Targets(n, Target{Interval: 15 * time.Second, Samples: 200}); err != nil {
		t.Fatal(err)
	}
	if cfg.Events, err = ParseEvents(events); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestPlannedChangesCostNoSlot(t *testing.T) {
	r := mustRun(t, "3", 2000, "10s:join d,12s:join e,60s:leave a,61s:restart b,100s:leave c,101s:leave d,102s:leave e")
	for _, s := range r.Steps {
		if s.Late+s.Missed+s.Doubled > 0 {
			t.Errorf("%s %s at %s: %d late, %d missed, %d doubled", s.Do, s.Node, s.At, s.Late, s.Missed, s.Doubled)
		}
	}
}

func TestJoinMovesOnlyToNewcomerAndLeaveOnlyFromLeaver(t *testing.T) {
	r := mustRun(t, "5", 2000, "10s:join x,60s:leave x,90s:kill a")
	f := func(step int, from, to string) {
		t.Helper()
		s := r.Steps[step]
		sum := 0
		for _, m := range s.Moves {
			sum += m.Targets
			if (from != "" && m.From != from) || (to != "" && m.To != to) {
				t.Errorf("%s %s moves %d from %s to %s", s.Do, s.Node, m.Targets, m.From, m.To)
			}
		}
		if sum != s.Moved || sum == 0 || sum > 2*2000/5 {
			t.Errorf("%s %s moves %d targets, in all %d", s.Do, s.Node, sum, s.Moved)
		}
	}
	f(0, "", "x")
	f(1, "x", "")
	f(2, "a", "")
	if diff := cmp.Diff(r.Start, r.Steps[1].After); diff != "" {
		t.Errorf("a node that joined and left again has changed the division (-before +after)\n%s", diff)
	}
}

// A crash affects at most one slot of each target of the dead node, if the interval is longer than
// the detection time.
func TestCrashCostsOneSlotOfTheDeadNodesTargets(t *testing.T) {
	f := func(action Action, detectionTime time.Duration) {
		t.Helper()
		r := mustRun(t, "3", 3000, fmt.Sprintf("20.1s:%s b", action))
		s := r.Steps[0]
		if bad := s.Late + s.Missed + s.Doubled; bad == 0 || bad > s.Moved {
			t.Errorf("%s: %d slots went wrong of %d targets", action, bad, s.Moved)
		}
		due := float64(s.Moved) * detectionTime.Seconds() / 15
		if got := float64(s.Late + s.Missed); got < due*0.6 || got > due*1.4 {
			t.Errorf("%s: %.0f slots late or missed; %.0f are due before the death is detected", action, got, due)
		}
		if s.Missed > s.Late/3 {
			t.Errorf("%s: %d missed, %d late: successors should catch up", action, s.Missed, s.Late)
		}
	}
	f(Kill, time.Second)
	f(Vanish, 3500*time.Millisecond)
}

func TestSlotsAreMissedWhileNoNodeServes(t *testing.T) {
	r := mustRun(t, "1", 100, "10s:kill a,40s:join b")
	if s := r.Steps[0]; s.After.Unowned != 100 || s.Missed < 180 || s.Missed > 220 || s.Late > 0 {
		t.Errorf("%d unowned, %d missed, %d late; want 100, about 200 in 30 s, 0", s.After.Unowned, s.Missed, s.Late)
	}
	if s := r.Steps[1]; s.Settled != s.At || s.After.Unowned != 0 || !slices.Equal(s.Moves, []Move{{From: "", To: "b", Targets: 100}}) {
		t.Errorf("a node that is alone serves at once: %+v", s)
	}
}

func TestDivisionAddsUp(t *testing.T) {
	d := mustRun(t, "a@2,b,c", 3000, "").Start
	targets := 0
	samples := 0.0
	ofMean := 0.0
	for _, s := range d.Shares {
		targets += s.Targets
		samples += s.SamplesPerSecond
		ofMean += s.OfMean * max(s.Capacity, 1) / 4
	}
	near := func(what string, got, want float64) {
		t.Helper()
		if got < want*0.9999 || got > want*1.0001 {
			t.Errorf("%s is %g; want %g", what, got, want)
		}
	}
	near("sum of targets", float64(targets), 3000)
	near("mean of targets", d.Mean, 1000)
	near("samples per second", samples, 3000*200/15)
	near("mean of loads", ofMean, 1)
	if d.Busiest == "a" || d.OfMean < 1 {
		t.Errorf("busiest is %s with %g; a has twice the capacity", d.Busiest, d.OfMean)
	}
}

func TestImpossibleEventsAreRejected(t *testing.T) {
	f := func(events, want string) {
		t.Helper()
		if _, err := Run(newConfig(t, "3", 1, events)); err == nil || err.Error() != want {
			t.Errorf("%s: error is %v; want %s", events, err, want)
		}
	}
	f("1s:join a", `event "1s:join a": a is already a member`)
	f("1s:leave x", `event "1s:leave x": x is not a member`)
	f("1s:kill a,2s:kill a", `event "2s:kill a": a is not a member`)
	f("1s:leave a,2s:leave a", `event "2s:leave a": a is leaving already`)
	f("1s:leave a,2s:join a,3s:join b", "event \"2s:join a\": a is already a member\nevent \"3s:join b\": b is already a member")
	if _, err := Run(Config{Nodes: []Node{{Name: "a"}, {Name: "a"}}, Targets: []Target{{Name: "x"}}}); err == nil ||
		err.Error() != "node a is listed twice\ninterval of target x is not positive" {
		t.Errorf("error is %v", err)
	}
}

// An actor is one process in the reference implementation. Like a node's scheduler, it serves slot
// after slot according to its own View.
type actor struct {
	*incarnation
	view owner.View
}

// countSlotsNaively simulates every slot of every target with an actor for each node, and counts
// how often each slot is served.
func countSlotsNaively(w *simulation, until time.Duration) (late, missed, doubled int) {
	type slotID struct {
		target int
		at     time.Time
	}
	served := map[slotID]int{}
	caught := map[slotID]bool{}
	due := []slotID{}
	moments := []time.Time{}
	for _, e := range w.views {
		moments = append(moments, e.at)
	}
	for i, target := range w.cfg.Targets {
		for at := owner.NextSlot(target.Key, target.Interval, start); at.Before(start.Add(until)); at = at.Add(target.Interval) {
			due = append(due, slotID{i, at})
			moments = append(moments, at)
		}
	}
	slices.SortFunc(moments, time.Time.Compare)
	moments = slices.CompactFunc(moments, time.Time.Equal)
	var actors []*actor
	for _, l := range w.incarnations {
		actors = append(actors, &actor{incarnation: l})
	}
	isSelf := func(a *actor, m owner.Member) bool { return m.Name == a.Name && m.From.Equal(a.From) }
	for _, now := range moments {
		for _, a := range actors {
			if !a.isAlive(now) {
				continue
			}
			before, viewChanged := a.view, false
			for _, e := range w.views {
				if e.at.Equal(now) || (e.at.Before(now) && len(before.Members()) == 0) {
					a.view, viewChanged = e.view, true
				}
			}
			for i, target := range w.cfg.Targets {
				slot := owner.Slot(target.Key, target.Interval, now)
				if !viewChanged && !slot.Equal(now) {
					continue
				}
				m, ok := a.view.Owner(target.Key, slot)
				if !ok || !isSelf(a, m) {
					continue
				}
				former, owned := before.Owner(target.Key, slot)
				switch {
				case slot.Equal(now):
					served[slotID{i, slot}]++
				case len(before.Members()) == 0 || (owned && isSelf(a, former)):
				case slot.Add(target.Interval).Sub(now) >= minGap:
					served[slotID{i, slot}]++
					caught[slotID{i, slot}] = true
				}
			}
		}
	}
	for _, s := range due {
		switch n := served[s]; {
		case n == 0:
			missed++
		case n > 1:
			doubled++
		case caught[s]:
			late++
		}
	}
	return late, missed, doubled
}

func TestSlotCountsMatchNaiveImplementation(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	rounds := 30
	if testenv.IsShort(t) {
		rounds = 10
	}
	for round := range rounds {
		cfg := newConfig(t, "4", 20, "")
		for i := range cfg.Targets {
			cfg.Targets[i].Interval = time.Duration(1+rnd.IntN(20)) * time.Second
		}
		cfg.Timings = cfg.Timings.withDefaults()
		const last = 60
		for at := time.Duration(2); at < last; at += time.Duration(1 + rnd.IntN(8)) {
			e := Event{At: at * time.Second, Do: []Action{Join, Leave, Kill, Vanish}[rnd.IntN(4)], Node: nodeName(rnd.IntN(6))}
			if _, err := newSimulation(&Config{Nodes: cfg.Nodes, Events: append(slices.Clone(cfg.Events), e), Timings: cfg.Timings}); err == nil {
				cfg.Events = append(cfg.Events, e)
			}
		}
		// A final join ends any period in which no node serves.
		cfg.Events = append(cfg.Events, Event{At: last * time.Second, Do: Join, Node: "last"})
		w, err := newSimulation(&cfg)
		if err != nil {
			t.Fatal(err)
		}
		steps := make([]Step, len(cfg.Events))
		w.countSlots(steps)
		var got [3]int
		for _, s := range steps {
			got[0] += s.Late
			got[1] += s.Missed
			got[2] += s.Doubled
		}
		late, missed, doubled := countSlotsNaively(w, 100*time.Second)
		if want := [3]int{late, missed, doubled}; got != want {
			t.Errorf("round %d: late, missed, doubled are %v; want %v\n%+v", round, got, want, cfg.Events)
		}
	}
}

// The simulation starts with the fleet's loans, and a node gets its loans back after a restart.
func TestLoansOfTheFleetCountWhileTheirHolderServes(t *testing.T) {
	cfg := Config{Nodes: []Node{{Name: "a"}, {Name: "b"}}, Events: []Event{{Do: Leave, Node: "b"}, {At: time.Minute, Do: Join, Node: "b"}}}
	cfg.Targets, _ = Targets(20, Target{Interval: time.Second})
	for _, target := range cfg.Targets {
		cfg.Loans = append(cfg.Loans, owner.Loan{At: target.Key, Holder: "b"})
	}
	r, err := Run(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if r.Start.Shares[1].Targets != 20 || r.Steps[0].Moved != 20 || r.Steps[1].Moved != 20 || r.Start.Balanced.OfMean > 1.05 {
		t.Errorf("got %+v", r)
	}
}

func TestANodeThatJoinsAZoneTakesTargetsOnlyFromIt(t *testing.T) {
	nodes, _ := ParseNodes("a#x,b@2#y")
	events, _ := ParseEvents("10s:join c#x")
	targets, _ := Targets(100, Target{Interval: time.Minute})
	for i := range targets {
		targets[i].Place = owner.NewPlace(owner.Location{Zone: []string{"x", "y"}[i%2]})
	}
	r, err := Run(Config{Nodes: nodes, Events: events, Targets: targets, Locality: owner.LocalityZone})
	if err != nil {
		t.Fatal(err)
	}
	if s := r.Steps[0]; r.Start.Min != 50 || len(s.Moves) != 1 || s.Moves[0].From != "a" || s.Missed+s.Doubled > 0 {
		t.Errorf("%+v, and then %+v", r.Start, s)
	}
}

func TestListOfTargetsMayStartWithAnIPv6Address(t *testing.T) {
	list, err := ParseTargets([]byte("[fd00::1]:9100\n[::1]:9100\n"), Target{})
	if err != nil || len(list) != 2 || list[0].Name != "http://[fd00::1]:9100/metrics" {
		t.Errorf("got %+v and %v", list, err)
	}
}
