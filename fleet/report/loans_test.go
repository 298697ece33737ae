package report

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A loan is explained on each target, and once in the timeline. When the targets return, the reason
// names the node that was busy, not the one that returned them.
func TestLoansAreExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.setTargets(func(string) []string { return newAddresses(60) })
		w.busy = []string{"b"}
		stop := w.run()
		defer stop()
		time.Sleep(7 * time.Second)
		baseView := w.nodes["a"].view.Load()
		var loans []owner.Loan
		date := time.Now().Add(5 * time.Second).Round(0)
		for _, x := range w.nodes["a"].listTargets()[:30] {
			if m, _ := baseView.Owner(x.Key, date); m.Name == "b" {
				loans = append(loans, owner.Loan{At: x.Key, Holder: "a", From: date, Since: date})
			}
		}
		// applyLoans publishes the loans, and returns the moves and balance events that node c
		// reports for date.
		applyLoans := func(reason string) (moved int, events []string) {
			for _, h := range w.nodes {
				h.view.Set(baseView.WithLoans(loans))
			}
			time.Sleep(6 * time.Second)
			page, err := w.nodes["c"].Targets(t.Context(), Query{Limit: 100})
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range page.Targets {
				if p.Since.Equal(date) {
					moved++
					if want := fmt.Sprintf(reason, humanize.TimeInUTC(date)); p.Why != want {
						t.Errorf("%s: %q; want %q", p.URL, p.Why, want)
					}
				}
			}
			for _, e := range w.nodes["c"].Events(t.Context()) {
				if e.Kind == eventBalanced && e.Date.Equal(date) {
					events = append(events, e.Text)
				}
			}
			return moved, events
		}
		moved, events := applyLoans("here since %s, lent, because b was busy")
		if want := []string{fmt.Sprintf("b was busy and gave %s to a", humanize.CountOf(moved, "target"))}; moved < len(loans) || !slices.Equal(events, want) {
			t.Errorf("%d targets moved by %d loans; the events are %q", moved, len(loans), events)
		}
		if got := w.nodes["c"].Fleet(t.Context()).Loans; len(got) != len(loans) {
			t.Errorf("the fleet has %d loans; want %d", len(got), len(loans))
		}
		date = time.Now().Add(5 * time.Second).Round(0)
		for i := range loans {
			loans[i].Until = date
		}
		if back, _ := applyLoans("here again since %s, because b was busy and a made room"); back != moved {
			t.Errorf("%d targets came back; want %d", back, moved)
		}
	})
}
