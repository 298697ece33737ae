package scrapecache

import (
	"bytes"
	"cmp"
	"errors"
	"hash/maphash"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// errNULByte is returned by readText for a body that package exposition does not support. The check
// runs only after an unexpected line, since cached lines have already passed it.
var errNULByte = errors.New("body has a NUL byte")

// readText reads a body in the text format. The body must end in a newline.
func (w *Walk) readText(body []byte) error {
	whole := body
	checked := false // for NUL bytes
	for len(body) > 0 {
		body = w.readKnownLines(body)
		if len(body) == 0 {
			break
		}

		if w.matcher.pos < len(w.matcher.old) {
			n := w.readExpectedLine(&w.matcher.old[w.matcher.pos], body)
			if err := w.cost.countWork(n); err != nil {
				return err
			}
			if n > 0 {
				body = body[n:]
				continue
			}
			if w.auditor.failed && !w.matcher.resolveAll {
				return errCorruptCache
			}
		}

		if !checked && bytes.IndexByte(body, 0) >= 0 {
			return errNULByte
		}
		checked = true

		n, err := w.readUnexpectedLine(body)
		if err != nil {
			return annotateLineError(&w.line, whole, body, err)
		}
		body = body[n:]
	}
	return nil
}

// canUseFastPath reports whether an expected line needs no work besides its sample.
func (w *Walk) canUseFastPath() bool {
	return !w.matcher.rebuilding && w.family.changed == "" && !w.filter.isActive()
}

// readKnownLines reads lines as long as each is the expected one and has a plain value, and returns
// the rest of body. Nearly every line takes this path, so its state is in local variables.
func (w *Walk) readKnownLines(body []byte) []byte {
	if !w.canUseFastPath() {
		return body
	}

	old := w.matcher.old
	at := w.matcher.pos
	due := w.auditor.due
	samples := w.batch.Samples
	kept := len(samples)
	seed := w.matcher.seed
	mask := w.matcher.mask
	now := w.now

	for at < len(old) && at != due {
		// The entry must be an ordinary series, and the line must have a space after that text.
		e := &old[at]
		size := int(e.size)
		if e.flags&^tracked != 0 || size >= len(body) || body[size] != ' ' {
			break
		}
		if maphash.Bytes(seed, body[:size])&mask != e.hash || !e.isIntact() {
			break
		}

		v, n := exposition.Plain(body[size:])
		if n == 0 {
			break
		}
		if e.flags == tracked {
			samples = append(samples, telemetry.Sample{Handle: e.handle, T: now, V: v})
		} else if e.handle != telemetry.Dropped {
			break
		}

		body = body[size+n:]
		at++
	}

	kept = len(samples) - kept
	w.batch.Samples = samples
	w.Total += at - w.matcher.pos
	w.Added += kept
	w.Appended += kept
	w.matcher.pos = at
	return body
}

// readExpectedLine reads the first line of body if it matches the expected entry e. It returns the
// length of the line, or 0.
func (w *Walk) readExpectedLine(e *entry, body []byte) int {
	if w.matcher.isExpectedEntryUsed() {
		return 0
	}

	// A sample needs a value after its name. A comment may end the body.
	n := int(e.size)
	lacksValue := n == len(body) && e.flags&meta == 0
	if n > len(body) || lacksValue {
		return 0
	}
	if w.matcher.hashText(body[:n]) != e.hash || !e.isIntact() {
		return 0
	}

	if e.flags&meta != 0 {
		if n < len(body) && body[n-1] != '\n' {
			return 0 // the cached line ended the body, but this one continues
		}
		if w.matcher.pos == w.auditor.due && !w.auditLine(e, body) {
			return 0
		}

		w.family.observeLine(e.flags, body[:n])
		w.matcher.keepEntry(e)
		return n
	}

	// A name without braces must not be the prefix of a longer name. The series of a family with
	// new metadata are resolved again.
	nameContinues := body[n-1] != '}' && body[n] != ' ' && body[n] != '\t'
	if nameContinues || w.family.changed != "" {
		return 0
	}

	v, t, tail, err := exposition.Tail(body[n:])
	if err != nil {
		return 0
	}

	if w.filter.affectsText(body, n, &w.line, &w.family) {
		return 0
	}
	if w.matcher.pos == w.auditor.due && !w.auditLine(e, body) {
		return 0
	}

	w.Total++
	if !w.tryAppendFloat(w.matcher.keepEntry(e), v, t) {
		w.recordRejected(body[:n])
	}
	return n + tail
}

// tryAppendFloat appends a sample for the latest entry e, and reports whether it was admitted.
func (w *Walk) tryAppendFloat(e *entry, v float64, t int64) bool {
	h := e.handle
	at, ok := w.admitSample(e, t)
	if ok {
		w.batch.Samples = append(w.batch.Samples, telemetry.Sample{Handle: h, T: at, V: v})
	}
	return ok
}

// readUnexpectedLine parses the first line of body in full, and returns its length.
func (w *Walk) readUnexpectedLine(body []byte) (int, error) {
	l := &w.line
	size, err := exposition.MeasureLine(body)
	if err := cmp.Or(err, w.cost.countWork(size)); err != nil {
		l.Text = nil // it is that of an earlier line
		return 0, err
	}

	if err := l.Parse(body); err != nil {
		return 0, err
	}
	if l.Kind != exposition.Series {
		w.readMetaLine(body[:l.Size])
		return l.Size, w.chargeGrowth()
	}

	w.Total++
	e, isNew, err := w.findOrResolve(l.Text, func() telemetry.Labels {
		return l.Labels(w.family.metricType(), &w.builder)
	})
	if e == nil {
		return l.Size, err
	}

	w.visit.Memory.history.observeSample(l.Text, e.handle, l.Value)

	t := int64(exposition.NoTime)
	if l.HasT {
		t = l.T
	}
	switch {
	case !w.tryAppendFloat(e, l.Value, t):
		w.recordRejected(l.Text)
	case isNew:
		w.SeriesAdded++
	}
	return l.Size, nil
}

// readMetaLine reads a line without a sample, already parsed into w.line.
func (w *Walk) readMetaLine(line []byte) {
	f := meta
	switch w.line.Kind {
	case exposition.Type:
		f |= isType
	case exposition.Help:
		f |= isHelp
	}

	w.family.observeLine(f, line)

	known := w.cacheMetaLine(line, f)
	if known || f == meta {
		return
	}

	mayChangeHint := f&isType != 0 && aggregation.HasCounterSuffix(string(w.line.Family))
	if w.visit.Rules.HonorMetadata || mayChangeHint {
		w.family.changed = string(w.line.Family)
	}
}

// cacheMetaLine caches a line without a sample, and reports whether it was known.
func (w *Walk) cacheMetaLine(line []byte, f entryFlags) (known bool) {
	hash := w.matcher.hashText(line)
	e, known := w.matcher.findEntry(hash, len(line), false, w.family.changed != "")
	if e == nil {
		w.matcher.addEntry(entry{hash: hash, size: uint32(len(line)), flags: f})
	}

	if !known {
		w.growth.addLine(0, telemetry.Dropped)
	}
	return known
}
