package report

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

func TestOutdatedPeerIsAProblemUntilItIsUpgraded(t *testing.T) {
	f := func(report string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			a := newTestCluster(t, "a", "b", "c").Nodes["a"]
			isUpgraded := false
			a.cfg.Ask = func(ctx context.Context, node string, body []byte) ([]byte, error) {
				if node == "c" && !isUpgraded {
					return []byte(report), nil
				}
				return a.Send(ctx, node, body)
			}
			a.applyConfig()

			got := a.Fleet(t.Context()).Problems
			if len(got) != 1 || got[0].Code != condition.NodeOutdated || got[0].Nodes != fleet.NewNodeSet("c") {
				t.Fatalf("%s: got %+v", report, got)
			}
			if !strings.HasSuffix(got[0].Text, "upgrade through 0.6.0, or stop all nodes first") {
				t.Errorf("%q lacks the remedy", got[0].Text)
			}

			isUpgraded = true
			time.Sleep(poll.CacheTTL)
			if got := a.Fleet(t.Context()).Problems; len(got) > 0 {
				t.Errorf("after the upgrade: got %+v", got)
			}
		})
	}

	f(`{"name": "c", "version": "v0.5.0", "problems": []}`)
	f(`{"name": "c", "version": "v0.2.0", "problems": ["w is unhealthy: only a sentence"]}`)
}

func TestCurrentBuildIsNotOutdatedWhateverItsVersion(t *testing.T) {
	for _, version := range []string{"v0.6.0", "v0.10.0", "v0.0.0-dev", "v0.1.0", "acme-7", ""} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a", "b")
			for _, n := range w.Nodes {
				n.Status.Version = version
			}

			if got := w.Nodes["a"].Fleet(t.Context()).Problems; len(got) > 0 {
				t.Errorf("%q: got %+v", version, got)
			}
		})
	}
}
