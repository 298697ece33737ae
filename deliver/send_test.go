package deliver

import (
	"testing"
	"time"
)

func TestBackoffDoubles(t *testing.T) {
	s := Settings{MinBackoff: 30 * time.Millisecond, MaxBackoff: 5 * time.Second}
	f := func(attempt int, a Answer, want time.Duration) {
		t.Helper()
		if got := computeBackoff(s, a, attempt); got != want {
			t.Errorf("attempt %d after %+v: %s; want %s", attempt, a, got, want)
		}
	}
	f(0, Answer{}, 30*time.Millisecond)
	f(1, Answer{}, 60*time.Millisecond)
	f(7, Answer{}, 3840*time.Millisecond)
	f(8, Answer{}, 5*time.Second)
	f(1000, Answer{}, 5*time.Second)
	f(0, Answer{RetryAfter: time.Minute}, time.Minute)
	f(1000, Answer{Outcome: Barred}, 30*time.Second)
	s.MinBackoff, s.MaxBackoff = time.Second, 5*time.Minute
	f(1000, Answer{}, 30*time.Second)
	f(1000, Answer{Unheard: true}, 30*time.Second)
}
