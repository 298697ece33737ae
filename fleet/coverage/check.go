package coverage

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

const (
	// The check interval is a quarter of the shortest scrape interval, within these bounds. It is
	// also at least checkIntervalPerNode for each polled node, which limits the request rate.
	minCheckInterval     = time.Second
	maxCheckInterval     = 5 * time.Second
	checkIntervalPerNode = 50 * time.Millisecond
	minRecheckDelay      = 100 * time.Millisecond

	// Slow responses mean that nodes are short of CPU time, so polling may take only a tenth of the time.
	delayPerPollTime = 10

	// minGracePeriod is the least time for which nodes may disagree without a fault, because a
	// change reaches them at different times.
	minGracePeriod = time.Second
)

// A checkResult is the result of checkFleet.
type checkResult struct {
	at       time.Time
	scope    scope
	coverage []fleet.Coverage
	silent   int           // number of divvy nodes that did not respond
	drift    []fleet.Drift // the persistent differences
	pairs    []fleet.PairCoverage

	hasSeenRollout bool // the configurations have differed in this check or an earlier one
}

// A checker derives coverage and drift from the briefs of the nodes. It belongs to one call of Run.
type checker struct {
	cfg    *Config
	briefs *briefExchange

	coverage       coverageTracker
	pairs          pairChecker
	drift          driftTracker
	viewChangedAt  time.Time
	hasSeenRollout bool
}

func newChecker(briefs *briefExchange, comparer *targetComparer) *checker {
	return &checker{
		cfg:      briefs.cfg,
		briefs:   briefs,
		coverage: newCoverageTracker(comparer),
		pairs:    pairChecker{cfg: briefs.cfg, poller: briefs.poller, local: briefs.local, comparer: comparer},
	}
}

// checkFleet compares the briefs of the nodes once. It returns the result and the time until the
// next check.
func (c *checker) checkFleet(ctx context.Context) (result checkResult, next time.Duration) {
	isChurning := time.Since(c.viewChangedAt) < settleTime || hasChangeNearby(c.cfg.View.Load(), c.cfg.Now())
	start := time.Now()
	polled, scope := c.briefs.collectBriefs(ctx, isChurning)
	pollTime := time.Since(start)

	now := c.cfg.Now()
	view := c.cfg.View.Load()
	result = checkResult{at: now, scope: scope, coverage: []fleet.Coverage{}, silent: countSilent(polled.Silent)}
	result.drift = c.drift.checkConfigs(now, polled.Responses)
	c.hasSeenRollout = c.hasSeenRollout || !c.drift.since.IsZero()
	result.hasSeenRollout = c.hasSeenRollout

	// A sample does not show which nodes are the minority, or whether a rollout is still in progress.
	c.coverage.isSample = scope == watchedPeers
	if c.coverage.isSample {
		result.drift = nil
	}

	digests := groupDigests(polled.Responses, view, now)
	addPeaks(digests, c.briefs.overview.Load().Peaks)
	c.coverage.dropVanished(digests)
	c.coverage.observeView(view, now)
	result.pairs = c.pairs.checkPairs(ctx, digests)

	interval := maxCheckInterval
	recheck := maxCheckInterval // until more faults may become reportable
	for _, id := range slices.Sorted(maps.Keys(digests)) {
		component := digests[id]
		interval = min(interval, max(component.interval/4, minCheckInterval))

		covered, delay := c.coverage.checkCoverage(ctx, component, now)
		if component.isPartial {
			addPairs(&covered, result.pairs)
		}
		result.coverage = append(result.coverage, covered)
		if delay > 0 {
			recheck = min(recheck, delay)
		}
	}
	c.coverage.last = now

	// The limit applies last, so that no fault can raise the rate of requests.
	limit := c.findMinDelay(scope, len(polled.Responses)+result.silent, isChurning)
	if result.silent == 0 {
		limit = max(limit, min(delayPerPollTime*pollTime, maxCheckInterval))
	}
	return result, max(min(poll.UntilNext(c.cfg.Now(), interval), recheck), limit)
}

// findMinDelay returns the least time until the next check, after one that has polled so many nodes.
func (c *checker) findMinDelay(s scope, polled int, isChurning bool) time.Duration {
	delay := max(minRecheckDelay, time.Duration(polled)*checkIntervalPerNode)

	followsDifference := s == largeCluster && c.briefs.overview.Load().Differs
	if isChurning && s != smallCluster && !followsDifference {
		return max(delay, churnCheckInterval)
	}
	return delay
}

// countSilent returns the number of silent nodes that run divvy.
func countSilent(silent []fleet.Silent) (n int) {
	for _, s := range silent {
		if !s.IsForeign {
			n++
		}
	}
	return n
}
