package targets

import (
	"testing"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestASharedLoopbackTargetOfSeveralHostsGetsANote(t *testing.T) {
	f := func(url string, isShared bool, peer string, want int) {
		t.Helper()
		inv := newInventory([]status.Target{{Component: component, URL: url, Clustered: isShared}})
		if notes := listLoopbackNotes(inv, []fleet.Peer{{Addr: "10.0.0.1:1"}, {Addr: peer}}); len(notes) != want {
			t.Errorf("%s with the peer %s: %v", url, peer, notes)
		}
	}

	f("http://localhost:9100/metrics", true, "10.0.0.2:1", 1)
	f("http://[::1]:9100/metrics", true, "10.0.0.2:1", 1)
	f("http://localhost:9100/metrics", true, "10.0.0.1:2", 0)
	f("http://localhost:9100/metrics", false, "10.0.0.2:1", 0)
	f("http://localhost:9115/probe?target=shop", true, "10.0.0.2:1", 0)
	f("http://shop:9100/metrics", true, "10.0.0.2:1", 0)
}
