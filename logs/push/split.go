package push

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A splitter is the deliver.Splitter of Loki's push API. A run is one stream message of a request.
type splitter struct{}

// A decodeBuffer holds a request in each of its forms.
type decodeBuffer struct{ compressed, raw, parts []byte }

var decodeBuffers = sync.Pool{New: func() any { return new(decodeBuffer) }}

// decodeRecord decompresses the request of a record into b.raw, and returns its header.
func (b *decodeBuffer) decodeRecord(rec queue.Record) (block, error) {
	r, err := mergeRecords([]queue.Record{rec}, b.compressed)
	if err != nil {
		return block{}, err
	}
	b.compressed = r.body

	b.raw, err = s2.Decode(b.raw[:cap(b.raw)], r.body)
	if err != nil {
		return block{}, fmt.Errorf("decompress a record: %w", err)
	}
	return r.blocks[0], nil
}

// encodePayload returns the payload of a record for an uncompressed request.
func (b *decodeBuffer) encodePayload(arrival int64, tenant string, raw []byte) []byte {
	b.compressed = s2.EncodeSnappy(b.compressed[:cap(b.compressed)], raw)
	_, prefix := binary.Uvarint(b.compressed)

	payload := slices.Concat(appendHeader(nil, arrival, tenant), b.compressed[prefix:])
	putRawSize(payload, len(raw))
	return payload
}

// ListRuns implements deliver.Splitter.
func (splitter) ListRuns(list []deliver.Run, rec queue.Record) ([]deliver.Run, error) {
	buffer := decodeBuffers.Get().(*decodeBuffer)
	defer decodeBuffers.Put(buffer)
	header, err := buffer.decodeRecord(rec)
	if err != nil {
		return list, err
	}

	for _, stream := range protofield.All(buffer.raw) {
		_, labels, _ := protofield.Next(stream) // they precede the entries
		key := xxhash.Sum64(labels) ^ xxhash.Sum64String(header.tenant)
		list = append(list, deliver.Run{Series: key, Weight: len(stream)})
	}
	return list, nil
}

// Split implements deliver.Splitter.
func (splitter) Split(rec queue.Record, targets []int, n int) ([]queue.Record, error) {
	buffer := decodeBuffers.Get().(*decodeBuffer)
	defer decodeBuffers.Put(buffer)
	header, err := buffer.decodeRecord(rec)
	if err != nil {
		return nil, err
	}
	parts, err := protofield.Partition(&buffer.parts, buffer.raw, targets, n)
	if err != nil {
		return nil, err
	}

	recs := make([]queue.Record, n)
	for i, part := range parts {
		payload := buffer.encodePayload(header.arrival, header.tenant, part)
		recs[i] = queue.Record{Kind: kindPush, Items: countEntries(part), Payload: payload}
	}
	return recs, nil
}

// countEntries returns the number of lines in an uncompressed request.
func countEntries(raw []byte) (n uint32) {
	for _, stream := range protofield.All(raw) {
		for tag := range protofield.All(stream) {
			if tag == fieldEntries<<3|protofield.Bytes {
				n++
			}
		}
	}
	return n
}
