package cluster

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// The cost of a crash, from docs/guarantees.md, with a margin for a busy machine.
const (
	// repeatedTime covers the last 0.75 seconds of a node, whose scrapes may be repeated.
	repeatedTime = time.Second

	// takeoverTime covers the three seconds in which a failed host is detected.
	takeoverTime = 5 * time.Second

	// unwrittenTime covers the last 250 ms of a process, whose samples are not on disk.
	unwrittenTime = time.Second

	// undeliveredTime covers the samples that wait on disk while the receiver is up.
	undeliveredTime = 2 * time.Second
)

// A crash is the sudden end of a pod of divvy. The zero value is no crash, and excuses nothing.
type crash struct {
	address  string        // of the pod
	from, to time.Time     // the crash happened in this period
	lossTime time.Duration // the pod's scrapes of this last period may be lost
}

// excusesSlot reports whether the crash explains a missed or doubled slot.
func (c crash) excusesSlot(v testbed.Violation) bool {
	return v.By[0] == c.address && isBetween(v.Slot, c.from.Add(-repeatedTime), c.to.Add(takeoverTime))
}

// maxGap returns the longest permitted time between two scrapes of a target.
func (c crash) maxGap() time.Duration { return scrapeInterval + takeoverTime + c.to.Sub(c.from) }

func (c crash) excusesLoss(s testbed.Scrape) bool {
	return s.By == c.address && c.wasUndelivered(s.Time)
}

// wasUndelivered reports whether a sample of that time may be lost, or sent again.
func (c crash) wasUndelivered(t time.Time) bool { return isBetween(t, c.from.Add(-c.lossTime), c.to) }

// excusesResend reports whether lines were sent again after the crash. Loki stores them once.
func (c crash) excusesResend(r counts.Resend) bool { return c.address != "" && r.Time.After(c.from) }

func isBetween(t, from, to time.Time) bool { return !t.Before(from) && !t.After(to) }

// findScraperOn returns a pod of divvy on a node; empty: on any. The pod has targets, because its
// crash would show nothing otherwise.
func (r *release) findScraperOn(node string) pod {
	r.t.Helper()
	var scrapers []string
	for _, scrapes := range r.readProduction(r.sources).scrapes {
		scrapers = append(scrapers, scrapes[len(scrapes)-1].By)
	}

	pods := r.pods()
	i := slices.IndexFunc(pods, func(p pod) bool {
		return (node == "" || p.Spec.NodeName == node) && slices.Contains(scrapers, p.Status.PodIP)
	})
	if i < 0 {
		r.t.Fatalf("no pod of divvy on node %q is among the scrapers %v", node, scrapers)
	}
	return pods[i]
}

// killContainer sends SIGKILL to a container of divvy, and waits until it is back in the cluster.
func (r *release) killContainer() crash {
	r.t.Helper()
	victim := r.findScraperOn("")
	_, id, _ := strings.Cut(victim.container().ContainerID, "://")
	r.createPod(workload{name: "kill", node: victim.Spec.NodeName, args: []string{"kill", id}, hostPID: true})

	at, err := time.Parse(time.RFC3339Nano, strings.TrimSpace(r.awaitOutput("kill")))
	r.must(err)
	r.logStep("%s was killed at %s", victim.Metadata.Name, formatTime(at))

	r.kubectl("wait", "pod/"+victim.Metadata.Name, "--for=jsonpath={.status.containerStatuses[0].restartCount}=1", "--timeout=2m")
	r.waitForCluster()
	return crash{address: victim.Status.PodIP, from: at, to: at, lossTime: unwrittenTime}
}

// This test is not parallel, because it disturbs every pod on the node.
func TestLossOfANodeCostsOnlyTheSlotsOfAFailedHost(t *testing.T) {
	requireCluster(t)
	survivors, lostNode := workers[:2], workers[2]

	apps := newFixture(t, "node-loss-apps")
	r := newRelease(t, "node-loss", apps, countedPartsOnly)
	r.sources = apps.startApps(survivors...)
	writer := apps.startServers(newWriter("on-lost-node", lostNode))[0]
	r.listTargets(r.addTargets(smallTargets), smallTargets.targets)

	r.install()
	r.waitForScrapes(3)
	victim := r.findScraperOn(lostNode)

	startNode := sync.OnceFunc(func() {
		r.logStep("%s is started", lostNode)
		r.must(runHook(*startCommand, lostNode))
	})
	defer startNode()

	c := crash{address: victim.Status.PodIP, from: time.Now(), lossTime: undeliveredTime}
	r.must(runHook(*stopCommand, lostNode))
	c.to = time.Now()
	r.logStep("%s was stopped after %s", lostNode, formatTime(c.from))

	r.waitForScrapes(2)
	r.checkCounts(c)
	r.checkNoScrapeSince(c)

	// The return of the node costs nothing more, and its logs arrive completely.
	startNode()
	r.waitForCluster()
	r.waitForScrapes(1)

	lines := production{lines: apps.readProduction([]pod{writer}).lines}
	r.checkDelivery(lines, excuseNothing)
	r.checkCounts(c)
}

// checkNoScrapeSince checks that the command of -stop has really stopped the pod.
func (r *release) checkNoScrapeSince(c crash) {
	r.t.Helper()
	for target, scrapes := range r.readProduction(r.sources).scrapes {
		last := scrapes[len(scrapes)-1]
		if last.By == c.address {
			r.t.Fatalf("the stopped node scraped %s at %s", target, formatTime(last.Time))
		}
	}
}
