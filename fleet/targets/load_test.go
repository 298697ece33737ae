package targets

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// The metrics include unclustered targets, and exclude targets that a peer has taken over.
func TestLoadMetricsCountOwnedTargets(t *testing.T) {
	view := owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b", Peer: true}).
		WithLoans([]owner.Loan{{At: 1 << 40, Holder: "a"}, {At: 1 << 41, Holder: "b"}})
	registry := prometheus.NewRegistry()
	NewLocal(Config{
		Self: "a", View: cell.New(view), Registry: registry,
		Costs: func() []status.Cost {
			return []status.Cost{
				{Key: 1 << 40, Shared: true, Series: 100, SamplesPerSecond: 10},
				{Key: 1 << 41, Shared: true, Series: 1000, SamplesPerSecond: 100},
				{Key: 1 << 41, Series: 5, SamplesPerSecond: 0.5},
			}
		},
	})
	want := `# HELP divvy_balance_samples_per_second Samples per second of the targets that this node scrapes.
# TYPE divvy_balance_samples_per_second gauge
divvy_balance_samples_per_second 10.5
# HELP divvy_balance_series Series of the targets that this node scrapes.
# TYPE divvy_balance_series gauge
divvy_balance_series 105
`
	if err := testutil.GatherAndCompare(registry, strings.NewReader(want), "divvy_balance_series", "divvy_balance_samples_per_second"); err != nil {
		t.Error(err)
	}
}
