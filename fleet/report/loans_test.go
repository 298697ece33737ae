package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
)

// A loan is explained on each target, and once in the timeline. When the targets return, the reason
// names the node that was busy, not the one that returned them.
func TestLoansAreExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(60) })
		for _, h := range w.Nodes {
			h.busy = []string{"b"}
		}
		stop := w.Run()
		defer stop()
		time.Sleep(7 * time.Second)
		baseView := w.Nodes["a"].View.Load()
		var loans []owner.Loan
		date := time.Now().Add(5 * time.Second).Round(0)
		for _, x := range w.Nodes["a"].ListTargets()[:30] {
			if m, _ := baseView.Owner(x.Key, date); m.Name == "b" {
				loans = append(loans, owner.Loan{At: x.Key, Holder: "a", From: date, Since: date})
			}
		}
		// applyLoans publishes the loans, and returns the moves and balance events that node c
		// reports for date.
		applyLoans := func(reason string) (moved int, events []string) {
			for _, h := range w.Nodes {
				h.View.Set(baseView.WithLoans(loans))
			}
			time.Sleep(6 * time.Second)
			page, err := w.Nodes["c"].Targets(t.Context(), fleet.TargetQuery{Limit: 100})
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
			for _, e := range w.Nodes["c"].Events(t.Context()) {
				if e.Kind == fleet.EventBalanced && e.Date.Equal(date) {
					events = append(events, e.Text)
				}
			}
			return moved, events
		}
		moved, events := applyLoans("here since %s, lent, because b was busy")
		if want := []string{fmt.Sprintf("b was busy and gave %s to a", humanize.CountOf(moved, "target"))}; moved < len(loans) || !slices.Equal(events, want) {
			t.Errorf("%d targets moved by %d loans; the events are %q", moved, len(loans), events)
		}
		if got := w.Nodes["c"].Fleet(t.Context()).Loans; len(got) != len(loans) {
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

// A node dies and returns. Its death is reported once with the number of moved targets, and each of
// these targets explains its new owner.
func TestMovesAreExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(60) })
		stop := w.Run()
		defer stop()
		time.Sleep(7 * time.Second)
		before := w.Nodes["a"].View.Load()
		died := time.Now().Add(-2 * time.Second).Truncate(time.Millisecond)
		w.ChangeMember("b", func(p *fleet.Peer) {
			p.Down = true
			p.Gone = true
			p.DownAt = died
		}, func(m *owner.Member) { m.Until = died })
		time.Sleep(2 * time.Second)
		moved := 0
		page, err := w.Nodes["c"].Targets(t.Context(), fleet.TargetQuery{Limit: 100})
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range page.Targets {
			was, _ := before.Owner(p.Key, time.Now())
			if was.Name != "b" {
				if p.Previous != "" {
					t.Errorf("%s did not move, and its previous owner is %q", p.URL, p.Previous)
				}
				continue
			}
			moved++
			want := fmt.Sprintf("b died %s, %s is next on the ring", humanize.TimeInUTC(died), p.Owner)
			if p.Previous != "b" || !p.Since.Equal(died) || p.Why != want {
				t.Errorf("%s: since %s, previous %q, why %q; want %s", p.URL, p.Since, p.Previous, p.Why, want)
			}
		}
		events := w.Nodes["c"].Events(t.Context())
		deaths := slices.DeleteFunc(slices.Clone(events), func(e fleet.Event) bool { return e.Kind != fleet.EventDied })
		if len(deaths) != 1 || deaths[0].Moved != moved || !deaths[0].At.Equal(died) {
			t.Errorf("%d targets moved, and there are %+v", moved, deaths)
		}
		back := time.Now().Add(5 * time.Second).Truncate(time.Millisecond)
		w.ChangeMember("b", func(p *fleet.Peer) { *p = fleet.Peer{Name: "b", Addr: p.Addr, Instance: "b2", From: back} }, func(m *owner.Member) { m.From, m.Until = back, time.Time{} })
		time.Sleep(time.Second)
		page, _ = w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{Limit: 100})
		announced := 0
		for _, p := range page.Targets {
			if p.Owner == "b" || strings.HasSuffix(p.Why, "; b takes it over at "+humanize.TimeInUTC(back)) {
				announced++
			}
		}
		time.Sleep(6 * time.Second)
		var got []string
		for _, e := range w.Nodes["a"].Events(t.Context()) {
			if e.Node == "b" {
				got = append(got, fmt.Sprint(e.Kind, " ", e.Moved))
			}
		}
		want := []string{"joined -1", fmt.Sprint("died ", moved), fmt.Sprint("joining ", moved), fmt.Sprint("returned ", moved)}
		if announced != moved || !slices.Equal(got, want) {
			t.Errorf("%d of %d announced; b: %q; want %q", announced, moved, got, want)
		}
	})
}
