package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Raw series pass until the last node has loaded the component, and again as soon as the first removes it.
func TestAggregationIsRolledOutWithReloadsAndRolledBack(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()

	a := startRawShop(t)
	stop := a.watchProblems("a")
	defer stop()

	a.rollOutAndBack(func(name string, aggregates bool) {
		a.configureShop(name, aggregates)
		a.reloadNode(name)
	})
}

func TestAggregatesAreExactThroughARollbackAnUpgradeAndAStop(t *testing.T) {
	testenv.RequireLong(t)
	forEachRelease(t, oldestPeer, checkAggregatesThroughRollback)
}

func checkAggregatesThroughRollback(t *testing.T, old release) {
	t.Parallel()

	a := newAggregateCluster(t, quickTiming)
	a.awaitWrite(a.startShop().Add(a.interval))
	checkNextWrite := func() {
		write := a.findNextWrite(time.Now().Add(a.interval + a.delay))
		a.checkWrites(writePeriod{write, write})
	}

	for _, program := range []string{old.program, ""} {
		for _, name := range aggregateNodes {
			a.node(name).program = program
			a.restartNode(name)
		}
		checkNextWrite()
	}
	a.checkOutputsMatch()

	const outputs = `{instance=~"aggregated.*"}`
	before := len(a.querySamples(outputs))
	a.stopNodes()
	a.startNodes()
	checkNextWrite()
	if after := len(a.querySamples(outputs)); after != before {
		t.Errorf("a clean stop of all nodes has turned %d series into %d", before, after)
	}

	a.checkNoOutputFalls()
	a.checkNoRejections()
}

// startRawShop starts nodes that scrape a shop without aggregating it.
func startRawShop(t *testing.T) *aggregateCluster {
	t.Helper()
	a := newAggregateCluster(t, quickTiming)
	a.shop.addPods(podAge, false)
	a.shop.addPods(podAge, false)
	for _, name := range aggregateNodes {
		a.configureShop(name, false)
	}

	a.startNodes()
	a.awaitRawSeries()
	return a
}

// rollOutAndBack gives the component to one node after the other, and then takes it away again.
func (a *aggregateCluster) rollOutAndBack(change func(node string, aggregates bool)) {
	a.t.Helper()
	started := time.Now()
	for _, name := range aggregateNodes {
		a.awaitRawSeries()
		if n := len(a.querySamples(`{instance=~"aggregated.*"}`)); n > 0 {
			a.t.Errorf("there are %d outputs while %s lacks the component", n, name)
		}
		change(name, true)
	}

	a.awaitWrite(time.Now())
	a.awaitCurrentSeries(0, shopOutputs)
	a.wait(spikeWindow / 2)
	a.awaitGoodStatus()

	for _, name := range aggregateNodes {
		change(name, false)
		a.awaitRawSeries()
	}
	a.wait(spikeWindow)

	a.checkGapIsCounted()
	a.checkNoSpike(writePeriod{started, time.Now()})
	a.checkNoOutputFalls()
	a.checkNoRejections()
}

// awaitRawSeries waits until all raw series have a new sample, and no output is current.
func (a *aggregateCluster) awaitRawSeries() {
	a.t.Helper()
	pods := float64(len(a.shop.listPods()))
	expr := fmt.Sprintf(`count(timestamp(shop_requests_total{instance=~"pod.*"}) > %s)`, formatUnixTime(time.Now()))
	a.waitUntil(aggregateTimeout, "all pods have new raw samples", func() bool { return a.queryNumber(expr) == pods })
	a.awaitCurrentSeries(pods*shopOutputs/shopServices, 0)
}

// awaitCurrentSeries waits for the numbers of raw series and outputs that are not stale. Its limit is
// shorter than the time after which a series without a marker becomes stale.
func (a *aggregateCluster) awaitCurrentSeries(raw, outputs float64) {
	a.t.Helper()
	var got [2]float64
	defer func() { a.t.Logf("%s: %v raw series and %v outputs", time.Now().Format(time.TimeOnly), got[0], got[1]) }()

	a.waitUntil(30*time.Second, fmt.Sprintf("there are %v raw series and %v outputs", raw, outputs), func() bool {
		got[0] = a.queryNumber("count({" + shopInputs + `, instance=~"pod.*"})`)
		got[1] = a.queryNumber("count({" + shopInputs + `, instance=~"aggregated.*"})`)
		return got == [2]float64{raw, outputs}
	})
}

// spikeWindow is the range of the rates in checkNoSpike.
const spikeWindow = 30 * time.Second

// computeRate returns the requests that all pods serve in a second.
func (s *shop) computeRate() (rate float64) {
	for _, p := range s.listPods() {
		count, _ := p.round.sumRequests()
		rate += count / roundTime.Seconds()
	}
	return rate
}

// checkGapIsCounted compares the totals of the outputs with the increases that the raw series have
// skipped. No request may count in both. At either end, the increase between two scrapes is in
// neither, and a node may need an interval to notice that a peer has lost the component.
func (a *aggregateCluster) checkGapIsCounted() {
	a.t.Helper()
	skipped := 0.0
	for _, s := range a.querySamples(`shop_requests_total{instance=~"pod.*"}`) {
		largest := 0.0
		for i := 1; i < len(s.Values); i++ {
			largest = max(largest, float64(s.Values[i].Value-s.Values[i-1].Value))
		}
		skipped += largest
	}

	counted := a.queryNumber(`sum(last_over_time(shop_requests_total{instance=~"aggregated.*"}[1h]))`)
	missing := time.Duration((skipped - counted) / a.shop.computeRate() * float64(time.Second))
	a.t.Logf("the outputs lack the requests of %s", missing)
	if limit := 2*a.scrape + a.interval; missing < 0 || missing > limit {
		a.t.Errorf("want those of 0 to %s", limit)
	}
}

// checkNoSpike compares the rate of the raw series and outputs together with the real one.
func (a *aggregateCluster) checkNoSpike(period writePeriod) {
	a.t.Helper()
	actual := a.shop.computeRate()
	highest := 0.0
	expr := fmt.Sprintf("sum(rate(shop_requests_total[%dms]))", spikeWindow.Milliseconds())
	for _, s := range a.queryRange(expr, period, time.Second) {
		for _, sample := range s.Values {
			highest = max(highest, float64(sample.Value)/actual)
		}
	}

	// Outputs lag by the delay, and catch up in their last sample. PromQL extrapolates two samples
	// by up to 1.1 times their distance at the start of a range, and by half of it at the end.
	const maxExtrapolation = 2.6
	limit := 1 + (maxExtrapolation*a.delay.Seconds()+a.interval.Seconds())/spikeWindow.Seconds()
	a.t.Logf("the highest rate is %.2f times the real one", highest)
	if highest < 0.9 || highest > limit {
		a.t.Errorf("want 0.9 to %.2f times the real rate", limit)
	}
}
