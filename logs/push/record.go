package push

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// The payload of a record is a PushRequest of one tenant:
//
//	| raw uint32 | arrival int64 | length uvarint | tenant | Snappy block without its length |
//
// raw is the uncompressed length of the request, and arrival is when its lines arrived, in Unix ms,
// or 0 if unknown. Integers are little-endian. Concatenated requests form a valid request, and
// concatenated blocks form a valid Snappy block when prefixed with the sum of their lengths.
//
// If the highest bit of raw is set, the payload ends with lineRefs, followed by their length as a
// uint32.
const hasLineRefs = 1 << 31

const kindPush = 1

// appendHeader starts a payload. putRawSize fills in the length later.
func appendHeader(b []byte, arrival int64, tenant string) []byte {
	b = append(b, 0, 0, 0, 0)
	b = binary.LittleEndian.AppendUint64(b, uint64(arrival))
	b = binary.AppendUvarint(b, uint64(len(tenant)))
	return append(b, tenant...)
}

func putRawSize(payload []byte, raw int) { binary.LittleEndian.PutUint32(payload, uint32(raw)) }

// appendLineRefs adds refs to the payload that starts at b[begin].
func appendLineRefs(b []byte, begin int, refs []byte) []byte {
	b[begin+3] |= hasLineRefs >> 24
	b = append(b, refs...)
	return binary.LittleEndian.AppendUint32(b, uint32(len(refs)))
}

// A block is a parsed payload.
type block struct {
	raw     int
	arrival int64
	tenant  string
	body    []byte // aliases the payload
	refs    []byte // encoded lineRefs; aliases the payload
}

var errTruncated = errors.New("the data is truncated")

// readBlock reads the payload of a record.
func readBlock(rec queue.Record) (b block, err error) {
	p := rec.Payload
	if rec.Kind != kindPush {
		return b, fmt.Errorf("read a record: its kind is %d", rec.Kind)
	}
	if len(p) < 13 {
		return b, fmt.Errorf("read a record: %w", errTruncated)
	}

	b.raw = int(binary.LittleEndian.Uint32(p))
	b.arrival = int64(binary.LittleEndian.Uint64(p[4:]))
	p = p[12:]

	n, used := binary.Uvarint(p)
	if used <= 0 || n > uint64(len(p)-used) {
		return b, fmt.Errorf("read the tenant of a record: %w", errTruncated)
	}
	b.tenant = string(p[used : used+int(n)])
	b.body = p[used+int(n):]
	if b.raw&hasLineRefs == 0 {
		return b, nil
	}

	b.raw &^= hasLineRefs
	end := len(b.body) - 4
	if end < 0 || int64(binary.LittleEndian.Uint32(b.body[end:])) > int64(end) {
		return b, fmt.Errorf("read the line references of a record: %w", errTruncated)
	}
	begin := end - int(binary.LittleEndian.Uint32(b.body[end:]))
	b.refs = b.body[begin:end]
	b.body = b.body[:begin]
	return b, nil
}

// A request is a push request built from one or more records.
type request struct {
	tenant string
	body   []byte
	raw    int // length of body before compression
	lines  int
	blocks []block
}

// errMixedTenants means that records have different tenants, which need separate requests.
var errMixedTenants = errors.New("there are lines of several tenants")

// mergeRecords combines recs into one request without decompressing them. The body reuses buf.
func mergeRecords(recs []queue.Record, buf []byte) (r request, err error) {
	r, err = readRequest(recs)
	if err != nil {
		return r, err
	}
	r.joinBlocks(buf)
	return r, nil
}

// readRequest is like mergeRecords, but leaves the body empty.
func readRequest(recs []queue.Record) (r request, err error) {
	r.blocks = make([]block, 0, len(recs))
	for i, rec := range recs {
		b, err := readBlock(rec)
		if err != nil {
			return r, err
		}
		if i > 0 && b.tenant != r.tenant {
			return r, errMixedTenants
		}

		r.tenant = b.tenant
		r.raw += b.raw
		r.lines += int(rec.Items)
		r.blocks = append(r.blocks, b)
	}
	return r, nil
}

// joinBlocks builds the body, reusing buf.
func (r *request) joinBlocks(buf []byte) {
	size := binary.MaxVarintLen64
	for _, b := range r.blocks {
		size += len(b.body)
	}

	r.body = binary.AppendUvarint(slices.Grow(buf[:0], size), uint64(r.raw))
	for _, b := range r.blocks {
		r.body = append(r.body, b.body...)
	}
}

// A decodedLine is one entry extracted from a record.
type decodedLine struct {
	tenant, labels string
	entry          []byte // the Entry message
}

// cutRecord returns the lines of a record, each as a piece.
func cutRecord(rec queue.Record) (list []deliver.Piece, err error) {
	r, err := mergeRecords([]queue.Record{rec}, nil)
	if err != nil {
		return nil, err
	}
	raw, err := s2.Decode(nil, r.body)
	if err != nil {
		return nil, fmt.Errorf("decompress a record: %w", err)
	}

	err = forEachField(raw, func(_ protowire.Number, stream []byte) error {
		var labels string
		var key uint64
		return forEachField(stream, func(field protowire.Number, b []byte) error {
			if field == fieldLabels {
				labels = string(b)
				key = decodedLine{tenant: r.tenant, labels: labels}.streamKey()
				return nil
			}

			ms, err := timeOf(b)
			one := decodedLine{tenant: r.tenant, labels: labels, entry: b}
			list = append(list, deliver.Piece{Series: key, Time: ms, Of: one})
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("split a record into lines: %w", err)
	}
	return list, nil
}

// streamKey returns a hash of the line's tenant and labels.
func (l decodedLine) streamKey() uint64 { return xxhash.Sum64String(l.tenant + "\xff" + l.labels) }

// forEachField calls f for each field of a message. All fields must be length-delimited.
func forEachField(b []byte, f func(protowire.Number, []byte) error) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 || kind != protowire.BytesType {
			return errTruncated
		}
		value, m := protowire.ConsumeBytes(b[n:])
		if m < 0 {
			return errTruncated
		}

		if err := f(number, value); err != nil {
			return err
		}
		b = b[n+m:]
	}
	return nil
}

// timeOf returns the time of an Entry message, in Unix ms.
func timeOf(entry []byte) (ms int64, err error) {
	err = forEachField(entry, func(field protowire.Number, b []byte) error {
		for field == fieldTime && len(b) > 0 {
			number, _, n := protowire.ConsumeTag(b)
			if n < 0 {
				return errTruncated
			}
			v, m := protowire.ConsumeVarint(b[n:])
			if m < 0 {
				return errTruncated
			}

			if number == fieldSeconds {
				ms += int64(v) * 1000
			} else {
				ms += int64(v) / 1e6
			}
			b = b[n+m:]
		}
		return nil
	})
	return ms, err
}

// joinPieces is the inverse of cutRecord.
func joinPieces(pieces []deliver.Piece) queue.Record {
	rec := queue.Record{
		Kind:    kindPush,
		Lanes:   1,
		Items:   uint32(len(pieces)),
		MinTime: pieces[0].Time,
		MaxTime: pieces[0].Time,
	}

	at := map[uint64]int{}
	var streams [][]decodedLine
	for _, p := range pieces {
		rec.MinTime = min(rec.MinTime, p.Time)
		rec.MaxTime = max(rec.MaxTime, p.Time)

		i, known := at[p.Series]
		if !known {
			i = len(streams)
			at[p.Series] = i
			streams = append(streams, nil)
		}
		streams[i] = append(streams[i], p.Of.(decodedLine))
	}

	tenant := pieces[0].Of.(decodedLine).tenant
	rec.Payload = new(decodeBuffer).encodePayload(0, tenant, encodePlain(streams))
	return rec
}

// encodePlain returns an uncompressed PushRequest with the lines of each stream.
func encodePlain(streams [][]decodedLine) (b []byte) {
	for _, lines := range streams {
		s := protowire.AppendTag(nil, fieldLabels, protowire.BytesType)
		s = protowire.AppendString(s, lines[0].labels)
		for _, l := range lines {
			s = protowire.AppendTag(s, fieldEntries, protowire.BytesType)
			s = protowire.AppendBytes(s, l.entry)
		}
		b = protowire.AppendTag(b, fieldStreams, protowire.BytesType)
		b = protowire.AppendBytes(b, s)
	}
	return b
}
