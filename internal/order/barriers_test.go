package order

import (
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// epoch lies on the grid of barriers.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// at returns the time some seconds after epoch.
func at(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }

func TestBarriersFollowChangesOfOwnership(t *testing.T) {
	a, b := owner.Member{Name: "a"}, owner.Member{Name: "b"}
	// The view is set at 1000 s. Records are written at the given times; -1 is no barrier.
	f := func(view owner.View, writes, want []float64) {
		t.Helper()
		var barriers Barriers
		barriers.SetView(owner.NewView(a, b), epoch)
		barriers.Next(at(900))
		barriers.SetView(view, at(1000))
		var got []float64
		for _, w := range writes {
			if barrier := barriers.Next(at(w)); barrier.IsZero() {
				got = append(got, -1)
			} else {
				got = append(got, barrier.Sub(epoch).Seconds())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got barriers %v, want %v", got, want)
		}
	}
	joins := owner.NewView(a, b, owner.Member{Name: "c", From: at(1201)})
	f(owner.NewView(a, b), []float64{1000, 1010}, []float64{-1, -1})
	f(owner.NewView(a), []float64{1000, 1003, 1005, 1006, 1017}, []float64{1000, -1, 1004, -1, 1016})
	f(owner.NewView(a), []float64{1063, 1070, 1080}, []float64{1060, 1064, -1})
	f(joins, []float64{1100, 1200, 1202, 1203, 1204}, []float64{1064, -1, 1201, -1, 1204})
	f(joins, []float64{5000, 5001}, []float64{1264, -1})
}

func TestThereIsNoBarrierWithoutAView(t *testing.T) {
	if got := new(Barriers).Next(epoch); !got.IsZero() {
		t.Errorf("got %s", got)
	}
}

func TestRepeatReturnsTheBarrierAgain(t *testing.T) {
	var b Barriers
	b.SetView(owner.Alone("a"), at(1))
	first := b.Next(at(2))
	b.Repeat()
	if again := b.Next(at(3)); !first.Equal(at(1)) || !again.Equal(first) {
		t.Errorf("got %s, then %s; want %s twice", first, again, at(1))
	}
}
