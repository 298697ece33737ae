package series

import "strings"

// maxSkew is the usual limit in ms for the age of own timestamps, such as those of cAdvisor.
const maxSkew = 15_000

// A coverage says when one collector has had data from the targets of a job.
type coverage struct {
	witnesses map[string]*summary // by instance, the longest series that proves scrapes; nil if none does
	longest   *summary
}

func findCoverage(list []*summary, trial period) coverage {
	c := coverage{witnesses: map[string]*summary{}}
	for _, s := range list {
		if c.longest == nil || s.count > c.longest.count {
			c.longest = s
		}

		witness := c.witnesses[s.instance()]
		if isWitness(s) && (witness == nil || s.spanIn(trial) > witness.spanIn(trial)) {
			witness = s
		}
		c.witnesses[s.instance()] = witness
	}
	return c
}

// isWitness reports whether the collector has had all series of the target at each sample of s.
func isWitness(s *summary) bool {
	if s.name() != "up" {
		return !s.isReport()
	}

	// Three failures without any success are no accident.
	return s.changes == 0 && (s.value == 1 || s.count >= 3)
}

// isAbsenceCertain reports whether the other collector would have s if it behaved like the own one.
func isAbsenceCertain(s *summary, own, other coverage, trial period) bool {
	// The collectors discover changes at different times, so a short life proves nothing.
	margin := (trial.end - trial.start) / 4
	if s.count < 2 || s.spanIn(trial) < margin {
		return false
	}

	// The other collector may have scraped in a gap. Half a step allows for jitter.
	ownWitness := own.witnesses[s.instance()]
	hasOwnGap := ownWitness != nil && 2*s.maxGap > 3*ownWitness.maxGap
	isRegular := s.count > 2 && 10*s.maxGap < 11*s.step()
	if hasOwnGap && !isRegular {
		return false
	}

	if witness, hasTarget := other.witnesses[s.instance()]; hasTarget {
		return witness != nil && provesScrape(witness, s, trial)
	}

	// The other collector lacks the whole target, which must have lasted for the trial and for an interval.
	isLasting := s.first <= trial.start+s.step()+margin && s.last >= trial.end-s.step()-margin
	if other.longest == nil {
		return isLasting
	}
	return isLasting && other.longest.count > 1 && s.span() >= other.longest.step()
}

// provesScrape reports whether the witness has been scraped during the life of s.
func provesScrape(witness, s *summary, trial period) bool {
	isPermanent := func(s *summary) bool { return s.first <= trial.start+s.step() && s.last >= trial.end-s.step() }
	if isPermanent(s) && isPermanent(witness) {
		return witness.hasSampleDuring(s)
	}

	// Either series may have its own timestamps, so the ends of the life prove nothing.
	skew := min(maxSkew, s.span()/4)
	return witness.hasSampleDuring(&summary{first: s.first + skew, last: s.last - skew})
}

// haveDifferentConstants reports whether two values differ, and no change between scrapes explains that.
func haveDifferentConstants(ours, theirs *summary) bool {
	isConstant := func(s *summary) bool { return s.count > 1 && s.changes == 0 && !s.isNoisy }
	if !isConstant(ours) || !isConstant(theirs) || isSameValue(ours.value, theirs.value) {
		return false
	}
	return ours.hasSampleDuring(theirs) && theirs.hasSampleDuring(ours)
}

// isStuck reports whether a counter stays constant in s, while it grows with each sample of other.
func isStuck(s, other *summary) bool {
	isConstantCounter := strings.HasSuffix(s.name(), "_total") && s.changes == 0
	isGrowing := other.changes > 1 && other.changes == other.count-1

	// The overlap must have two samples of other, even if the series has its own timestamps.
	overlap := s.spanIn(period{other.first, other.last})
	return isConstantCounter && isGrowing && overlap >= 2*other.maxGap+maxSkew
}
