package extra

import (
	"testing"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/logs/docker"
	"github.com/divvy-collector/divvy/logs/kubepods"
)

func TestHealthCountsFailingLogs(t *testing.T) {
	f := func(got, want condition.Extent) {
		t.Helper()
		if got != want {
			t.Errorf("got %+v; want %+v", got, want)
		}
	}

	pods := []kubepods.Status{{Problem: "denied"}, {}, {Problem: "denied"}}
	f(summarisePodLogs(pods, true).Extent, condition.Extent{Owned: 2})
	f(summarisePodLogs(pods, false).Extent, condition.Extent{Local: 2})
	f(summariseContainers([]docker.Status{{Problem: "denied"}, {}}).Extent, condition.Extent{Local: 1})
}
