package push

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/golang/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// Field numbers of the push API, from push.proto.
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
	chunkBytes       = 60 << 10  // compressed at once, while still in the CPU cache; Snappy is faster below 64 KiB
	maxRecord        = 256 << 10 // soft limit on the uncompressed size of a record; several fit in a request
	maxEntry         = 32 << 20  // a longer line fits in no record and is dropped
	maxRetainedBytes = 4 << 20   // buffer memory that an encoder keeps between batches
)

// An encoder encodes lines as queue records. It is reusable, but not safe for concurrent use.
type encoder struct {
	runs     []streamRun            // the streams of a batch
	runIndex map[*logs.Stream]int32 // index into runs
	next     []int32                // for each line the next one of its stream; -1: none

	timestamp timestampEncoder // of the current line
	raw       []byte           // the current chunk, not yet compressed
	out       []byte           // the concatenated payloads of the records
	recs      []queue.Record
	ends      []int // of the payloads in out
	draft     draftRecord
	refs      lineRefs
	extraRefs []byte // added to the first record
	oversized int    // lines that are too long for a record
}

// A streamRun is the linked list of one stream's lines in a batch.
type streamRun struct {
	*stream
	first, last int32
}

// A draftRecord is the record that is being written.
type draftRecord struct {
	*stream            // determines tenant and lane
	begin          int // offset in encoder.out
	bytes          int // uncompressed size of the finished chunks
	lines          uint32
	oldest, newest int64 // Unix ns
}

// encode returns list as records, with the lines grouped by stream. The records are valid until the
// encoder is used again. A record is sealed when it reaches maxBytes. now is the arrival time in
// Unix ms.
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

	// The payloads are sliced last, because out may move while it grows.
	begin := 0
	for i, end := range c.ends {
		c.recs[i].Payload = c.out[begin:end:end]
		begin = end
	}
	return c.recs
}

// reset discards the last batch.
func (c *encoder) reset() {
	if cap(c.out)+cap(c.raw) > maxRetainedBytes {
		c.out = nil
		c.raw = nil
	}
	if c.runIndex == nil {
		c.runIndex = map[*logs.Stream]int32{}
	}

	clear(c.runIndex)
	clear(c.recs)

	c.runs = c.runs[:0]
	c.next = c.next[:0]
	c.raw = c.raw[:0]
	c.out = c.out[:0]
	c.recs = c.recs[:0]
	c.ends = c.ends[:0]
	c.draft = draftRecord{}
	c.oversized = 0
}

// groupByStream builds the runs of list, and sorts them by lane and tenant.
func (c *encoder) groupByStream(list []logs.Entry, known *streamCache) {
	var last *logs.Stream
	at := int32(0)
	for i := range list {
		if s := list[i].Stream; s != last { // consecutive lines usually share a stream
			last = s
			at = c.runOf(s, known)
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

// runOf returns the index of the run of s, adding the run if needed.
func (c *encoder) runOf(s *logs.Stream, known *streamCache) int32 {
	at, has := c.runIndex[s]
	if !has {
		at = int32(len(c.runs))
		c.runIndex[s] = at
		c.runs = append(c.runs, streamRun{stream: known.get(s), last: -1})
	}
	return at
}

// writeRun encodes the lines of r. A stream that exceeds a chunk continues in a new Stream message;
// a request may contain the same stream several times.
func (c *encoder) writeRun(list []logs.Entry, r streamRun, maxBytes int, now int64) {
	// Each chunk repeats the labels, so long ones need room for as many bytes of lines.
	fullChunk := max(min(chunkBytes, maxBytes), 2*len(r.head))

	open := -1 // offset of the open Stream message in raw, or -1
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

		if len(c.raw) >= fullChunk {
			closeStream(c.raw[open:])
			open = -1
			c.compressChunk()
			if c.draft.bytes >= maxBytes {
				c.sealRecord()
				c.startRecord(r.stream, now)
			}
		}
	}

	if open >= 0 {
		closeStream(c.raw[open:])
	}
}

// closeStream fills in the length of the Stream message in b. Five bytes after the tag are reserved
// for it.
func closeStream(b []byte) {
	n := len(b) - 6
	b[1] = byte(n) | 0x80
	b[2] = byte(n>>7) | 0x80
	b[3] = byte(n>>14) | 0x80
	b[4] = byte(n>>21) | 0x80
	b[5] = byte(n >> 28)
}

// countLine adds a line with the timestamp ns to the count and the time range.
func (d *draftRecord) countLine(ns int64) {
	d.lines++
	d.oldest = min(d.oldest, ns)
	d.newest = max(d.newest, ns)
}

// startRecord starts a record for the tenant and lane of s.
func (c *encoder) startRecord(s *stream, now int64) {
	c.draft = draftRecord{stream: s, begin: len(c.out), oldest: math.MaxInt64, newest: math.MinInt64}
	c.refs.reset()
	c.out = appendHeader(c.out, now, s.tenant)
}

// compressChunk compresses raw and appends it to out. It omits Snappy's length prefix, which covers
// the whole request and is added when the request is built.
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

// sealRecord finishes the current record, or discards it if it is empty.
func (c *encoder) sealRecord() {
	d := &c.draft
	if d.lines == 0 {
		c.out = c.out[:d.begin]
		return
	}

	c.compressChunk()
	putRawSize(c.out[d.begin:], d.bytes)

	c.refs.endRun()
	c.refs.buf = append(c.refs.buf, c.extraRefs...)
	c.extraRefs = nil
	if len(c.refs.buf) > 0 {
		c.out = appendLineRefs(c.out, d.begin, c.refs.buf)
	}

	c.ends = append(c.ends, len(c.out))
	c.recs = append(c.recs, queue.Record{
		Kind:    kindPush,
		Lane:    d.lane,
		Lanes:   lanes,
		Items:   d.lines,
		MinTime: floorDiv(d.oldest, 1e6),
		MaxTime: floorDiv(d.newest, 1e6),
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

// A timestampEncoder encodes Timestamp messages. It caches the seconds field, which consecutive
// lines usually share.
type timestampEncoder struct {
	sec     int64
	text    [20]byte
	seconds int // length of the seconds in text
	size    int // of the message
}

// set encodes a time in Unix ns.
func (t *timestampEncoder) set(ns int64) {
	sec := floorDiv(ns, 1e9)
	if sec != t.sec {
		b := t.text[:0]
		if sec != 0 {
			b = protowire.AppendVarint(append(b, fieldSeconds<<3), uint64(sec))
		}
		t.sec = sec
		t.seconds = len(b)
	}

	b := t.text[:t.seconds]
	if nsec := ns - sec*1e9; nsec != 0 {
		b = binary.AppendUvarint(append(b, fieldNanos<<3), uint64(nsec))
	}
	t.size = len(b)
}

// appendEntry appends e to raw as an Entry field of a Stream. c.timestamp must be set to its time,
// and size must be the result of sizeOf.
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

// sizeOf returns the length of the Entry message for e. c.timestamp must be set to its time.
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
