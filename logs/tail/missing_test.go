package tail

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyFilesThatNeverExistedAreListed(t *testing.T) {
	r := newFixture(t, Settings{}, "app.log", "typo.log", "pods/a/0.log")
	f := func(wait time.Duration, want ...string) {
		t.Helper()
		r.advance(wait)
		if got := r.ListNeverFound(); !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}

	r.write("app.log", lines(0, 1))
	f(time.Second)

	r.rename("app.log", "app.log.1")
	f(time.Minute, r.path("typo.log"))
	if s := r.Status()[0]; !s.Missing {
		t.Errorf("got %+v", s)
	}

	r.write("typo.log", lines(1, 2))
	f(time.Second)
}
