// Package shard computes the outputs of prometheus.aggregate for one shard. It reads no clock and
// does no I/O. All times are Unix milliseconds.
//
//	Queue ── samples up to the cut, in order of time ──► baselines ──► totals ──► points
//
// A group is an output series, and an input is a series that a rule has assigned to it. A sample
// has this effect:
//
//	not newer than its input       none, so samples may be repeated
//	the first of a counter         it becomes the baseline, and adds its value if a wire.Hint of this
//	                               or the next sample has a start
//	a later one of a counter       it adds its increase, or its value after a reset
//	one after more than Lookback   the same if the input is slow; otherwise it becomes the baseline
//	of a gauge                     it replaces the last value
//	a staleness marker             it ends the input, which keeps its baseline
//	a withdrawal                   it ends the input, whose next sample becomes the baseline
//
// Native histograms count like counters. An input is inactive Lookback after its last sample, and is
// forgotten as in retention.go. Late increases have their own outputs: see backfill.go.
//
// Invariant: baselines change only in a write, so an encoded Shard has no increase that its run has
// not written, except in groups without a descriptor.
//
// Invariant: within a run, a total never falls, also if its group ends and returns. The exception
// is the daily reset of a native histogram.
package shard

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// Lookback is the time for which an input counts after its last sample, as in PromQL.
const Lookback = 5 * 60 * 1000

// The approximate memory of an input and a group, including queued samples and checkpoints.
const (
	inputBytes = 60
	groupBytes = 600
)

// A Header has the properties of a shard that can be read without decoding it.
type Header struct {
	Run       string // a random name, which is part of the labels of counters
	Handovers uint64 // of the run
	Written   int64  // the time of the last write; 0: none
	Cut       int64  // of that write
	Next      int64  // the time of the next write
}

// A Shard is the state of some groups. The zero value has no groups.
type Shard struct {
	Header

	// EmptyAt is the time at which the shard began without the state of a predecessor, or 0. An input that
	// started earlier may have counted before. It is not encoded.
	EmptyAt int64

	backfills map[wire.GroupID][]*backfill

	groups     []group
	groupIndex map[wire.GroupID]int32

	// The inputs are stored only in the state, where they have a quarter of the size.
	state      encodedState
	inputs     []input // nil except between unpack and pack
	inputCount int
	capacity   int                         // the number of inputs whose memory is admitted
	histograms []*histogram.FloatHistogram // the baselines of native inputs, by index; may be shorter
}

type group struct {
	id         wire.GroupID
	descriptor string // empty while it is unknown
	function   aggregation.Function
	flags      groupFlags
	hasSuffix  bool  // see assignSuffixes
	since      int64 // the time at which the total was zero
	total      float64
	native     *histogram.FloatHistogram // the total of a native group; nil: zero
	resumed    *Point                    // for appendResumed; it is not encoded
}

type groupFlags uint8

const (
	isLive    groupFlags = 1 << iota // its last point is a value
	needsZero                        // the run has no point of it yet
	hasNews                          // it has received a value since its last point
	hasReset                         // its total has been reset since its last point
	hasEnded                         // see tryKeepTotal

	suffixFlag groupFlags = 1 << 7 // encodes group.hasSuffix
)

type input struct {
	source uint64
	t      int64 // of its last sample
	v      float64
	group  int32
	flags  inputFlags
	resets uint8 // a score: see recordReset
}

type inputFlags uint8

const (
	hasBaseline inputFlags = 1 << iota
	isFirst                // the baseline is the first value, which has not counted
	isActive               // its last sample is a value
	isSparse               // its last value came after a long gap, or in a backlog; never with isFirst
	isExpired              // for forget
)

// Size returns the numbers of inputs, and of groups that have not ended.
func (s *Shard) Size() (inputs, groups int) { return s.inputCount, len(s.groups) - s.countEnded() }

func (s *Shard) seriesOf(in *input) wire.Series {
	return wire.Series{Group: s.groups[in.group].id, Source: in.source}
}

func (s *Shard) addGroup(g group) int32 {
	if s.groupIndex == nil {
		s.groupIndex = map[wire.GroupID]int32{}
	}

	index := int32(len(s.groups))
	s.groupIndex[g.id] = index
	s.groups = append(s.groups, g)
	s.state.hasLayout = false
	return index
}

// histogramOf returns the baseline of a native input, or nil.
func (s *Shard) histogramOf(index int) *histogram.FloatHistogram {
	if index >= len(s.histograms) {
		return nil
	}
	return s.histograms[index]
}

func (s *Shard) setHistogram(index int, h *histogram.FloatHistogram) {
	if missing := index + 1 - len(s.histograms); missing > 0 && h != nil {
		s.histograms = append(s.histograms, make([]*histogram.FloatHistogram, missing)...)
	}
	if index < len(s.histograms) {
		s.histograms[index] = h
	}
}

// setDescriptor ignores an invalid descriptor.
func (s *Shard) setDescriptor(g *group, text string) {
	if text == g.descriptor {
		return
	}
	if d, err := wire.DecodeDescriptor(text); err == nil {
		g.descriptor = text
		g.function = d.Function
		s.state.hasLayout = false
	}
}

// forget removes the expired inputs, and the groups that are not
// needed. A group with a remaining input must be needed.
func (s *Shard) forget(isNeeded func(group int) bool) {
	groups := s.groups
	newIndexes := make([]int32, len(groups))
	s.groups = nil
	s.groupIndex = nil
	s.state.hasLayout = false
	for i, g := range groups {
		if isNeeded(i) {
			newIndexes[i] = s.addGroup(g)
		}
	}

	histograms := s.histograms
	s.histograms = nil
	kept := s.inputs[:0]
	for i, in := range s.inputs {
		if in.flags&isExpired != 0 {
			continue
		}
		if i < len(histograms) {
			s.setHistogram(len(kept), histograms[i])
		}
		in.group = newIndexes[in.group]
		kept = append(kept, in)
	}

	s.inputs = kept
	s.groups = slices.Clip(s.groups)
	s.capacity = min(s.capacity, 2*len(kept))
}
