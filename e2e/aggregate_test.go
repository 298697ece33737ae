package e2e

import (
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// The generations of the pods of a shop, in the order in which the tests add them.
const (
	steadyPods = iota
	replacedPods
	pushedPods
	replacementPods
	temporaryPods
)

const podAge = 24 * time.Hour

// Each write of each output has exactly the value that the laws of prometheus.aggregate define. Only
// the writes directly after the kill are exempt, and the later ones make up for them.
func TestAggregatesAreExactThroughChurnRestartsAnOutageAndAKill(t *testing.T) {
	t.Parallel()
	a := newAggregateCluster(t, quickTiming)
	first := a.startShop()

	a.restartWithChurn()
	a.checkItemCounts()
	a.restartDuringOutage("b")

	last, recovered := a.killBetweenWrites("c")
	a.checkSingleRun(writePeriod{first, last})
	a.checkWrites(writePeriod{recovered, recovered.Add(a.interval)})
	a.checkNewRuns()
	a.checkOutputsMatch()

	a.checkNoOutputFalls()
	a.checkNoRawSeries()
	a.checkNoRejections()
}

// The same holds with the default delay, a slow receiver, loans, reloads, a restart of all nodes, and
// the return of a killed node with its old state.
func TestAggregatesAreExactThroughLoansReloadsAndARestartOfAllNodes(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()
	a := newAggregateCluster(t, aggregateTiming{scrape: 5 * time.Second, interval: 10 * time.Second, delay: 15 * time.Second})
	for _, name := range aggregateNodes {
		a.node(name).currentArgs = []string{"--cluster.balance=on"}
	}
	a.proxy.setLatency(500 * time.Millisecond)
	first := a.startShop()

	a.restartWithChurn()
	a.overloadBusiestNode()
	a.reloadWithUnusedRule()
	a.restartDuringOutage("b")
	a.waitUntil(10*time.Minute, "there are loans", func() bool { return a.countLoans(aggregateNodes...) > 0 })

	last, recovered := a.killBetweenWrites("c")
	a.checkSingleRun(writePeriod{first, last})
	a.checkWrites(writePeriod{recovered, recovered})
	a.checkNoRejections() // the queue of the killed node may have samples that are out of order by now

	a.node("c").start()
	a.awaitMembers()
	a.checkWrites(writePeriod{recovered.Add(a.interval), a.findNextWrite(time.Now()).Add(a.interval)})

	a.stopNodes()
	a.startNodes()
	resumed := a.findNextWrite(time.Now().Add(a.interval + a.delay))
	a.checkWrites(writePeriod{resumed, resumed.Add(a.interval)})

	a.checkNoOutputFalls()
	a.checkNoRawSeries()
}

// startShop starts the nodes and the first pods. It returns the first write that must have all outputs.
func (a *aggregateCluster) startShop() (firstWrite time.Time) {
	a.t.Helper()
	a.shop.addPods(podAge, false)
	a.shop.addPods(podAge, false)
	a.shop.addPods(podAge, true)
	for _, name := range aggregateNodes {
		a.configureShop(name, true)
	}

	a.startNodes()
	a.pushPods()
	a.awaitWrite(time.Now())
	return a.findNextWrite(time.Now())
}

// restartWithChurn restarts all nodes in turn, while pods come, go and restart.
func (a *aggregateCluster) restartWithChurn() {
	a.t.Helper()
	a.shop.addPods(0, false)
	a.shop.changePods(replacedPods, removePod)
	a.restartWithoutProblems("a")

	a.shop.changePods(steadyPods, resetPod)
	a.shop.changePods(pushedPods, resetPod)
	a.shop.addPods(0, false)
	a.restartWithoutProblems("b")

	a.shop.changePods(replacedPods, restorePod)
	a.shop.changePods(temporaryPods, removePod)
	a.shop.addPods(0, true)
	a.restartWithoutProblems("c")
	a.awaitGoodStatus()
}

// restartDuringOutage restarts a node and some pods while the receiver is down. It returns when the
// backlogs are delivered, and the last write has counted the restart of the pods.
func (a *aggregateCluster) restartDuringOutage(name string) {
	a.t.Helper()
	a.proxy.setFault(func(string) bool { return true })
	a.shop.changePods(replacementPods, resetPod)
	counted := a.findNextWrite(time.Now().Add(a.scrape + a.delay))

	a.wait(a.interval)
	a.restartNode(name)
	a.wait(a.interval)

	a.proxy.setFault(nil)
	a.wait(time.Until(counted))
	a.awaitWrite(time.Now().Add(-a.interval))
}

// killBetweenWrites kills a node at a time at which the laws promise that no increase is lost: the
// last write is complete, and the next has not begun. It returns the last write, and the first
// later one whose cut follows a scrape of each of the node's targets.
func (a *aggregateCluster) killBetweenWrites(name string) (last, recovered time.Time) {
	a.t.Helper()
	const writeTime, takeoverTime = 2500 * time.Millisecond, 5 * time.Second

	a.waitUntil(aggregateTimeout, "a write is delivered in time for the kill", func() bool {
		last = a.findNextWrite(time.Now().Add(-writeTime))
		a.awaitWrite(last)
		a.wait(time.Until(last.Add(writeTime)))
		return time.Until(last.Add(a.interval)) > 1500*time.Millisecond
	})

	killed := a.node(name).kill()
	return last, a.findNextWrite(killed.Add(a.scrape + takeoverTime + a.delay))
}

// checkNewRuns fails the test unless the kill has affected some outputs of each counter, but not all.
func (a *aggregateCluster) checkNewRuns() {
	a.t.Helper()
	for _, name := range shopCounters {
		runs := "count by (service, le) (last_over_time(" + name + `{job="shop"}[1h]))`
		if least, most := a.queryNumber("min("+runs+")"), a.queryNumber("max("+runs+")"); least != 1 || most != 2 {
			a.t.Errorf("the outputs of %s have %v to %v runs; want 1 to 2", name, least, most)
		}
	}
}

// checkItemCounts waits for two instants without samples in flight, at which the counts of the
// component agree with those of its neighbours. prometheus.scrape does not count its staleness
// markers, so the component has received a constant number of additional samples.
func (a *aggregateCluster) checkItemCounts() {
	a.t.Helper()
	var counts map[string]accounting.Counts
	defer func() { a.t.Logf("item counts: %+v", counts) }()

	firstMerged := map[int64]int64{} // by the number of markers
	a.waitUntil(30*time.Second, "the item counts balance", func() bool {
		counts = a.node("a").sumCounts()
		c := counts["prometheus.aggregate.shop"]
		sent := counts["prometheus.scrape.shop"].Forwarded() + counts["prometheus.receive_http.shop"].Forwarded()
		markers := c.In() - c.Created - sent
		if markers < 0 || c.Created == 0 || c.Forwarded() != counts["prometheus.remote_write.sink"].In() {
			return false
		}

		if firstMerged[markers] == 0 {
			firstMerged[markers] = c.Merged
		}
		return c.Merged-firstMerged[markers] >= int64(2*shopOutputs)
	})

	if c := counts["prometheus.aggregate.shop"]; c.Dropped+c.Failed+c.Errors > 0 {
		a.t.Error("the component has counted irregular samples")
	}
}

// overloadBusiestNode gives many more series to the targets of the node that has the most.
func (a *aggregateCluster) overloadBusiestNode() {
	a.wait(a.scrape)
	a.shop.mu.Lock()
	defer a.shop.mu.Unlock()

	byNode := map[string][]*shopPod{}
	for _, p := range a.shop.pods {
		if !p.isPushed {
			byNode[p.scrapedBy] = append(byNode[p.scrapedBy], p)
		}
	}

	for _, p := range slices.MaxFunc(slices.Collect(maps.Values(byNode)), func(x, y []*shopPod) int { return len(x) - len(y) }) {
		p.padding = 300
	}
}

// reloadWithUnusedRule adds a rule on one node after the other, so that all series are resolved again.
func (a *aggregateCluster) reloadWithUnusedRule() {
	a.t.Helper()
	for _, name := range aggregateNodes {
		d := a.node(name)
		text, err := os.ReadFile(d.path("config.alloy"))
		check(a.t, err)

		d.configure(strings.Replace(string(text), "rule {", "rule {\nmatch = \"unused\"\nwithout = [\"pod\"]\n}\n\nrule {", 1))
		a.reloadNode(name)
	}
}

// reloadNode reloads a node, and lets it scrape.
func (a *aggregateCluster) reloadNode(name string) {
	a.t.Helper()
	if code, body := a.node(name).get("/-/reload"); code != http.StatusOK {
		a.t.Fatalf("reload %s: %d %s", name, code, body)
	}
	a.wait(a.scrape)
}
