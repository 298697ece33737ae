package targets

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// No response from a peer can break the table of targets.
func FuzzServed(f *testing.F) {
	f.Add([]byte(`{"digests":[{"component":"prometheus.scrape.x","count":3,"hash":"x","clustered":true}],"targets":[{"s":0,"k":1,"o":true,"a":5}]}`))
	f.Add([]byte(`{"digests":[{"component":"y","count":-3}],"targets":[{"s":7},{"s":-1}]}`))
	f.Add([]byte(`{"targets":[{"s":0,"t":-9223372036854775808,"a":9223372036854775807}]}`))
	f.Fuzz(func(t *testing.T, response []byte) {
		var s servedTargets
		if json.Unmarshal(response, &s) != nil {
			return
		}
		w := newTestCluster(t, "a")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(3) })
		a := w.Nodes["a"]
		reports := []nodeTargets{{node: "b", servedTargets: s, lists: make([][]status.Target, len(s.Digests))}, {node: "a", servedTargets: a.local.listServed()}}
		reports[1].lists = [][]status.Target{a.local.loadInventory().sets[0].targets}
		tab := targetTable{at: time.Now(), view: a.View.Load(), rows: buildRows(reports), history: newOwnerHistory(a.table.observer)}
		if p := tab.selectPage(matcher{}); p.Total != 3 {
			t.Errorf("%d targets", p.Total)
		}
	})
}
