package pprofdelta

import (
	"google.golang.org/protobuf/encoding/protowire"
)

// emitDelta writes the delta to out, field by field in the order of the profile, and
// returns how many samples it has.
func (d *Differ) emitDelta(base Baseline, comment string) (kept int, err error) {
	if err := d.markUsed(); err != nil {
		return 0, err
	}

	at := struct{ sample, location, function, text int }{}
	err = forEachField(d.body, func(f field) error {
		keep := true
		switch f.number {
		case fieldSample:
			s := &d.samples[at.sample]
			at.sample++
			if d.isKept(s) {
				kept++
				return d.emitSample(s)
			}
			keep = false
		case fieldLocation:
			keep = d.usedLocation[at.location]
			at.location++
		case fieldFunction:
			keep = d.usedFunction[at.function]
			at.function++
		case fieldString:
			if !d.usedString[at.text] {
				d.out = protowire.AppendTag(d.out, fieldString, protowire.BytesType)
				d.out = append(d.out, 0) // an empty string preserves the indexes of the others
				keep = false
			}
			at.text++
		case fieldDuration:
			keep = false
		}

		if keep {
			d.out = append(d.out, f.raw...)
		}
		return nil
	})

	d.emitTrailer(base, comment)
	return kept, err
}

// emitTrailer writes the duration and the comment of the delta.
func (d *Differ) emitTrailer(base Baseline, comment string) {
	if took := d.time - base.timeNanos(); d.time > 0 && base.timeNanos() > 0 && took > 0 {
		d.out = protowire.AppendTag(d.out, fieldDuration, protowire.VarintType)
		d.out = protowire.AppendVarint(d.out, uint64(took))
	}

	if comment != "" {
		d.out = protowire.AppendTag(d.out, fieldString, protowire.BytesType)
		d.out = protowire.AppendString(d.out, comment)
		d.out = protowire.AppendTag(d.out, fieldComment, protowire.VarintType)
		d.out = protowire.AppendVarint(d.out, uint64(len(d.strings)))
	}
}

// markUsed stores the deltas in the samples and marks the locations, functions and strings that are
// still referenced.
func (d *Differ) markUsed() error {
	d.emitted = resetFlags(d.emitted, len(d.order))
	d.usedLocation = resetFlags(d.usedLocation, len(d.locations))
	d.usedFunction = resetFlags(d.usedFunction, len(d.functions))
	d.usedString = resetFlags(d.usedString, len(d.strings))

	for i := range d.samples {
		d.applyDelta(&d.samples[i])
		if !d.isKept(&d.samples[i]) {
			continue
		}
		if err := d.markSample(d.samples[i].bytes); err != nil {
			return err
		}
	}

	for i, used := range d.usedLocation {
		if !used {
			continue
		}
		if err := d.markLocation(d.locations[i].bytes); err != nil {
			return err
		}
	}

	for i, used := range d.usedFunction {
		if !used {
			continue
		}
		if err := d.markStrings(d.functions[i], 2, 3, 4); err != nil {
			return err
		}
	}

	return forEachField(d.body, d.markTopLevel)
}

// resetFlags returns b with n elements, all false.
func resetFlags(b []bool, n int) []bool {
	if cap(b) < n {
		return make([]bool, n)
	}
	b = b[:n]
	clear(b)
	return b
}

// applyDelta replaces the counters of a sample with their increase. If a stack has several samples,
// the first gets the whole increase.
func (d *Differ) applyDelta(s *sample) {
	n := len(d.counters)
	for j, value := range d.counters {
		s.values[value] = 0
		if !d.emitted[s.stack] {
			s.values[value] = d.sums[s.stack*n+j]
		}
	}
	d.emitted[s.stack] = true
}

// isKept reports whether a sample has a non-zero value.
func (d *Differ) isKept(s *sample) bool {
	for _, v := range s.values[:len(d.types)] {
		if v != 0 {
			return true
		}
	}
	return false
}

// markSample marks the locations and strings that a sample refers to.
func (d *Differ) markSample(b []byte) error {
	return forEachField(b, func(f field) error {
		switch f.number {
		case 1:
			return forEachVarint(f, func(v uint64) {
				if at := d.locationIDs.find(v); at >= 0 {
					d.usedLocation[at] = true
				}
			})
		case 3:
			return d.markStrings(f.bytes, 1, 2, 4)
		}
		return nil
	})
}

// markLocation marks the functions of a location.
func (d *Differ) markLocation(b []byte) error {
	return forEachField(b, func(f field) error {
		if f.number != 4 {
			return nil
		}
		line, err := readPair(f.bytes)
		if at := d.functionIDs.find(line[0]); at >= 0 {
			d.usedFunction[at] = true
		}
		return err
	})
}

// markStrings marks the strings that the given fields of a message refer to.
func (d *Differ) markStrings(b []byte, fields ...int32) error {
	return forEachField(b, func(f field) error {
		for _, n := range fields {
			if int32(f.number) == n {
				d.markString(f.value)
			}
		}
		return nil
	})
}

func (d *Differ) markString(index uint64) {
	if index < uint64(len(d.usedString)) {
		d.usedString[index] = true
	}
}

// markTopLevel marks the strings of the fields that are kept as they are.
func (d *Differ) markTopLevel(f field) error {
	switch f.number {
	case fieldSampleType, fieldPeriodType:
		return d.markStrings(f.bytes, 1, 2)
	case fieldMapping:
		return d.markStrings(f.bytes, 5, 6)
	case fieldDropFrames, fieldKeepFrames, fieldDefaultSample, fieldDocURL:
		d.markString(f.value)
	case fieldComment:
		return forEachVarint(f, d.markString)
	}
	return nil
}

// emitSample writes a sample with its new values.
func (d *Differ) emitSample(s *sample) error {
	d.packed = d.packed[:0]
	for _, v := range s.values[:len(d.types)] {
		d.packed = protowire.AppendVarint(d.packed, uint64(v))
	}

	d.scratch = d.scratch[:0]
	err := forEachField(s.bytes, func(f field) error {
		if f.number != 2 {
			d.scratch = append(d.scratch, f.raw...)
		}
		return nil
	})
	d.scratch = protowire.AppendTag(d.scratch, 2, protowire.BytesType)
	d.scratch = protowire.AppendBytes(d.scratch, d.packed)

	d.out = protowire.AppendTag(d.out, fieldSample, protowire.BytesType)
	d.out = protowire.AppendBytes(d.out, d.scratch)
	return err
}
