package ownership

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A slotEngine is the node b with one item, which has a slot every ten seconds.
type slotEngine struct {
	*Driver[int, string]
	t       *testing.T
	custody handover.Custody[string]
	sent    []string
}

func newSlotEngine(t *testing.T, hasState bool, periods ...ownerPeriod) *slotEngine {
	e := &slotEngine{t: t}
	cfg := buildConfig("b", func(to string, m handover.Message) {
		e.sent = append(e.sent, fmt.Sprintf("%s: %q for %v, hops %d", to, m.State, m.Slot.Sub(epoch), m.Hops))
	})
	cfg.Timeout = 5 * time.Second
	if !hasState {
		cfg.Encode, cfg.Decode = nil, nil
	}
	e.Driver = NewDriver(cfg, func(int) Item[string] {
		return Item[string]{Custody: &e.custody, Locator: owner.Locator{Key: key}, Interval: 10 * time.Second}
	}, func(x int, s handover.Step[string]) {
		if s.Do == handover.Finish {
			e.Finish(x)
		}
	})
	e.Observe(at(11), buildView(periods...))
	return e
}

func (e *slotEngine) receive(slot float64, hops int) {
	e.t.Helper()
	if _, err := e.Receive(0, handover.Message{Kind: handover.Given, Slot: at(slot), State: []byte("x"), Hops: hops}); err != nil {
		e.t.Fatal(err)
	}
}

// expect advances the driver to a second, and checks the messages since the previous call.
func (e *slotEngine) expect(second float64, want ...string) {
	e.t.Helper()
	e.Observe(at(second), e.view)
	e.Advance()
	if !slices.Equal(e.sent, want) {
		e.t.Errorf("got  %q\nwant %q", e.sent, want)
	}
	e.sent = nil
}

func TestStateForTheSlotOfAPeerIsForwardedAtOnce(t *testing.T) {
	e := newSlotEngine(t, true, ownerPeriod{"a", 0}, ownerPeriod{"c", 15})
	e.receive(20, 1)
	e.receive(20, handover.MaxHops)
	e.expect(11, `c: "x" for 20s, hops 2`)
}

func TestStateIsForwardedAfterItsSlotHasMoved(t *testing.T) {
	f := func(hasState bool, want ...string) {
		t.Helper()
		e := newSlotEngine(t, hasState, ownerPeriod{"a", 0}, ownerPeriod{"b", 12})
		e.receive(20, 0)
		e.Observe(at(13), buildView(ownerPeriod{"a", 0}, ownerPeriod{"b", 12}, ownerPeriod{"c", 18}))
		e.expect(20)
		if hasState && !e.Next().Equal(at(20.1)) {
			t.Errorf("Next is %v", e.Next())
		}
		e.expect(20.1, want...)
	}
	f(true, `c: "x" for 20s, hops 1`)
	f(false)
}

func TestClosedDriverForwardsTheStateOfASlotThatItWillNotServe(t *testing.T) {
	e := newSlotEngine(t, true, ownerPeriod{"a", 0}, ownerPeriod{"b", 12}, ownerPeriod{"c", 21})
	e.Close()
	e.receive(20, 0)
	e.expect(11, `c: "x" for 30s, hops 1`)
}

func TestLeaveSendsTheStateForTheNextSlot(t *testing.T) {
	e := newSlotEngine(t, true, ownerPeriod{"b", 0}, ownerPeriod{"c", 11})
	e.Acquire(0, at(10), "")
	e.custody.Put(e.custody.Term(), "own")
	e.Leave(0)
	e.expect(11, `c: "own" for 20s, hops 0`)
}

// The new owner rejects a message for its second slot, and would wait until its timeout.
func TestLateLeaveNamesTheFirstSlotOfTheNewOwner(t *testing.T) {
	e := newSlotEngine(t, false, ownerPeriod{"b", 0}, ownerPeriod{"c", 19})
	e.Acquire(0, at(10), "")
	e.Observe(at(20.5), e.view)
	e.Leave(0)
	e.expect(20.5, `c: "" for 20s, hops 0`)
}

func TestWaitOfAnEarlierTermDoesNotEndALaterOne(t *testing.T) {
	e := newSlotEngine(t, false, ownerPeriod{"b", 0})
	e.Acquire(0, at(10), "a")
	e.Observe(at(14), e.view)
	e.Acquire(0, at(14), "c")
	e.expect(18)
	if e.custody.Stage() != handover.Waiting || !e.Next().Equal(at(19)) {
		t.Errorf("the item is %s until %v", e.custody.Stage(), e.Next())
	}
	e.expect(19)
	if e.custody.Stage() != handover.Serving || !e.Next().IsZero() {
		t.Errorf("the item is %s until %v", e.custody.Stage(), e.Next())
	}
}

func TestValidateChecksAgeAndSender(t *testing.T) {
	f := func(hasState bool, from string, kind handover.Kind, slot float64, want bool) {
		t.Helper()
		e := newSlotEngine(t, hasState, ownerPeriod{"a", 0}, ownerPeriod{"b", 15}, ownerPeriod{"c", 25})
		if got := e.Validate(0, from, handover.Message{Kind: kind, Slot: at(slot)}); got != want {
			t.Errorf("got %t", got)
		}
	}
	f(false, "a", handover.Given, 20, true)
	f(false, "c", handover.Given, 20, false)
	f(true, "c", handover.Given, 20, true)
	f(true, "c", handover.Given, 50, false)
	f(false, "c", handover.Failed, 30, true)
	f(false, "a", handover.Failed, 30, false)
	f(false, "b", handover.Failed, 20, false)
}

func TestInvalidStateIsRejected(t *testing.T) {
	e := newSlotEngine(t, true, ownerPeriod{"b", 0})
	e.cfg.Decode = func(handover.Message) (string, error) { return "", errors.New("invalid") }
	e.Acquire(0, at(10), "a")
	if _, err := e.Receive(0, handover.Message{Kind: handover.Given, Slot: at(10)}); err == nil || e.custody.Stage() != handover.Waiting {
		t.Errorf("the item is %s; error %v", e.custody.Stage(), err)
	}
}

func TestSlotWithoutAMoveAllocatesNothing(t *testing.T) {
	e := newSlotEngine(t, false, ownerPeriod{"b", 0})
	if n := testing.AllocsPerRun(100, func() {
		e.Observe(at(10), e.view)
		e.Acquire(0, at(10), "")
		e.Advance()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
