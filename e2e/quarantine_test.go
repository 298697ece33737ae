package e2e

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

func TestDeadlyTargetIsSetAsideAndThenCostsNoSlot(t *testing.T) {
	checkQuarantine(t, "prometheus.scrape")
}

func TestDeadlyProfileIsSetAsideAndThenCostsNoSlot(t *testing.T) {
	checkQuarantine(t, "pyroscope.scrape")
}

// checkQuarantine lets a target kill each node that reads its response. It ends three processes, which return
// without their disks, and no slot is missed from then on. After a correction, an operator releases it.
func checkQuarantine(t *testing.T, component string) {
	t.Parallel()
	c := newCluster(t, 3)
	names := []string{"a", "b", "c"}

	var isDeadly atomic.Bool
	var harmless atomic.Int32
	var readAt sync.Map // by node
	readers := make(chan string, 10)
	addr := c.host + ":29101"
	defer c.serve(addr, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isDeadly.Load() {
			harmless.Add(1)
			fmt.Fprintln(w, "# empty")
			return
		}

		fmt.Fprintln(w, "# the first half")
		_ = http.NewResponseController(w).Flush() // the node is still waiting
		select {
		case <-time.After(500 * time.Millisecond):
			// The profiles of one slot end only one process. The next one serves after the lead time.
			name := r.Header.Get(testbed.NodeHeader)
			previous, hasRead := readAt.Swap(name, time.Now())
			if !hasRead || time.Since(previous.(time.Time)) > leadTime/2 {
				readers <- name
			}
			<-r.Context().Done()
		case <-r.Context().Done():
		}
	})).Close()

	for _, name := range names {
		config, _ := os.ReadFile(c.node(name).path("config.alloy")) // node has just written it
		c.node(name).configure(string(config) + fmt.Sprintf(`
%s "deadly" {
  targets         = [{"__address__" = %q}]
  forward_to      = []
  scrape_interval = "3s"
  scrape_timeout  = "3s"
  http_headers    = {%q = [sys.env("NODE")]}
  clustering {
    enabled = true
  }
}
`, component, addr, testbed.NodeHeader))
	}
	c.node("a").start()
	c.start(names...)

	c.wait(2 * 3 * time.Second) // a new cluster watches the first response, which would save one process
	isDeadly.Store(true)
	for range 3 {
		select {
		case name := <-readers:
			c.node(name).kill()
			check(t, os.RemoveAll(c.node(name).storage))
			c.node(name).launch()
		case <-time.After(membershipTimeout):
			t.Fatal("the target is set aside too early")
		}
	}

	c.waitUntil(membershipTimeout, "the nodes are back, and the status names the target", func() bool {
		status, _ := c.node("a").runFleet("status")
		return c.hasConverged(names...) && regexp.MustCompile(addr+`\S+ is set aside`).MatchString(status)
	})
	from := time.Now()
	c.wait(2*slotInterval + slotLate)

	stats := c.collectSlotStats(from, time.Now(), anyScrape)
	c.checkNoSlots("missed", stats.missed)
	if len(readers) > 0 || stats.slots < clusterTargets {
		t.Errorf("%d further nodes have read the response; %v", len(readers), stats)
	}
	c.node("b").checkFleetOutput(0, "targets --health down", "set aside")
	if component == "prometheus.scrape" {
		c.node("b").checkFleetOutput(1, "why "+addr, "^down", "set aside")
	}

	isDeadly.Store(false)
	harmless.Store(0)
	c.node("c").checkFleetOutput(0, "release "+addr, "Released")
	c.waitUntil(membershipTimeout, "the target is scraped again", func() bool { return harmless.Load() > 0 })
}
