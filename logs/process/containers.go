package process

import (
	"bytes"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/process/extract"
	"github.com/divvy-collector/divvy/logs/timestamps"
)

// CRI parses the log format of container runtimes and joins partial lines. Lines in other formats
// pass unchanged.
type CRI struct {
	MaxPartialLines            int    // limit on incomplete lines; beyond it, all are flushed
	MaxPartialLineSize         uint64 // bytes of a joined line, if truncation is on; 0: no limit
	MaxPartialLineSizeTruncate bool
}

func (i CRI) declareValues(n *valueUsage) { n.markWritten("flags", "stream", "content", "time") }

func (i CRI) compile(b *builder) error {
	if i.MaxPartialLines <= 0 {
		return errors.New("max_partial_lines must be greater than 0: " +
			"it is the number of incomplete lines that may be buffered")
	}

	d := &criStage{
		flags:      b.findSlot("flags"),
		stream:     b.findSlot("stream"),
		content:    b.findSlot("content"),
		time:       b.findSlot("time"),
		relabeler:  b.registerRelabeler(),
		maxPartial: int64(i.MaxPartialLines),
		joiner:     b.registerJoiner("cri"),
	}
	if i.MaxPartialLineSizeTruncate {
		d.limit = int(min(i.MaxPartialLineSize, maxBlockBytes))
	}
	if b.p != nil {
		d.truncations = b.p.metrics.criTruncated
	}

	b.addStep(d)
	return nil
}

type criStage struct {
	flags, stream, content, time int // slots
	relabeler, joiner            int
	maxPartial                   int64
	limit                        int // bytes of a joined line; 0: no limit
	truncations                  prometheus.Counter
}

// partialLineTimeout is how long a partial line waits for its end. Runtimes write all parts at
// once.
const partialLineTimeout = time.Minute

func (c *criStage) processLine(l *line) verdict {
	h, ok := parseCRI(l.entry.Line)
	if !ok {
		return nextStep
	}

	l.setValue(c.flags, value{kind: kindString, text: h.flag})
	l.setValue(c.stream, value{kind: kindString, text: h.stream})
	l.setValue(c.content, value{kind: kindString, text: h.content})
	l.setValue(c.time, value{kind: kindString, text: h.time})

	if ns, ok := timestamps.RFC3339(h.time); ok {
		l.entry.Time = ns
	}
	l.entry.Line = h.content

	l.w.stdio = h.stream
	l.applyTransition(c.relabeler, appendValue(l.startTransitionKey(c.relabeler), h.stream, true), c)

	b := l.w.findBlock(c.joiner, l)
	if b != nil && b.seq <= l.w.p.buffer.flushSeq.Load() {
		l.w.emitBlock(b)
		b = nil
	}

	if string(h.flag) == "P" && l.w.partition != nil {
		return c.bufferPart(l, b)
	}
	if b != nil {
		c.joinParts(l, b)
	}
	return nextStep
}

func (c *criStage) changeLabels(b *labels.Builder, l *line) { b.Set("stream", string(l.w.stdio)) }

// bufferPart buffers a partial line. b holds the earlier parts, and is nil if there are none.
func (c *criStage) bufferPart(l *line, b *block) verdict {
	w := l.w
	s := w.p.buffer
	if b == nil {
		if waiting := s.numPartial.Load(); waiting >= c.maxPartial {
			s.flushSeq.Store(s.seq.Load())
			s.numPartial.Store(0)
			w.p.metrics.flushed.Add(float64(waiting))
			w.p.log.Warn("too many partial lines are buffered; forwarding them incomplete",
				"max_partial_lines", c.maxPartial)
		}
		b = w.startPartialBlock(c.joiner, l)
	}

	w.appendToBlock(b, l, "", l.entry.Line)
	if c.limit > 0 && len(b.text) > c.limit {
		s.bytes.Add(int64(c.limit - len(b.text)))
		b.text = b.text[:c.limit]
	}

	if w.isBlockFull(b) {
		w.p.metrics.flushed.Inc()
		w.emitBlock(b)
	}
	return consumed
}

// joinParts prepends the parts in b to the line.
func (c *criStage) joinParts(l *line, b *block) {
	w := l.w
	w.detachBlock(b)

	l.entry.Origin = b.first.entry.Origin
	l.entry.At = b.first.entry.At
	l.entry.Branch = b.first.entry.Branch

	w.scratch = append(append(w.scratch[:0], b.text...), l.entry.Line...)
	if c.limit > 0 && len(w.scratch) > c.limit {
		w.scratch, _ = truncateText(w.scratch, c.limit, "")
		c.truncations.Inc()
	}
	l.entry.Line = w.copyText(w.scratch)
}

// A criLine holds the fields of a line in the CRI format.
type criLine struct{ time, stream, flag, content []byte }

// parseCRI reads a line such as
//
//	2026-07-01T12:00:00.123456789Z stdout F text
//
// F marks the end of a line and P a part; a line without either is whole.
func parseCRI(text []byte) (h criLine, ok bool) {
	i := bytes.IndexByte(text, ' ')
	if i <= 0 {
		return h, false
	}
	h.time = text[:i]
	text = bytes.TrimLeft(text[i:], " ")

	if !bytes.HasPrefix(text, []byte("stdout")) && !bytes.HasPrefix(text, []byte("stderr")) {
		return h, false
	}
	h.stream = text[:6]
	text = text[6:]
	if len(text) > 0 && text[0] != ' ' {
		return h, false
	}

	text = bytes.TrimPrefix(text, []byte(" "))
	if len(text) > 0 && isCRIFlag(text[0]) {
		h.flag = text[:1]
		text = bytes.TrimPrefix(text[1:], []byte(" "))
	}

	h.content = text
	return h, true
}

func isCRIFlag(c byte) bool { return c == 'F' || c == 'P' }

// Docker parses the format of Docker's log files. Lines in other formats pass unchanged.
type Docker struct{}

func (Docker) declareValues(n *valueUsage) { n.markWritten("output", "stream", "timestamp") }

func (Docker) compile(b *builder) error {
	d := &dockerStage{
		relabeler: b.registerRelabeler(),
		output:    b.findSlot("output"),
		stream:    b.findSlot("stream"),
		timestamp: b.findSlot("timestamp"),
	}
	d.paths.Fold = true
	d.paths.Add("log")
	d.paths.Add("stream")
	d.paths.Add("time")

	b.addStep(d)
	return nil
}

type dockerStage struct {
	relabeler                 int
	output, stream, timestamp int // slots
	paths                     extract.Paths
}

func (d *dockerStage) processLine(l *line) verdict {
	var found [3]extract.Value
	if !d.paths.Find(l.entry.Line, found[:]) {
		return nextStep
	}

	var texts [3][]byte
	for i, f := range found {
		switch f.Kind {
		case extract.String:
			texts[i] = l.w.decodeJSONValue(f).text
		case extract.Missing, extract.Null:
		default:
			return nextStep
		}
	}
	if len(texts[0]) == 0 {
		return nextStep
	}

	l.setValue(d.output, value{kind: kindString, text: texts[0]})
	l.setValue(d.stream, value{kind: kindString, text: texts[1]})
	l.setValue(d.timestamp, value{kind: kindString, text: texts[2]})

	if ns, ok := timestamps.RFC3339(texts[2]); ok {
		l.entry.Time = ns
	}
	l.entry.Line = texts[0]

	l.w.stdio = texts[1]
	l.applyTransition(d.relabeler, appendValue(l.startTransitionKey(d.relabeler), texts[1], true), d)
	return nextStep
}

func (d *dockerStage) changeLabels(b *labels.Builder, l *line) { b.Set("stream", string(l.w.stdio)) }
