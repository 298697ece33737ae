package push

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/protofield"
	"github.com/divvy-collector/divvy/queue"
)

// A splitter is the deliver.Splitter of Loki's push API. A run is one stream message of a request.
type splitter struct{}

// A decodeBuffer holds a request with and without compression.
type decodeBuffer struct{ compressed, raw []byte }

var decodeBuffers = sync.Pool{New: func() any { return new(decodeBuffer) }}

// visitStreams calls visit for each stream message of a record. The message is valid until visit
// returns.
func visitStreams(rec queue.Record, visit func(b block, stream []byte)) error {
	buffer := decodeBuffers.Get().(*decodeBuffer)
	defer decodeBuffers.Put(buffer)

	r, err := mergeRecords([]queue.Record{rec}, buffer.compressed)
	if err != nil {
		return err
	}
	raw, err := s2.Decode(buffer.raw[:cap(buffer.raw)], r.body)
	if err != nil {
		return fmt.Errorf("decompress a record: %w", err)
	}
	buffer.compressed, buffer.raw = r.body, raw

	for _, stream := range protofield.All(raw) {
		visit(r.blocks[0], stream)
	}
	return nil
}

// ListRuns implements deliver.Splitter.
func (splitter) ListRuns(list []deliver.Run, rec queue.Record) ([]deliver.Run, error) {
	err := visitStreams(rec, func(b block, stream []byte) {
		_, labels, _ := protofield.Next(stream) // they precede the entries
		key := xxhash.Sum64(labels) ^ xxhash.Sum64String(b.tenant)
		list = append(list, deliver.Run{Series: key, Weight: len(stream)})
	})
	return list, err
}

// Split implements deliver.Splitter.
func (splitter) Split(rec queue.Record, targets []int, n int) ([]queue.Record, error) {
	recs, raws := make([]queue.Record, n), make([][]byte, n)
	var header block
	err := visitStreams(rec, func(b block, stream []byte) {
		target := targets[0]
		targets = targets[1:]
		header = b

		raws[target] = protofield.Append(raws[target], fieldStreams, stream)
		for tag := range protofield.All(stream) {
			if tag == fieldEntries<<3|protofield.Bytes {
				recs[target].Items++
			}
		}
	})
	if err != nil {
		return nil, err
	}

	for i, raw := range raws {
		recs[i].Kind = kindPush
		recs[i].Payload = encodePayload(header.arrival, header.tenant, raw)
	}
	return recs, nil
}

// encodePayload returns the payload of a record for an uncompressed request.
func encodePayload(arrival int64, tenant string, raw []byte) []byte {
	compressed := s2.EncodeSnappy(nil, raw)
	_, prefix := binary.Uvarint(compressed)

	payload := append(appendHeader(nil, arrival, tenant), compressed[prefix:]...)
	putRawSize(payload, len(raw))
	return payload
}
