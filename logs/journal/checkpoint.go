package journal

import (
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/logs"
)

// An originMap has an origin for each source and boot, within which a sequence number identifies an
// entry permanently.
type originMap map[[2]id]*logs.Origin

// getOrCreate returns the origin of an entry.
func (o originMap) getOrCreate(p entryCursor) *logs.Origin {
	key := [2]id{p.source, p.boot}
	if o[key] == nil {
		o[key] = &logs.Origin{ID: xxhash.Sum64(append(p.source[:], p.boot[:]...))}
	}
	return o[key]
}

// A checkpoint is the position before an accepted batch. While a later stage holds a line of the
// batch, a restart resumes there.
type checkpoint struct {
	pos  position
	ends []batchEnd
}

// A batchEnd is the last line of an origin in a batch.
type batchEnd struct {
	origin *logs.Origin
	at     int64
}

func newCheckpoint(list []logs.Entry, before position) checkpoint {
	m := checkpoint{pos: before}
	for _, e := range list {
		m.addEnd(batchEnd{e.Origin, e.At})
	}
	return m
}

func (c *checkpoint) addEnd(e batchEnd) {
	if n := len(c.ends); n > 0 && c.ends[n-1].origin == e.origin { // the common case
		c.ends[n-1].at = max(c.ends[n-1].at, e.at)
		return
	}

	i := slices.IndexFunc(c.ends, func(o batchEnd) bool { return o.origin == e.origin })
	if i < 0 {
		c.ends = append(c.ends, e)
		return
	}
	c.ends[i].at = max(c.ends[i].at, e.at)
}

// isHeld reports whether a stage holds a line of the batch, or an earlier line.
func (c *checkpoint) isHeld() bool {
	return slices.ContainsFunc(c.ends, func(e batchEnd) bool { return e.origin.Position(math.MaxInt64) <= e.at })
}

// pruneCheckpoints removes the leading checkpoints without held lines. If too many remain, it
// merges them in pairs, so that a restart reads more lines again.
func pruneCheckpoints(checkpoints []checkpoint) []checkpoint {
	const maxCheckpoints = 256

	for len(checkpoints) > 0 && !checkpoints[0].isHeld() {
		checkpoints = checkpoints[1:]
	}
	if len(checkpoints) < maxCheckpoints {
		return checkpoints
	}

	kept := checkpoints[:0:0]
	for i, m := range checkpoints {
		if i%2 == 0 {
			kept = append(kept, m)
			continue
		}
		for _, e := range m.ends {
			kept[len(kept)-1].addEnd(e)
		}
	}
	return kept
}
