package e2e

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// forEachExtent runs a test for a fault on one, two and all of three nodes.
func forEachExtent(t *testing.T, test func(c *cluster, names, faulty []string)) {
	testenv.RequireLong(t)
	t.Parallel()

	names := nameNodes(3)
	for i, extent := range []string{"one", "most", "all"} {
		t.Run(extent, func(t *testing.T) {
			t.Parallel()
			test(newCluster(t, len(names)), names, names[:i+1])
		})
	}
}

func TestStarvedClustersServeTheSlotsOfProfiles(t *testing.T) {
	forEachExtent(t, func(c *cluster, names, faulty []string) {
		server := pyroscope.New()
		listener := c.serve(c.host+":24040", server)
		c.t.Cleanup(func() { listener.Close() })

		list := c.runProfiled()
		for _, name := range names {
			c.configureProfiles(name, list)
			c.node(name).editConfig(`"3s"`, `"5s"`)
			c.node(name).editConfig(`timeout = "2s"`, `timeout = "4s"`)
		}
		c.start(names...)
		c.wait(2 * slotInterval)

		const rounds = 8
		from := time.Now()
		c.pauseInTurn(faulty, 1500*time.Millisecond, slotInterval, rounds)
		c.wait(2 * slotInterval)

		stored := 0
		for _, series := range summariseProfiles(c.t, server.Pushes()) {
			count := 0
			for _, p := range series {
				if p.to.After(from) && p.to.Before(from.Add(rounds*slotInterval)) {
					count++
				}
			}
			stored += min(count, rounds)
		}

		if due := 2 * rounds * profiledCount; 10*stored < 9*due {
			c.t.Errorf("%d of %d profiles have arrived", stored, due)
		}
	})
}

var memoryRejection = regexp.MustCompile(`(?m)^divvy_memory_rejections_total\{.*\} [1-9]`)

// The faulty nodes have a target of their own that exceeds their memory.
func TestStarvedClustersWithoutMemoryMissNoSlot(t *testing.T) {
	testenv.RequireLong(t)

	var page []byte
	for i := range 1_000_000 {
		page = fmt.Appendf(page, "sessions{user=\"%d\"} 1\n", i)
	}

	forEachExtent(t, func(c *cluster, names, faulty []string) {
		huge := c.serve(c.host+":29200", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(page) }))
		c.t.Cleanup(func() { huge.Close() })

		for _, name := range faulty {
			d := c.node(name)
			base, err := os.ReadFile(d.path("config.alloy"))
			check(c.t, err)

			d.env = append(d.env, "GOMEMLIMIT=128MiB")
			d.configure(string(base) + fmt.Sprintf(`prometheus.scrape "huge" {
				targets = [{"__address__" = %q}]
				scrape_interval = "10s"
				forward_to = [prometheus.remote_write.sink.receiver]
			}`, huge.Addr()))
		}

		from := c.startAndWarmUp(names...)
		c.wait(30 * time.Second)
		c.checkNoSlots("missed", c.collectSlotStats(from, time.Now(), anyScrape).missed)
		c.checkDelivered()

		for _, name := range faulty {
			if _, metrics := c.node(name).get("/metrics"); !memoryRejection.MatchString(metrics) {
				c.t.Errorf("%s had enough memory", name)
			}
		}
	})
}

func TestStarvedClustersDeliverTheSlotsOfAnOutageAndAReload(t *testing.T) {
	forEachExtent(t, func(c *cluster, names, faulty []string) {
		from := c.startAndWarmUp(names...)
		pause := func() { c.pauseInTurn(faulty, 1500*time.Millisecond, slotInterval, 2) }

		c.stopReceiver()
		pause()
		for _, name := range names {
			c.node(name).editConfig("10MiB", "11MiB")
			c.node(name).signal(syscall.SIGHUP)
		}
		pause()
		c.startReceiver()
		pause()

		c.wait(slotInterval)
		c.checkNoSlots("missed", c.collectSlotStats(from, time.Now(), anyScrape).missed)
		c.checkDelivered()
	})
}
