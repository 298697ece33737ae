package deliver

import "testing"

func TestLanesScaleWithLoad(t *testing.T) {
	f := func(p scalingInput, want int) {
		t.Helper()
		p.Min = 1
		p.Max = 50
		p.Capacity = 1000
		if got := nextLanes(p); got != want {
			t.Errorf("%+v gives %d lanes; want %d", p, got, want)
		}
	}
	f(scalingInput{Lanes: 1}, 1)
	f(scalingInput{Lanes: 1, Senders: 1, Busy: 1, Backlog: 5000, Before: 4000, Delivered: 1000}, 3)  // twice the delivered rate comes in
	f(scalingInput{Lanes: 3, Senders: 1, Busy: 1, Backlog: 5000, Before: 4000, Delivered: 1000}, 3)  // the change is not yet effective
	f(scalingInput{Lanes: 1, Senders: 1, Busy: 1, Backlog: 99_000, Before: 0, Delivered: 100}, 50)   // at most the maximum
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 1, Backlog: 5000, Before: 5000, Delivered: 1000}, 5)  // the backlog does not shrink
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 1, Backlog: 5000, Before: 9000, Delivered: 1000}, 4)  // the backlog shrinks
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 1, Backlog: 500, Before: 100, Delivered: 1000}, 4)    // the backlog fits the read-ahead
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 0.5, Backlog: 5000, Before: 0, Delivered: 1000}, 4)   // the senders are not saturated
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 1, Backlog: 5000, Before: 0, Delivered: 0}, 4)        // the send rate is unknown
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 1, Backlog: 5000, Delivered: 1000, Failing: true}, 4) // more would not help
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 0.1, Backlog: 10}, 2)
	f(scalingInput{Lanes: 4, Senders: 4, Busy: 0.1, Backlog: 5000, Before: 9000}, 4)
	f(scalingInput{Lanes: 1, Senders: 1, Busy: 0.1}, 1)
}
