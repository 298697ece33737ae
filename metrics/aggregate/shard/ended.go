package shard

import "github.com/divvy-collector/divvy/metrics/aggregate/wire"

// minEnded is the number of ended groups that any shard may keep. Those of all shards then need
// about 15 MB.
const minEnded = 512

// tryKeepTotal turns a group without inputs into an ended group, which has only its total. It
// returns false if the group can start at zero again without a fall.
func (s *Shard) tryKeepTotal(g *group) bool {
	if g.flags&hasEnded != 0 {
		return true
	}

	isZero := g.total == 0 && g.native == nil
	if isZero || g.flags&needsZero != 0 {
		return false
	}

	g.flags = hasEnded
	g.resumed = nil
	if g.id.Kind() != wire.Native { // assignSuffixes needs the labels of those
		g.descriptor = ""
		s.state.hasLayout = false
	}
	return true
}

// resume continues an ended or idle group, which still had its total at the given time.
func (g *group) resume(since int64) {
	g.flags &^= hasEnded
	g.resumed = &Point{T: since}
	g.setTotal(g.resumed)
}

// appendResumed repeats the total with which a group has ended, for the same reason as appendZero.
func (g *group) appendResumed(points []Point, run string) []Point {
	if g.resumed == nil {
		return points
	}

	p := g.newPoint(run, g.resumed.T)
	p.V, p.H = g.resumed.V, g.resumed.H
	g.resumed = nil
	return append(points, p)
}

func (s *Shard) countEnded() (ended int) {
	for i := range s.groups {
		if s.groups[i].flags&hasEnded != 0 {
			ended++
		}
	}
	return ended
}

// NeedsRestart reports whether ended groups take too much memory. Only a new run can forget them. It
// renames the other groups, and so adds at most a quarter to the series that the churn has created.
func (s *Shard) NeedsRestart() bool {
	ended := s.countEnded()
	return ended > max(minEnded, 4*(len(s.groups)-ended))
}
