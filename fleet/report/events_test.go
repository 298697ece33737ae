package report

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// Whether a rule drops everything depends on the counts of all nodes. Nobody asks for the status meanwhile.
func TestHistoryHasTheProblemsThatOnlyTheFleetCanJudge(t *testing.T) {
	f := func(keptOnA int64, want string) {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a", "b")
			defer w.Run()()

			ctx, cancel := context.WithCancel(t.Context())
			var keepers sync.WaitGroup
			defer keepers.Wait()
			defer cancel()
			for _, n := range w.Nodes {
				keepers.Go(func() { n.KeepHistory(ctx) })
			}
			time.Sleep(5 * time.Minute)

			a, b := w.Nodes["a"], w.Nodes["b"]
			a.Mu.Lock()
			a.Status.Shares = []accounting.Share{{Component: "p", Unit: accounting.Lines, Dropped: 300, Total: 300 + keptOnA, Span: time.Second}}
			a.Mu.Unlock()

			setFindings := func(findings ...accounting.Finding) {
				b.Mu.Lock()
				b.Status.Findings = findings
				b.Mu.Unlock()
				time.Sleep(2 * time.Minute)
			}
			setFindings(accounting.Finding{Kind: accounting.DropsAll, Component: "p", Unit: accounting.Lines, Count: 300, Total: 300, Reloaded: time.Now()})
			setFindings()

			var got []string
			for _, e := range b.Events(t.Context()) {
				if strings.HasPrefix(e.Problem, string(accounting.DropsAll)) {
					got = append(got, e.Kind+" "+e.Node)
				}
			}
			if text := strings.Join(got, ", "); text != want {
				t.Errorf("a keeps %d lines: the history has %q; want %q", keptOnA, text, want)
			}
		})
	}
	f(0, "problem b, resolved b")
	f(900, "")
}
