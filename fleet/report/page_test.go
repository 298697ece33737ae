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

func TestMergedPartsEqualPageFromTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.setTargets(func(string) []string { return append(withLabel(newAddresses(40), "instance=x"), newAddresses(90)...) })
		for _, h := range w.nodes {
			h.scrape(30)
		}
		a := w.nodes["a"]
		a.Fleet(t.Context())
		for _, q := range []Query{
			{}, {Limit: 1000}, {Offset: 45, Limit: 7}, {Offset: 1000}, {Offset: math.MaxInt, Limit: math.MaxInt}, {Owner: "b"}, {Health: status.Down, Limit: 5}, {Sort: "health"},
			{Sort: "-owner", Limit: 100}, {Text: "0.0.1"}, {Matchers: `{instance="x"}`, Health: status.Up}, {Component: "none"}, {Matchers: `{instance="x",Job="api",other!="y"}`},
		} {
			m, err := q.compile()
			if err != nil {
				t.Fatal(err)
			}
			before := a.table.rows.at
			got := a.pager.buildPage(t.Context(), m)
			if !a.table.rows.at.Equal(before) {
				t.Errorf("%+v: the parts were inconsistent", q)
			}
			tab := a.table.loadTable(t.Context())
			want := tab.selectPage(m)
			text := func(p Page) string {
				for i := range p.Targets { // the two pages were built a moment apart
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

// A search reports labels that no target has, because names are often mistyped.
func TestLabelsThatNoTargetHasAreNamed(t *testing.T) {
	w := newTestCluster(t, "a", "b")
	w.setTargets(func(string) []string { return append(withLabel(newAddresses(40), "instance=x"), newAddresses(90)...) })
	f := func(selector string, want ...string) {
		t.Helper()
		page, err := w.nodes["a"].Targets(t.Context(), Query{Matchers: selector})
		if err != nil || !slices.Equal(page.NoLabel, want) {
			t.Errorf("%s: %q, %v; want %q", selector, page.NoLabel, err, want)
		}
	}
	f(`{instance="y"}`)
	f(`{Instance="x",other!="",more=~".*"}`, "Instance", "other")
	f(``)
}

func TestPartSizeIsIndependentOfTargetCount(t *testing.T) {
	f := func(n int) int {
		w := newTestCluster(t, "a", "b")
		w.setTargets(func(string) []string { return newAddresses(n) })
		result, err := w.nodes["b"].Answer(t.Context(), "a", []byte(`{"want":"part","query":{"Limit":10}}`))
		if err != nil {
			t.Fatal(err)
		}
		return len(result)
	}
	if small, large := f(100), f(10_000); large > small+small/10 {
		t.Errorf("a part of 10,000 targets has %d bytes; that of 100 has %d", large, small)
	}
}

// A slow computation runs rarely, and other callers do not wait for it.
func TestStaleValueIsServedDuringSlowRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m cachedValue[int]
		computed := 0
		get := func() (result int, waited time.Duration) {
			began := time.Now()
			result = m.getThrottled(began, time.Second, func() int {
				time.Sleep(3 * time.Second)
				computed++
				return computed
			})
			return result, time.Since(began)
		}
		get()
		time.Sleep(throttleFactor * 2 * time.Second)
		if n, waited := get(); n != 1 || waited != 0 {
			t.Errorf("with a valid cached value, got %d after %s", n, waited)
		}
		time.Sleep(throttleFactor * time.Second)
		go get()
		synctest.Wait()
		if n, waited := get(); n != 1 || waited != 0 {
			t.Errorf("during the refresh, got %d after %s", n, waited)
		}
		time.Sleep(4 * time.Second)
		if n, _ := get(); n != 2 {
			t.Errorf("after the refresh, got %d", n)
		}
	})
}

func TestCacheSurvivesAPanicAndAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v cachedValue[int]
		get := func(result int, took time.Duration) int {
			time.Sleep(2 * time.Second)
			return v.getThrottled(time.Now(), time.Second, func() int {
				time.Sleep(took)
				return 6 / result
			})
		}

		func() {
			defer func() { _ = recover() }()
			get(0, 0)
		}()
		get(1, 0)
		get(2, time.Minute)
		if got := get(3, 0); got != 2 {
			t.Errorf("got %d; want the new value 2", got)
		}
	})
}
