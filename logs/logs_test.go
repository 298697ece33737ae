package logs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// A countingSink returns err a number of times, and then counts accepted lines.
type countingSink struct {
	n, tries int
	err      error
	failures int
}

func (c *countingSink) Append(_ context.Context, list []Entry) error {
	c.tries++
	if c.tries <= c.failures {
		return c.err
	}
	c.n += len(list)
	return nil
}

// Only the sink that rejects the lines is retried.
func TestFanoutDeliversOnceToEachSink(t *testing.T) {
	f := func(name string, a, b *countingSink, want error, tries, lines int) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if err := Fanout([]Sink{a, b}).Append(t.Context(), make([]Entry, 3)); !errors.Is(err, want) {
					t.Errorf("got %v; want %v", err, want)
				}
				if a.tries != tries || a.n != lines || b.tries != 1 {
					t.Errorf("one was called %d times and has %d lines, the other %d times; want %d, %d and 1", a.tries, a.n, b.tries, tries, lines)
				}
			})
		})
	}
	full := errors.New("full")
	f("one rejects for a while", &countingSink{err: full, failures: 5}, &countingSink{}, nil, 6, 3)
	f("one rejects for ever", &countingSink{err: full, failures: 1000}, &countingSink{}, full, 12, 0)
	f("all reject", &countingSink{err: full, failures: 1000}, &countingSink{err: full, failures: 1000}, full, 1, 0)
	f("one was removed", &countingSink{err: ErrGone, failures: 1000}, &countingSink{}, nil, 1, 0)
	one := &countingSink{}
	if Fanout([]Sink{one}) != Sink(one) {
		t.Error("a single sink is wrapped")
	}
}

func TestOriginIsReadAgainFromTheFirstHeldLine(t *testing.T) {
	var o Origin
	f := func(name string, want int64) {
		t.Helper()
		if got := o.Position(100); got != want {
			t.Errorf("%s: read from %d; want %d", name, got, want)
		}
	}
	f("nothing is held", 100)
	o.Hold(40)
	o.Hold(40)
	o.Hold(20)
	f("two lines are held", 20)
	o.Release(20)
	o.Release(40)
	f("one line still has a second hold", 40)
	o.Release(40)
	f("all were passed on", 100)
	(*Origin)(nil).Hold(1)
	(*Origin)(nil).Release(1)
}
