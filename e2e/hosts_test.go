package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang/snappy"

	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A scrapeCounter receives remote write and counts the scrapes of exporters by instance. It also
// serves the metrics of a shared database and counts its scrapes.
type scrapeCounter struct {
	mu     sync.Mutex
	hosts  map[string]map[int64]int // number of samples, by instance and timestamp
	shared int
}

func (c *scrapeCounter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/metrics" {
		c.mu.Lock()
		c.shared++
		c.mu.Unlock()
		fmt.Fprintln(w, "db_up 1")
		return
	}
	body, err := io.ReadAll(r.Body)
	if err == nil {
		body, err = snappy.Decode(nil, body)
	}
	points, _, decodeErr := sinktest.Decode1(body)
	if err != nil || decodeErr != nil {
		http.Error(w, "cannot read request", http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range points {
		if !strings.Contains(p.Series, `__name__="node_time_seconds"`) {
			continue
		}
		_, instance, _ := strings.Cut(p.Series, `instance="`)
		instance, _, _ = strings.Cut(instance, `"`)
		if c.hosts[instance] == nil {
			c.hosts[instance] = map[int64]int{}
		}
		c.hosts[instance][p.T]++
	}
}

// countAndReset returns the number of scrapes of each host and of the database since the last call.
func (c *scrapeCounter) countAndReset() (hosts map[string]int, shared int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hosts = map[string]int{}
	for name, at := range c.hosts {
		hosts[name] = len(at)
	}
	shared = c.shared
	c.hosts, c.shared = map[string]map[int64]int{}, 0
	return hosts, shared
}

// One clustered scrape has the exporter of the host and a database. Each host is scraped by
// its own node and the database by one, also after a node was killed.
func TestSlotsOfHostsAndADatabaseAreScrapedOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	scrapes := &scrapeCounter{hosts: map[string]map[int64]int{}}
	srv := httptest.NewServer(scrapes)
	t.Cleanup(srv.Close)
	for _, name := range []string{"a", "b", "c"} {
		d := c.node(name)
		d.env = append(d.env, "HOSTNAME=host-"+name)
		d.configure(fmt.Sprintf(`
			prometheus.exporter.unix "host" {
				set_collectors = ["time"]
			}

			prometheus.scrape "all" {
				targets         = concat(prometheus.exporter.unix.host.targets, [{"__address__" = %q, "instance" = "db"}])
				scrape_interval = "1s"
				scrape_timeout  = "900ms"
				forward_to      = [prometheus.remote_write.book.receiver]

				clustering {
					enabled = true
				}
			}

			prometheus.remote_write "book" {
				endpoint {
					url = "%s/api/v1/write"
				}
			}`, srv.Listener.Addr(), srv.URL))
	}
	c.start("a", "b", "c")
	check := func(seconds int, names ...string) {
		t.Helper()
		scrapes.countAndReset()
		c.wait(time.Duration(seconds) * time.Second)
		hosts, shared := scrapes.countAndReset()
		near := func(n int) bool { return n >= seconds-2 && n <= seconds+1 } // scrapes are in flight at both ends
		for _, name := range names {
			if !near(hosts["host-"+name]) {
				t.Errorf("host %s was scraped %d times in %d s", name, hosts["host-"+name], seconds)
			}
		}
		if !near(shared) || len(hosts) != len(names) {
			t.Errorf("in %d s the database was scraped %d times, hosts %v", seconds, shared, hosts)
		}
	}
	check(10, "a", "b", "c")
	c.node("b").kill()
	c.waitUntil(15*time.Second, "two nodes are left", func() bool { return c.hasConverged("a", "c") })
	c.wait(2 * time.Second)
	check(10, "a", "c")
}
