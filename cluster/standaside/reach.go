package standaside

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

const (
	// ProbeTimeout limits one attempt to connect. It allows for one lost SYN, which TCP repeats after a
	// second.
	ProbeTimeout = 2 * time.Second

	// RecentScrapes is the age up to which a scrape has a Result. It equals the default scrape interval.
	RecentScrapes = time.Minute

	// A round confirms the fault if all probes fail here while a peer succeeds with half of them.
	// With targets that fail half of the time at random, three rounds in a row do so by chance
	// less than once in ten million trials.
	probesPerRound  = 8
	probersPerRound = 2
	roundsPerTrial  = 3

	// trialPeriod is the time between two trials, and between two rounds once the fault is confirmed. A
	// shorter period sends more probes to targets that are simply down, and a longer one delays noticing a
	// repair.
	trialPeriod = 15 * time.Second
)

// A reachCheck detects whether only this node fails to connect to targets. A trial starts with a
// round without peers, since most scrape failures are not connection failures.
type reachCheck struct {
	next    time.Time
	sample  []Target // of the current trial; nil: there is none
	rounds  int      // rounds in which all local probes failed
	trials  int      // selects the sample and the probers
	finding Finding
}

// planProbes returns the targets to probe now, and the number of peers that probe them too.
func (c *reachCheck) planProbes(now time.Time, targets iter.Seq2[Target, Result]) (probe []Target, probers int) {
	if now.Before(c.next) {
		return nil, 0
	}

	if c.sample == nil {
		c.sample = c.pickSample(c.listCandidates(targets))
	}
	if c.sample == nil {
		c.endTrial(now.Add(pollPeriod))
	}

	if c.rounds == 0 {
		return c.sample, 0
	}
	return c.sample, probersPerRound
}

// listCandidates returns the failed targets of the components in which at least half of the scrapes
// fail, if they fill a sample or make up half of all scrapes. A node that has the fault may have no
// scrapes, so all targets are candidates then.
func (c *reachCheck) listCandidates(targets iter.Seq2[Target, Result]) []Target {
	var failed []Target
	scraped := 0
	excess := map[string]int{} // failures less successes
	for t, result := range targets {
		switch {
		case result == Failed || c.finding.Fault != roster.NoFault:
			failed = append(failed, t)
			excess[t.Component]++
			scraped++
		case result == Succeeded:
			excess[t.Component]--
			scraped++
		}
	}

	candidates := failed[:0]
	for _, t := range failed {
		if excess[t.Component] >= 0 {
			candidates = append(candidates, t)
		}
	}

	if len(candidates) < probesPerRound && 2*len(candidates) < scraped {
		return nil
	}
	return candidates
}

// pickSample returns different candidates for each trial, all with the same witness. If there are
// too few, it repeats them.
func (c *reachCheck) pickSample(candidates []Target) []Target {
	if len(candidates) == 0 {
		return nil
	}

	witness := candidates[c.trials%len(candidates)].Witness
	candidates = slices.DeleteFunc(candidates, func(t Target) bool { return t.Witness != witness })

	sample := make([]Target, probesPerRound)
	stride := max(len(candidates)/probesPerRound, 1)
	for i := range sample {
		sample[i] = candidates[(c.trials+i*stride)%len(candidates)]
	}

	c.trials++
	return sample
}

func (c *reachCheck) recordProbes(now time.Time, check Check, own Report, peers map[string]Report) {
	best := 0
	witness := ""
	for _, name := range check.Peers[:check.Probers] {
		if n := peers[name].Connected; n > best {
			best = n
			witness = name
		}
	}

	isConfirmed := c.finding.Fault != roster.NoFault
	isPeerBetter := 2*best >= probesPerRound

	// The first round has no peers. After a confirmation only a local success ends the fault, because the
	// targets of the sample may have gone.
	isRefuted := c.rounds > 0 && !isPeerBetter && !isConfirmed
	switch {
	case own.Connected > 0, isRefuted:
		c.endTrial(now.Add(trialPeriod))
	case c.rounds < roundsPerTrial:
		c.rounds++
	case isPeerBetter:
		c.next = now.Add(trialPeriod)
		detail := fmt.Sprintf("%d attempts failed here and %d succeeded from %s; %s",
			probesPerRound, best, witness, own.ProbeErr)
		c.finding = Finding{Fault: roster.UnreachableTargets, Detail: detail}
	default: // the targets may be gone, which is no evidence about this node
		c.next = now.Add(trialPeriod)
		c.sample = nil
	}
}

// endTrial clears the fault and schedules the next trial.
func (c *reachCheck) endTrial(next time.Time) { *c = reachCheck{next: next, trials: c.trials} }
