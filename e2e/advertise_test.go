package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// No node has the interface that it searches, and the third advertises a loopback address.
func TestNodesAdvertiseTheAddressOfTheirRoute(t *testing.T) {
	t.Parallel()
	c := newClusterIn(t, newNetwork(t, 3), 3)
	for _, name := range nameNodes(3) {
		d := c.node(name)
		d.args = slices.DeleteFunc(d.args, func(arg string) bool { return strings.HasPrefix(arg, "--cluster.advertise-address") })
		d.args = append(d.args, "--server.http.listen-addr=0.0.0.0:22345", "--cluster.advertise-interfaces=missing0")
		d.configure("")
	}

	c.start("a", "b")
	if _, peers := c.node("a").get("/api/v0/web/peers"); !strings.Contains(peers, c.node("b").addr) {
		t.Errorf("the peers lack the address %s: %s", c.node("b").addr, peers)
	}

	wrong := c.node("c")
	wrong.args = append(wrong.args, "--cluster.advertise-address=127.0.1.1")
	wrong.launch()
	c.waitUntil(30*time.Second, "the status names the address", func() bool {
		codes, _ := wrong.listProblemCodes()
		return slices.Contains(codes, condition.AddressUnreachable)
	})
}

func TestNodeWithoutASecretDoesNotListenBeyondLoopback(t *testing.T) {
	t.Parallel()
	c := newClusterIn(t, newNetwork(t, 1), 1)
	d := c.node("a")
	d.removeSecret()
	d.launch()
	c.waitUntil(30*time.Second, "the error names the remedy", func() bool { return len(d.grepLog("set --cluster.secret-file")) > 0 })
}
