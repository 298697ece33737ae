package accounting

import (
	"github.com/prometheus/prometheus/model/labels"
)

// A Drop counts the samples of a dropped series in each component on their path. Sinks decide once
// per series, and sources omit its samples from then on, so only the source can count them. Drops
// are comparable, and equal if they count in the same accounts.
type Drop interface{ Count(samples int) }

// A DropFinder is a sink that counts the samples of the series that it drops.
type DropFinder interface {
	FindDrop(labels.Labels) Drop
}

// FindDrop returns the Drop for a series that sink has dropped. If it is nil, the samples count as
// dropped by the caller.
func FindDrop(sink any, lset labels.Labels) Drop {
	if f, ok := sink.(DropFinder); ok {
		return f.FindDrop(lset)
	}
	return nil
}

// JoinDrops returns a Drop that counts for a and b. Each may be nil.
func JoinDrops(a, b Drop) Drop {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return dropPair{a, b}
}

type dropPair [2]Drop

func (p dropPair) Count(samples int) {
	p[0].Count(samples)
	p[1].Count(samples)
}

// A DropTally sums the samples of one batch by their Drop. The zero value is empty.
type DropTally map[Drop]int

// Add adds samples of a series.
func (t *DropTally) Add(d Drop, samples int) {
	if *t == nil {
		*t = DropTally{}
	}
	(*t)[d] += samples
}

// Commit counts the samples. The result is for the caller's account.
func (t DropTally) Commit() (c Counts) {
	for d, samples := range t {
		if d == nil {
			c.Dropped += int64(samples)
			continue
		}
		d.Count(samples)
		c.Out += int64(samples)
	}
	return c
}
