package shard

import (
	"slices"
	"strconv"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// formatRun returns the name of a run in the labels of a group. A gauge has the same labels in all
// runs. In a stored run with ByID, every native histogram has a suffix.
func (g *group) formatRun(run string) string {
	if g.id.Kind() == wire.Gauge || run == "" {
		return ""
	}

	isOldNative := g.id.Kind() == wire.Native && wire.FindPlacement(run) == wire.ByID
	if g.hasSuffix || isOldNative {
		return run + strconv.FormatUint(uint64(uint32(g.id>>2)), 36)
	}
	return run
}

// assignSuffixes separates the groups of a metric that has floats and native histograms, or several
// lists of bounds. The first of them gets no suffix, so that it matches other metrics.
func (w *Writer) assignSuffixes(s *Shard) {
	hasNatives := slices.ContainsFunc(s.groups, func(g group) bool { return g.id.Kind() == wire.Native })
	if !hasNatives || wire.FindPlacement(s.Run) == wire.ByID {
		return
	}

	var starting []*group
	for i := range s.groups {
		g := &s.groups[i]
		hasValue := w.tallies[i].active > 0 || g.flags&hasNews != 0
		if hasValue && g.flags&needsZero != 0 && g.descriptor != "" {
			starting = append(starting, g)
		}
	}
	if len(starting) == 0 {
		return
	}

	isTaken := map[wire.GroupID]bool{}
	for i := range s.groups {
		if g := &s.groups[i]; g.flags&needsZero == 0 && !g.hasSuffix {
			isTaken[g.id.ForFloats(g.descriptor)] = true
		}
	}
	for _, g := range starting {
		id := g.id.ForFloats(g.descriptor)
		g.hasSuffix = isTaken[id]
		isTaken[id] = true
	}
}
