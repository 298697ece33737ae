package pprofdelta

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// maxTypes bounds how many values a sample has.
const maxTypes = 8

// A Differ computes deltas, reusing its memory between calls. It is not safe for concurrent use.
type Differ struct {
	body []byte // the current profile

	types        []valueType
	counters     []int // indexes of the sample values that are counters
	strings      [][]byte
	stringHashes []uint64 // many samples and lines may refer to one long string
	nameHashes   []uint64 // by function
	functions    [][]byte
	locations    []location
	samples      []sample
	functionIDs  idIndex
	locationIDs  idIndex
	time         int64 // of the profile, Unix ns

	stacks   map[uint64]int // index in order, by hash
	order    []uint64       // hashes of stacks
	sums     []int64        // counters of each stack; later their increase since the baseline
	previous []int64        // counters of each stack in the baseline
	emitted  []bool

	usedLocation, usedFunction, usedString []bool

	out, scratch, packed []byte
}

type valueType struct{ name, unit uint64 }

type location struct {
	bytes []byte
	hash  uint64
}

type sample struct {
	bytes  []byte
	stack  int
	values [maxTypes]int64
}

// A Delta is the result of Diff.
type Delta struct {
	Profile  []byte   // uncompressed; valid until the Differ is used again; nil: there was no baseline
	Baseline Baseline // for the next profile
	Counts   bool     // false: the profile has no counters and is its own delta
	Samples  int      // of the profile
	Kept     int      // of the delta
	Restart  bool     // the process has restarted since the baseline
}

// Diff returns the increase since base of the sample types named in counters. profile must be
// uncompressed. Other values, such as memory in use, are unchanged. Samples whose values are all
// zero are omitted, as are unreferenced locations, functions and strings. A non-empty comment is
// added to the delta. After an error, base is still valid.
func (d *Differ) Diff(profile []byte, base Baseline, counters []string, comment string) (Delta, error) {
	if err := rejectText(profile[:min(len(profile), headBytes)]); err != nil {
		return Delta{}, err
	}

	d.reset(profile)
	defer d.trimBuffers()
	if err := d.indexProfile(counters); err != nil {
		return Delta{}, err
	}

	out := Delta{Samples: len(d.samples), Counts: len(d.counters) > 0}
	if !out.Counts {
		out.Kept = out.Samples
		return out, nil
	}

	if err := d.sumCounters(); err != nil {
		return Delta{}, err
	}
	out.Baseline = newBaseline(len(d.counters), d.time, len(d.order))
	for i, hash := range d.order {
		out.Baseline = out.Baseline.appendStack(hash, d.sums[i*len(d.counters):][:len(d.counters)])
	}

	if base.numCounters() != len(d.counters) {
		return out, nil
	}

	var err error
	if out.Restart, err = d.subtractBaseline(base); err != nil {
		return Delta{}, err
	}
	if out.Kept, err = d.emitDelta(base, comment); err != nil {
		return Delta{}, err
	}
	out.Profile = d.out
	return out, nil
}

// EstimateBytes returns the most memory that Diff takes for a profile.
func EstimateBytes(profile []byte) int {
	const sampleBytes, itemBytes = 400, 128 // in growing tables

	bytes := 2 * len(profile)                       // for the delta
	_ = forEachField(profile, func(f field) error { // Diff reports it
		switch f.number {
		case fieldSample:
			bytes += sampleBytes
		case fieldLocation, fieldFunction, fieldString:
			bytes += itemBytes
		}
		return nil
	})
	return bytes
}

// reset prepares d for a new profile.
func (d *Differ) reset(profile []byte) {
	d.body = profile
	d.time = 0
	d.types = d.types[:0]
	d.counters = d.counters[:0]
	d.strings = d.strings[:0]
	d.functions = d.functions[:0]
	d.locations = d.locations[:0]
	d.samples = d.samples[:0]
	d.functionIDs.reset()
	d.locationIDs.reset()

	if d.stacks == nil {
		d.stacks = map[uint64]int{}
	}
	clear(d.stacks)
	d.order = d.order[:0]
	d.sums = d.sums[:0]
	d.out = d.out[:0]
}

// maxRetainedItems is the length of the largest table that is kept for reuse.
const maxRetainedItems = 1 << 15

// trimBuffers drops all references to the profile, and frees the tables that an unusually large one
// has grown.
func (d *Differ) trimBuffers() {
	d.body = nil
	if max(cap(d.strings), cap(d.samples), cap(d.locations), cap(d.functions), len(d.order)) > maxRetainedItems {
		*d = Differ{out: d.out}
		return
	}

	clear(d.strings)
	clear(d.functions)
	clear(d.locations)
	clear(d.samples)
}

// indexProfile locates the parts of the profile and its counters.
func (d *Differ) indexProfile(counters []string) error {
	if err := forEachField(d.body, d.indexField); err != nil {
		return err
	}
	if len(d.types) == 0 || len(d.strings) == 0 {
		return errNotProfile
	}

	for i, t := range d.types {
		if t.name < uint64(len(d.strings)) && slices.Contains(counters, string(d.strings[t.name])) {
			d.counters = append(d.counters, i)
		}
	}
	return nil
}

// indexField records a top-level field.
func (d *Differ) indexField(f field) error {
	if max(len(d.strings), len(d.samples), len(d.locations), len(d.functions)) >= maxItems {
		return errTooManyItems
	}

	switch f.number {
	case fieldSampleType:
		if len(d.types) == maxTypes {
			return fmt.Errorf("profile has more than %d values per sample", maxTypes)
		}
		t, err := readPair(f.bytes)
		d.types = append(d.types, valueType{name: t[0], unit: t[1]})
		return err
	case fieldSample:
		d.samples = append(d.samples, sample{bytes: f.bytes})
	case fieldLocation:
		p, err := readPair(f.bytes)
		d.locationIDs.set(p[0], len(d.locations))
		d.locations = append(d.locations, location{bytes: f.bytes})
		return err
	case fieldFunction:
		p, err := readPair(f.bytes)
		d.functionIDs.set(p[0], len(d.functions))
		d.functions = append(d.functions, f.bytes)
		return err
	case fieldString:
		d.strings = append(d.strings, f.bytes)
	case fieldTime:
		d.time = int64(f.value)
	}
	return nil
}

// readPair returns fields 1 and 2 of a message, if they are varints: a type and its unit, the ID
// and name of a function, or the ID of a location.
func readPair(b []byte) (pair [2]uint64, err error) {
	err = forEachField(b, func(f field) error {
		if f.number <= 2 && f.bytes == nil {
			pair[f.number-1] = f.value
		}
		return nil
	})
	return pair, err
}

// mixHash adds v to a hash. The result is the same on every machine.
func mixHash(h, v uint64) uint64 {
	h = bits.RotateLeft64(h, 25) ^ v
	h *= 0x9E3779B97F4A7C15
	return h ^ h>>29
}

// hashStrings hashes each string once, and finds the hashes of the functions' names.
func (d *Differ) hashStrings() error {
	d.stringHashes = d.stringHashes[:0]
	for _, s := range d.strings {
		d.stringHashes = append(d.stringHashes, xxhash.Sum64(s))
	}

	d.nameHashes = d.nameHashes[:0]
	for _, function := range d.functions {
		pair, err := readPair(function)
		if err != nil {
			return err
		}
		d.nameHashes = append(d.nameHashes, d.lookupHash(pair[1]))
	}
	return nil
}

// lookupHash returns the hash of an entry of the string table. An index out of range counts as empty.
func (d *Differ) lookupHash(index uint64) uint64 {
	if index < uint64(len(d.stringHashes)) {
		return d.stringHashes[index]
	}
	return xxhash.Sum64(nil)
}

// hashLocation hashes the address, functions and lines of a location, including inlined functions.
func (d *Differ) hashLocation(b []byte) (h uint64, err error) {
	err = forEachField(b, func(f field) error {
		switch {
		case f.number == 3:
			h = mixHash(h, f.value)
		case f.number == 4:
			line, err := readPair(f.bytes)
			if err != nil {
				return err
			}
			if at := d.functionIDs.find(line[0]); at >= 0 {
				h = mixHash(h, d.nameHashes[at])
			}
			h = mixHash(h, line[1])
		}
		return nil
	})
	return h, err
}

// hashLabel hashes a label of a sample.
func (d *Differ) hashLabel(b []byte) (h uint64, err error) {
	err = forEachField(b, func(f field) error {
		v := f.value
		if f.number != 3 {
			v = d.lookupHash(v)
		}
		h = mixHash(mixHash(h, uint64(f.number)), v)
		return nil
	})
	return h, err
}

// sumCounters adds up the counters of each stack. A stack may have several samples, which differ in
// details that the profile omits.
func (d *Differ) sumCounters() error {
	if err := d.hashStrings(); err != nil {
		return err
	}
	for i := range d.locations {
		var err error
		if d.locations[i].hash, err = d.hashLocation(d.locations[i].bytes); err != nil {
			return err
		}
	}

	for i := range d.samples {
		s := &d.samples[i]
		hash, err := d.readSample(s)
		if err != nil {
			return err
		}

		at, known := d.stacks[hash]
		if !known {
			at = len(d.order)
			d.stacks[hash] = at
			d.order = append(d.order, hash)
			for range d.counters {
				d.sums = append(d.sums, 0)
			}
		}

		s.stack = at
		for j, value := range d.counters {
			d.sums[at*len(d.counters)+j] += s.values[value]
		}
	}
	return nil
}

// readSample reads the values of a sample and returns the hash of its stack.
func (d *Differ) readSample(s *sample) (hash uint64, err error) {
	n := 0
	err = forEachField(s.bytes, func(f field) error {
		switch f.number {
		case 1:
			return forEachVarint(f, func(v uint64) {
				h := v
				if at := d.locationIDs.find(v); at >= 0 {
					h = d.locations[at].hash
				}
				hash = mixHash(hash, h)
			})
		case 2:
			return forEachVarint(f, func(v uint64) {
				if n < maxTypes {
					s.values[n] = int64(v)
				}
				n++
			})
		case 3:
			h, err := d.hashLabel(f.bytes)
			hash = mixHash(hash, h)
			return err
		}
		return nil
	})

	if err == nil && n != len(d.types) {
		err = fmt.Errorf("profile has a sample with %d values instead of %d", n, len(d.types))
	}
	return hash, err
}

// subtractBaseline subtracts the baseline's counters from the sums. If a counter has decreased, it
// reports a restart instead.
func (d *Differ) subtractBaseline(base Baseline) (restart bool, err error) {
	n := len(d.counters)
	d.previous = append(d.previous[:0], make([]int64, len(d.sums))...)
	err = base.forEachStack(func(hash uint64, counters []int64) {
		at, known := d.stacks[hash]
		if !known {
			return
		}
		for j, v := range counters {
			d.previous[at*n+j] = v
			restart = restart || v > d.sums[at*n+j]
		}
	})
	if err != nil || restart {
		return restart, err
	}

	for i, v := range d.previous {
		d.sums[i] -= v
	}
	return false, nil
}
