package aggregate

import (
	"hash/maphash"
	"math"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// An input is a resolved series that a rule may take. It has no pointers. Its labels are not stored
// either, but can be put together from those of its group and its source.
type input struct {
	sharding.Input
	next  link   // in its bucket
	holds uint16 // further ones are in inputTable.extraHolds
	flags inputFlags
}

type inputFlags uint8

const (
	isCurrent inputFlags = 1 << iota // the current policy has set the flags below
	takesFloats
	passesFloats
	hasFloats   // it has had a float that is not a marker
	passes      // its latest sample has passed, so its markers and exemplars pass too
	needsMarker // the raw series has to end
	isGauge     // its floats are gaugeFloats
	isYoung     // its samples have a hint: see startTable
)

// has reports whether any of the flags is set.
func (in *input) has(flags inputFlags) bool { return in.flags&flags != 0 }

func (in *input) isCounter() bool { return in.has(takesFloats) && in.Group.Kind() == wire.Counter }

func (in *input) set(flags inputFlags, on bool) {
	in.flags &^= flags
	if on {
		in.flags |= flags
	}
}

// A link is the index of an input plus 1, or 0 at the end of a bucket.
type link int32

// A rawSeries is the hold on an input's own labels in the next sink.
type rawSeries struct {
	handle telemetry.Handle // may be Dropped
	epoch  telemetry.Epoch  // of the next sink; 0: it is not resolved
}

// A nativeInput is the result of the rules for the native histograms of an input.
type nativeInput struct {
	sharding.Input // with the group of the latest histogram; zero before the first

	epoch      telemetry.Epoch // of the policy
	isTaken    bool
	passes     bool
	base       wire.Series // for GroupID.ForHistogram
	descriptor string
}

// chunkInputs is the step in which an inputTable grows. A single slice would have unused capacity,
// and be in memory twice while it grows.
const chunkInputs = 1024

// An inputTable holds the inputs of an Aggregator. The index of an input is that of its handle.
type inputTable struct {
	chunks  []*[chunkInputs]input
	used    int // the indexes below are held or free
	free    []int32
	buckets []link      // a hash table by Series.Key, with a tenth of the memory of a map
	raws    []rawSeries // by index; may be shorter
	natives map[int]*nativeInput
	seed    maphash.Seed

	extraHolds map[int]int // by index

	descriptors sharedTexts[wire.GroupID]
	sources     sharedTexts[uint64] // the removed labels

	identity wire.Identity // scratch space
}

func newInputTable() inputTable {
	return inputTable{
		buckets:     make([]link, 1),
		seed:        maphash.MakeSeed(),
		extraHolds:  map[int]int{},
		natives:     map[int]*nativeInput{},
		descriptors: sharedTexts[wire.GroupID]{},
		sources:     sharedTexts[uint64]{},
	}
}

// find returns the input with an index, or nil if it is not held.
func (t *inputTable) find(index int) *input {
	if index >= t.used || t.at(index).holds == 0 {
		return nil
	}
	return t.at(index)
}

func (t *inputTable) at(index int) *input {
	return &t.chunks[uint(index)/chunkInputs][uint(index)%chunkInputs]
}

// markOutdated must follow every change of the policy.
func (t *inputTable) markOutdated() {
	for index := range t.used {
		t.at(index).set(isCurrent, false)
	}
}

// acquire adds a hold on the input of t.identity, and returns its index.
func (t *inputTable) acquire() int {
	id := &t.identity
	if found := *t.findLink(id.Series); found != 0 {
		t.addHold(int(found - 1))
		return int(found - 1)
	}

	if t.count() == len(t.buckets) {
		t.growBuckets()
	}
	index := int(t.allocate())
	t.at(index).Series = id.Series
	t.at(index).holds = 1
	t.insert(index)

	t.descriptors.acquire(id.Group, id.Descriptor)
	t.sources.acquire(id.Source, id.Removed)
	return index
}

func (t *inputTable) addHold(index int) {
	if in := t.at(index); in.holds < math.MaxUint16 {
		in.holds++
	} else {
		t.extraHolds[index]++
	}
}

// dropHold reports whether the input has no hold left.
func (t *inputTable) dropHold(index int) (wasLast bool) {
	in := t.at(index)
	switch t.extraHolds[index] {
	case 0:
		in.holds--
	case 1:
		delete(t.extraHolds, index)
	default:
		t.extraHolds[index]--
	}
	return in.holds == 0
}

func (t *inputTable) count() int { return t.used - len(t.free) }

func (t *inputTable) findBucket(series wire.Series) *link {
	hash := maphash.Comparable(t.seed, series.Key())
	return &t.buckets[hash&uint64(len(t.buckets)-1)]
}

// findLink returns the link to the input of a series, or else the end of its bucket.
func (t *inputTable) findLink(series wire.Series) *link {
	l := t.findBucket(series)
	for *l != 0 && t.at(int(*l-1)).Series != series {
		l = &t.at(int(*l - 1)).next
	}
	return l
}

func (t *inputTable) insert(index int) {
	bucket := t.findBucket(t.at(index).Series)
	t.at(index).next = *bucket
	*bucket = link(index + 1)
}

func (t *inputTable) growBuckets() {
	t.buckets = make([]link, 2*len(t.buckets))
	for index := range t.used {
		if t.at(index).holds > 0 {
			t.insert(index)
		}
	}
}

func (t *inputTable) allocate() int32 {
	if last := len(t.free) - 1; last >= 0 {
		index := t.free[last]
		t.free = t.free[:last]
		return index
	}

	if t.used%chunkInputs == 0 {
		t.chunks = append(t.chunks, new([chunkInputs]input))
	}
	t.used++
	return int32(t.used - 1)
}

// remove removes an input without holds, and returns the handle of its raw series.
func (t *inputTable) remove(index int) telemetry.Handle {
	in := t.at(index)
	*t.findLink(in.Series) = in.next
	t.descriptors.release(in.Group)
	t.sources.release(in.Source)

	if native := t.natives[index]; native != nil {
		t.setNativeSeries(native, wire.Series{})
		delete(t.natives, index)
	}

	*in = input{}
	t.free = append(t.free, int32(index))
	return t.replaceRaw(index, rawSeries{})
}

// setNativeSeries moves the histograms of an input to another group, or to none.
func (t *inputTable) setNativeSeries(native *nativeInput, series wire.Series) {
	if native.Group != 0 {
		t.descriptors.release(native.Group)
	}
	if series.Group != 0 {
		t.descriptors.acquire(series.Group, []byte(native.descriptor))
	}
	native.Input = sharding.Input{Series: series}
}

func (t *inputTable) rawOf(index int) rawSeries {
	if index >= len(t.raws) {
		return rawSeries{}
	}
	return t.raws[index]
}

// replaceRaw returns the previous handle, which the caller must release.
func (t *inputTable) replaceRaw(index int, raw rawSeries) telemetry.Handle {
	old := t.rawOf(index)
	if raw == old {
		return raw.handle
	}

	if missing := index + 1 - len(t.raws); missing > 0 {
		t.raws = append(t.raws, make([]rawSeries, missing)...)
	}
	t.raws[index] = raw
	return old.handle
}

func (t *inputTable) findDescriptor(id wire.GroupID) string { return t.descriptors[id].text }

// describe returns the labels and the metadata of an input.
func (t *inputTable) describe(in *input) (labels.Labels, *telemetry.Metadata) {
	d := mustDecodeDescriptor(t.findDescriptor(in.Group))
	return d.InputLabels(t.sources[in.Source].text), d.InputMetadata()
}

// mustDecodeDescriptor decodes a descriptor that this process has encoded or validated.
func mustDecodeDescriptor(text string) wire.Descriptor {
	d, err := wire.DecodeDescriptor(text)
	if err != nil {
		panic("BUG: decode descriptor: " + err.Error())
	}
	return d
}

// sharedTexts stores each text once, for as long as it has users.
type sharedTexts[K comparable] map[K]sharedText

type sharedText struct {
	text  string
	users int
}

func (s sharedTexts[K]) acquire(key K, text []byte) {
	entry := s[key]
	if entry.users == 0 {
		entry.text = string(text)
	}
	entry.users++
	s[key] = entry
}

// replace changes a text that has users, and reports whether it was different.
func (s sharedTexts[K]) replace(key K, text []byte) bool {
	entry := s[key]
	if entry.text == string(text) {
		return false
	}

	entry.text = string(text)
	s[key] = entry
	return true
}

func (s sharedTexts[K]) release(key K) {
	entry := s[key]
	entry.users--
	s[key] = entry
	if entry.users == 0 {
		delete(s, key)
	}
}
