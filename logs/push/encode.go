package push

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/golang/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// Fields of the messages of the push API, as push.proto numbers them.
const (
	fieldStreams = 1 // PushRequest
	fieldLabels  = 1 // Stream
	fieldEntries = 2
	fieldTime    = 1 // Entry
	fieldLine    = 2
	fieldMeta    = 3
	fieldSeconds = 1 // Timestamp
	fieldNanos   = 2
	fieldName    = 1 // LabelPair
	fieldValue   = 2
)

const (
	chunkBytes       = 60 << 10  // compressed at a time, while they are in the processor's cache; below 64 KiB that is cheaper
	maxRecord        = 256 << 10 // of lines in a record, a few more at most: several fit a request
	maxEntry         = 32 << 20  // a longer line is dropped: no record has room for it
	maxRetainedBytes = 4 << 20   // of memory that an encoder keeps
)

// An encoder makes records of lines. One goroutine uses it at a time; it is used again.
type encoder struct {
	runs     []streamRun            // the streams of a batch
	runIndex map[*logs.Stream]int32 // where they are in runs
	next     []int32                // for each line the next one of its stream; -1: none

	timestamp timestampEncoder // has the time of a line
	raw       []byte           // a piece, not compressed yet
	out       []byte           // payloads of the records, one behind the other
	recs      []queue.Record
	ends      []int // of the payloads in out
	draft     draftRecord
	refs      lineRefs
	extraRefs []byte // notes that go with the first record
	oversized int    // lines that are too long for a record
}

// A streamRun is the lines of one stream in a batch.
type streamRun struct {
	*stream
	first, last int32
}

// A draftRecord is the record that is being written.
type draftRecord struct {
	*stream            // whose tenant and lane it has
	begin          int // in encoder.out
	bytes          int // that were compressed
	lines          uint32
	oldest, newest int64 // Unix ns
}

// encode returns list as records, in which lines of one stream are behind each other.
// They are valid until the encoder is used again. A record is ended when it has most
// bytes; now is when the lines came, in Unix ms.
func (c *encoder) encode(list []logs.Entry, known *streamCache, maxBytes int, now int64) []queue.Record {
	c.reset()
	c.groupByStream(list, known)
	for i, r := range c.runs {
		if i == 0 || r.lane != c.draft.lane || r.tenant != c.draft.tenant {
			c.sealRecord()
			c.startRecord(r.stream, now)
		}
		c.writeRun(list, r, maxBytes, now)
	}
	c.sealRecord()
	begin := 0
	for i, end := range c.ends {
		c.recs[i].Payload = c.out[begin:end:end]
		begin = end
	}
	return c.recs
}

// reset forgets the last batch.
func (c *encoder) reset() {
	if cap(c.out)+cap(c.raw) > maxRetainedBytes {
		c.out, c.raw = nil, nil
	}
	if c.runIndex == nil {
		c.runIndex = map[*logs.Stream]int32{}
	}
	clear(c.runIndex)
	clear(c.recs)
	c.runs, c.next, c.raw, c.out, c.recs, c.ends = c.runs[:0], c.next[:0], c.raw[:0], c.out[:0], c.recs[:0], c.ends[:0]
	c.draft, c.oversized = draftRecord{}, 0
}

// groupByStream finds the runs of list, those of one record behind each other.
func (c *encoder) groupByStream(list []logs.Entry, known *streamCache) {
	var last *logs.Stream
	at := int32(0)
	for i := range list {
		if s := list[i].Stream; s != last { // mostly it is that of the line before
			last, at = s, c.runOf(s, known)
		}
		r := &c.runs[at]
		c.next = append(c.next, -1)
		if r.last < 0 {
			r.first = int32(i)
		} else {
			c.next[r.last] = int32(i)
		}
		r.last = int32(i)
	}
	if len(c.runs) > 1 {
		slices.SortStableFunc(c.runs, func(a, b streamRun) int {
			return cmp.Or(cmp.Compare(a.lane, b.lane), cmp.Compare(a.tenant, b.tenant))
		})
	}
}

// runOf returns where the run of s is.
func (c *encoder) runOf(s *logs.Stream, known *streamCache) int32 {
	at, has := c.runIndex[s]
	if !has {
		at = int32(len(c.runs))
		c.runIndex[s] = at
		c.runs = append(c.runs, streamRun{stream: known.get(s), last: -1})
	}
	return at
}

// writeRun adds the lines of r. A stream that is longer than a piece is begun again in the
// next: the same stream may be in a request several times.
func (c *encoder) writeRun(list []logs.Entry, r streamRun, maxBytes int, now int64) {
	open := -1 // where the stream begins in raw; -1: it does not
	for i := r.first; i >= 0; i = c.next[i] {
		e := &list[i]
		c.timestamp.set(e.Time)
		size := c.sizeOf(e)
		if size > maxEntry {
			c.oversized++
			continue
		}
		if open < 0 {
			open = len(c.raw)
			c.raw = append(c.raw, fieldStreams<<3|byte(protowire.BytesType), 0, 0, 0, 0, 0)
			c.raw = append(c.raw, r.head...)
		}
		c.appendEntry(e, size)
		c.draft.countLine(e.Time)
		c.refs.add(e)
		if len(c.raw) >= min(chunkBytes, maxBytes) {
			closeStream(c.raw[open:])
			open = -1
			if c.compressChunk(); c.draft.bytes >= maxBytes {
				c.sealRecord()
				c.startRecord(r.stream, now)
			}
		}
	}
	if open >= 0 {
		closeStream(c.raw[open:])
	}
}

// closeStream fills in the length of the stream that is in b, for which there are five
// bytes behind its tag.
func closeStream(b []byte) {
	n := len(b) - 6
	b[1], b[2], b[3], b[4], b[5] = byte(n)|0x80, byte(n>>7)|0x80, byte(n>>14)|0x80, byte(n>>21)|0x80, byte(n>>28)
}

// countLine notes a line of a time.
func (d *draftRecord) countLine(ns int64) {
	d.lines++
	d.oldest, d.newest = min(d.oldest, ns), max(d.newest, ns)
}

// startRecord begins a record for lines of s.
func (c *encoder) startRecord(s *stream, now int64) {
	c.draft = draftRecord{stream: s, begin: len(c.out), oldest: math.MaxInt64, newest: math.MinInt64}
	c.refs.reset()
	c.out = appendHeader(c.out, now, s.tenant)
}

// compressChunk moves the piece from raw to out. Snappy's blocks begin with their length,
// which is that of the whole request and so comes when that is made.
func (c *encoder) compressChunk() {
	if len(c.raw) == 0 {
		return
	}
	c.out = slices.Grow(c.out, snappy.MaxEncodedLen(len(c.raw)))
	block := snappy.Encode(c.out[len(c.out):cap(c.out)], c.raw)
	_, n := binary.Uvarint(block)
	c.out = append(c.out, block[n:]...)
	c.draft.bytes += len(c.raw)
	c.raw = c.raw[:0]
}

// sealRecord ends the record, if there are lines in it.
func (c *encoder) sealRecord() {
	d := &c.draft
	if d.lines == 0 {
		c.out = c.out[:d.begin]
		return
	}
	c.compressChunk()
	putRawSize(c.out[d.begin:], d.bytes)
	c.refs.endRun()
	c.refs.buf, c.extraRefs = append(c.refs.buf, c.extraRefs...), nil
	if len(c.refs.buf) > 0 {
		c.out = appendLineRefs(c.out, d.begin, c.refs.buf)
	}
	c.ends = append(c.ends, len(c.out))
	c.recs = append(c.recs, queue.Record{
		Kind: kindPush, Lane: d.lane, Lanes: lanes, Items: d.lines,
		MinTime: floorDiv(d.oldest, 1e6), MaxTime: floorDiv(d.newest, 1e6),
	})
	*d = draftRecord{begin: len(c.out)}
}

// floorDiv returns a/b, rounded down.
func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}
	return a / b
}

// A timestampEncoder writes times as messages Timestamp. Lines come in seconds, so that part is kept.
type timestampEncoder struct {
	sec     int64
	text    [20]byte
	seconds int // length of the seconds in text
	size    int // of the message
}

// set writes a time, in Unix ns.
func (t *timestampEncoder) set(ns int64) {
	sec := floorDiv(ns, 1e9)
	if sec != t.sec {
		b := t.text[:0]
		if sec != 0 {
			b = protowire.AppendVarint(append(b, fieldSeconds<<3), uint64(sec))
		}
		t.sec, t.seconds = sec, len(b)
	}
	b := t.text[:t.seconds]
	if nsec := ns - sec*1e9; nsec != 0 {
		b = binary.AppendUvarint(append(b, fieldNanos<<3), uint64(nsec))
	}
	t.size = len(b)
}

// appendEntry appends the message Entry of e to raw, with its tag, as a field of a stream. The
// clock has its time, and size is what sizeOf says.
func (c *encoder) appendEntry(e *logs.Entry, size int) {
	var scratch [48]byte
	head := binary.AppendUvarint(append(scratch[:0], fieldEntries<<3|byte(protowire.BytesType)), uint64(size))
	head = append(head, fieldTime<<3|byte(protowire.BytesType), byte(c.timestamp.size))
	head = append(head, c.timestamp.text[:c.timestamp.size]...)
	if len(e.Line) > 0 {
		head = binary.AppendUvarint(append(head, fieldLine<<3|byte(protowire.BytesType)), uint64(len(e.Line)))
	}
	c.raw = append(append(c.raw, head...), e.Line...)
	if !e.Meta.IsEmpty() {
		c.raw = appendMeta(c.raw, e.Meta)
	}
}

// appendMeta appends structured metadata as fields of an entry.
func appendMeta(b []byte, meta telemetry.Labels) []byte {
	meta.Range(func(l labels.Label) {
		b = protowire.AppendVarint(append(b, fieldMeta<<3|byte(protowire.BytesType)), uint64(sizeOfPair(l)))
		b = protowire.AppendString(append(b, fieldName<<3|byte(protowire.BytesType)), l.Name)
		b = protowire.AppendString(append(b, fieldValue<<3|byte(protowire.BytesType)), l.Value)
	})
	return b
}

// sizeOf returns the length of the message Entry of e, whose time the clock has.
func (c *encoder) sizeOf(e *logs.Entry) int {
	n := 2 + c.timestamp.size
	if len(e.Line) > 0 {
		n += 1 + protowire.SizeBytes(len(e.Line))
	}
	if !e.Meta.IsEmpty() {
		e.Meta.Range(func(l labels.Label) { n += 1 + protowire.SizeBytes(sizeOfPair(l)) })
	}
	return n
}

func sizeOfPair(l labels.Label) int {
	return 2 + protowire.SizeBytes(len(l.Name)) + protowire.SizeBytes(len(l.Value))
}
