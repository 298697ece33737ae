package scrape

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// Messages of a handover name a target by this key, whichever signature their sender has seen.
func TestSignedTargetIsFoundByItsKeyWithoutTheSignature(t *testing.T) {
	configure := func(cfg *Config) { cfg.ExcludedLabels = []string{"__param_sig"} }
	runClusterWith(t, 1, configure, func(tc *testCluster) {
		pool := tc.nodes["a"].pool
		pool.SetTargets([]telemetry.Target{labels.FromStrings("__address__", tc.hosts[0], "__param_sig", "1")})
		key := owner.TargetKey(tc.targets()[0])

		if _, ok := pool.Discovered(key); !ok {
			t.Error("the target is not among the discovered ones")
		}

		pool.mu.Lock()
		defer pool.mu.Unlock()
		if pool.targets[key] == nil {
			t.Error("the pool has the target under another key")
		}
	})
}
