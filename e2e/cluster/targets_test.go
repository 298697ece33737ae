package cluster

import (
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
)

// targetsConfig scrapes the targets that one pod lists. They need no pod each, and have no host,
// so every node of divvy gets some.
const targetsConfig = `
discovery.http "counted" {
	url              = %q
	refresh_interval = "2s"
}

prometheus.scrape "counted" {
	targets         = discovery.http.counted.targets
	scrape_interval = %[2]q
	scrape_timeout  = %[2]q
	forward_to      = [prometheus.remote_write.default.receiver]

	clustering {
		enabled = true
	}
}
`

// A targetSet is a pod with many targets, on the node of the receiver.
type targetSet struct {
	targets  int
	series   int // of each target
	interval time.Duration
}

// smallTargets have six slots in each second, so a short error in ownership affects some of them.
var smallTargets = targetSet{targets: 30, series: 20, interval: scrapeInterval}

// addTargets starts the pod of a set, and adds it to the configuration. It lists no targets yet.
func (r *release) addTargets(set targetSet) pod {
	r.t.Helper()
	args := []string{"targets", fmt.Sprintf("-targets=%d", set.targets), fmt.Sprintf("-series=%d", set.series)}
	p := r.startServers(workload{name: "targets", node: workers[0], args: args})[0]

	r.values["extraConfig"] = fmt.Sprintf(targetsConfig, formatURL(p, "/sd"), set.interval)
	r.sources = append(r.sources, p)
	return p
}

// listTargets makes the pod of a set list its first n targets.
func (r *release) listTargets(p pod, n int) {
	r.t.Helper()
	r.logStep("%d targets are listed", n)
	r.must(api.post(p.proxyPath(counts.Port, fmt.Sprintf("/list?targets=%d", n)), nil))
}

// waitForScrapes waits until every target has been scraped n more times.
func (r *release) waitForScrapes(n int) {
	r.t.Helper()
	before := r.readProduction(r.sources).scrapes
	r.waitUntil(2*time.Minute, "every target is scraped", func() error {
		for target, scrapes := range r.readProduction(r.sources).scrapes {
			if got := len(scrapes) - len(before[target]); got < n {
				return fmt.Errorf("%s has %d of %d scrapes", target, got, n)
			}
		}
		return nil
	})
}
