package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

func TestProposalsNameNodesThatFailToCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "failing")
		for name, node := range w.Nodes {
			table := wire.NewTable(1)
			for i := range 20 {
				table.Resolve([]labels.Labels{labels.FromStrings("__name__", "a_total", "pod", name, "code", fmt.Sprint(i))}, nil)
			}
			node.cfg.Snapshots = func(string) iter.Seq2[string, volume.Snapshot] {
				return func(yield func(string, volume.Snapshot) bool) { yield("out", table.TakeSnapshot()) }
			}
		}

		a := w.Nodes["a"]
		failing := w.Nodes["failing"]
		answer := failing.OnRequest
		failing.OnRequest = func(ctx context.Context, peer string, body []byte) ([]byte, error) {
			var req poll.Request
			_ = json.Unmarshal(body, &req)
			if req.Want != poll.WantVolume {
				body = []byte(`{"want": "unknown"}`)
			}
			return answer(ctx, peer, body)
		}

		got, err := a.Volume(t.Context(), volume.Query{Selector: "a_total", Propose: true})
		if err != nil {
			t.Fatal(err)
		}
		family := got.Proposals.Families[0]
		if family.Series != 40 || family.Proposals[0].After != 2 || family.Proposals[1].After != 20 {
			t.Errorf("got %+v; want 2 and 20 of 40 series", family)
		}
		if silent := got.Proposals.Silent; len(silent) != 1 || silent[0].Name != "failing" {
			t.Errorf("the silent nodes are %+v", silent)
		}
	})
}
