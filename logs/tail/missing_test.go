package tail

import (
	"os"
	"slices"
	"strings"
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

func TestBrokenLinkIsReportedAfterAGracePeriod(t *testing.T) {
	r := newFixture(t, Settings{}, "0.log")
	f := func(wait time.Duration, want bool) {
		t.Helper()
		r.advance(wait)
		problems, _ := r.ListProblems()
		if got := strings.Join(problems, ""); strings.Contains(got, r.path("json.log")) != want {
			t.Errorf("after %s: got %q", wait, got)
		}
	}

	r.must(os.Symlink(r.path("json.log"), r.path("0.log")))
	f(time.Second, false)
	f(time.Minute, true)

	r.write("json.log", lines(0, 1))
	f(time.Minute, false)
	r.expectLines(upTo(1)...)

	r.remove("json.log")
	f(time.Minute, false)
	f(time.Minute, false)
	f(3*time.Minute, true)

	r.remove("0.log")
	f(time.Minute, false)
}
