package report

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A page made of parts is the one that is cut out of the table of all targets.
func TestPartsMakeThePageOfTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTown(t, "a", "b", "c")
		w.know(func(string) []string { return append(each(hosts(40), "instance=x"), hosts(90)...) })
		for _, h := range w.houses {
			h.scrape(30)
		}
		a := w.houses["a"]
		a.Fleet(t.Context())
		for _, q := range []Query{
			{}, {Limit: 1000}, {Offset: 45, Limit: 7}, {Offset: 1000}, {Offset: math.MaxInt, Limit: math.MaxInt}, {Owner: "b"}, {Health: status.Down, Limit: 5}, {Sort: "health"},
			{Sort: "-owner", Limit: 100}, {Text: "0.0.1"}, {Matchers: `{instance="x"}`, Health: status.Up}, {Component: "none"}, {Matchers: `{instance="x",Job="api",other!="y"}`},
		} {
			m, err := q.compile()
			if err != nil {
				t.Fatal(err)
			}
			before := a.rows.at
			got := a.page(t.Context(), m)
			if !a.rows.at.Equal(before) {
				t.Errorf("%+v: the parts did not fit together", q)
			}
			tab := a.table(t.Context())
			want := tab.page(m)
			text := func(p Page) string {
				for i := range p.Targets { // the two were made a moment apart
					p.Targets[i].Next = time.Time{}
				}
				b, err := json.MarshalIndent(p, "", " ")
				if err != nil {
					t.Fatal(err)
				}
				return string(b)
			}
			if diff := cmp.Diff(text(want), text(got)); diff != "" {
				t.Errorf("%+v: %s", q, diff)
			}
		}
	})
}

// A search for a label that no target has says so: names are often mistyped.
func TestLabelsThatNoTargetHasAreNamed(t *testing.T) {
	w := newTown(t, "a", "b")
	w.know(func(string) []string { return append(each(hosts(40), "instance=x"), hosts(90)...) })
	f := func(selector string, want ...string) {
		t.Helper()
		page, err := w.houses["a"].Targets(t.Context(), Query{Matchers: selector})
		if err != nil || !slices.Equal(page.NoLabel, want) {
			t.Errorf("%s: %q, %v; want %q", selector, page.NoLabel, err, want)
		}
	}
	f(`{instance="y"}`)
	f(`{Instance="x",other!="",more=~".*"}`, "Instance", "other")
	f(``)
}

// An open page does not cost more to send when there are more targets.
func TestPartsAreAsLongAsThePage(t *testing.T) {
	f := func(n int) int {
		w := newTown(t, "a", "b")
		w.know(func(string) []string { return hosts(n) })
		answer, err := w.houses["b"].Answer(t.Context(), "a", []byte(`{"want":"part","query":{"Limit":10}}`))
		if err != nil {
			t.Fatal(err)
		}
		return len(answer)
	}
	if small, large := f(100), f(10_000); large > small+small/10 {
		t.Errorf("a part of 10,000 targets has %d bytes; that of 100 has %d", large, small)
	}
}

// What takes long to make is made seldom, and nobody waits for the next one.
func TestNobodyWaitsForWhatIsMadeAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo[int]
		made := 0
		ask := func() (answer int, waited time.Duration) {
			began := time.Now()
			answer = m.paced(began, time.Second, func() int {
				time.Sleep(3 * time.Second)
				made++
				return made
			})
			return answer, time.Since(began)
		}
		ask()
		time.Sleep(pace * 2 * time.Second)
		if n, waited := ask(); n != 1 || waited != 0 {
			t.Errorf("an answer that is good gives %d after %s", n, waited)
		}
		time.Sleep(pace * time.Second)
		go ask()
		synctest.Wait()
		if n, waited := ask(); n != 1 || waited != 0 {
			t.Errorf("while the next answer is made there is %d after %s", n, waited)
		}
		time.Sleep(4 * time.Second)
		if n, _ := ask(); n != 2 {
			t.Errorf("the next answer is %d", n)
		}
	})
}
