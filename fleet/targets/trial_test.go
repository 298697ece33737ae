package targets

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestTargetIsTriedFromItsOwnerAndTwoOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c", "d")
		w.SetTargets(func(string) []string { return []string{"app:1"} })
		a := w.Nodes["a"]
		target := a.ListTargets()[0]
		m, _ := target.Owner(a.View.Load(), time.Now())
		var fetches atomic.Int32
		for name, h := range w.Nodes {
			h.cfg.Try = func(ctx context.Context, _ string, _ owner.Key) status.Scrape {
				fetches.Add(1)
				if name == m.Name {
					<-ctx.Done()
					return status.Scrape{Err: "timeout"}
				}
				return status.Scrape{Bytes: 7}
			}
		}
		check := func(wantFetches int32) {
			t.Helper()
			trials, err := a.Try(t.Context(), component, target.Key)
			var got []string
			for _, trial := range trials {
				got = append(got, fmt.Sprint(trial.IsOwner, trial.Bytes, trial.Err))
			}
			if err != nil || strings.Join(got, ", ") != "true 0timeout, false 7, false 7" || trials[0].Node != m.Name || fetches.Load() != wantFetches {
				t.Errorf("%+v after %d fetches: %v", trials, fetches.Load(), err)
			}
		}
		check(3)
		check(3)
		time.Sleep(trialTTL)
		check(6)
		if _, err := a.Try(t.Context(), component, target.Key+1); !errors.As(err, new(*UnknownTarget)) {
			t.Errorf("an unknown target: %v", err)
		}
	})
}
