package profiles

import (
	"context"
	"errors"
	"testing"
)

// A stubSink counts profiles or fails.
type stubSink struct {
	n    int
	fail error
}

func (s *stubSink) Append(_ context.Context, list []Profile) error {
	if s.fail == nil {
		s.n += len(list)
	}
	return s.fail
}

// A failing sink does not affect the others, and its error is returned.
func TestFanoutContinuesAfterSinkError(t *testing.T) {
	broken := &stubSink{fail: errors.New("broken")}
	a, b := &stubSink{}, &stubSink{}
	err := Fanout([]Sink{a, broken, b}).Append(t.Context(), make([]Profile, 3))
	if !errors.Is(err, broken.fail) || a.n != 3 || b.n != 3 {
		t.Errorf("%v; %d and %d profiles", err, a.n, b.n)
	}
	if err := Fanout(nil).Append(t.Context(), make([]Profile, 3)); err != nil {
		t.Error(err)
	}
	if Fanout([]Sink{a}) != Sink(a) {
		t.Error("a single sink is wrapped")
	}
}
