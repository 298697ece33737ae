package accounting

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachJobAndApplicationHasItsLargestNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		f := func(notice Finding, d time.Duration, want string) {
			t.Helper()
			l.SetNotice(notice, d)

			var got []string
			for _, n := range l.Diagnose("s", time.Now()) {
				got = append(got, n.Reason)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %q; want %q", got, want)
			}
		}

		f(Finding{Job: "search", Count: 9, Reason: "a"}, time.Minute, "a")
		f(Finding{Job: "search", Count: 8, Reason: "b"}, time.Minute, "a")
		f(Finding{Job: "billing", Count: 7, Reason: "c"}, time.Hour, "a c")
		f(Finding{Job: "billing", App: "tax", Count: 6, Reason: "d"}, time.Hour, "a c d")

		time.Sleep(time.Minute)
		f(Finding{Job: "billing", Count: 7}, 0, "d")
	})
}
