package fleetcmd

import (
	"testing"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/queries"
)

func TestInputsOfOwnAlertsCountAsUsed(t *testing.T) {
	input, _ := selector.Parse("prometheus_remote_storage_samples_failed_total")
	if r := addOwnAlerts(&queries.Set{}).Check(queries.Drop(queries.Matching(input))); len(r.Findings) == 0 {
		t.Errorf("got %+v", r)
	}
}
