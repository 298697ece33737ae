package wire

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// This file divides whole backlogs by series. For 1.0 it avoids the allocations of Cut and Join.

const (
	seriesTag1 = 1<<3 | protofield.Bytes // in a WriteRequest
	labelTag1  = 1<<3 | protofield.Bytes // in a TimeSeries
)

var errSeriesCount = errors.New("the number of series does not match")

// These pools have buffers for requests with and without compression.
var (
	rawBuffers        = sync.Pool{New: func() any { return new([]byte) }}
	compressedBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

// withRequest calls f with the uncompressed request of r, which is valid until f returns.
func (r Record) withRequest(f func(request []byte) error) error {
	buffer := rawBuffers.Get().(*[]byte)
	defer rawBuffers.Put(buffer)

	request, err := s2.Decode((*buffer)[:cap(*buffer)], r.Body)
	if err != nil {
		return fmt.Errorf("decode record: %w", err)
	}
	*buffer = request
	return f(request)
}

// bucketsPerInstance is the number of keys that hashLabels1 has for the series of one target. A key
// for each series would need as much memory as the samples that are being divided.
const bucketsPerInstance = 128

// instancePrefix begins the encoding of the Label instance.
var instancePrefix = []byte("\x0a\x08instance")

// hashLabels1 returns a key for the Label fields at the start of a 1.0 TimeSeries.
func hashLabels1(series []byte) uint64 {
	var instance []byte
	for rest := series; ; {
		tag, label, next := protofield.Next(rest)
		if tag != labelTag1 {
			labels := series[:len(series)-len(rest)]
			return xxhash.Sum64(instance) + xxhash.Sum64(labels)%bucketsPerInstance
		}

		if bytes.HasPrefix(label, instancePrefix) {
			instance = label
		}
		rest = next
	}
}

// VisitSeries calls visit with a key for each TimeSeries, in order. The key is the same in both
// versions, and for the samples and the exemplars of a series. Several series may share it.
func (r Record) VisitSeries(visit func(key uint64)) error {
	if r.Kind == KindWrite1 {
		return r.withRequest(func(request []byte) error {
			for tag, series := range protofield.All(request) {
				if tag == seriesTag1 {
					visit(hashLabels1(series))
				}
			}
			return nil
		})
	}

	list, err := Cut(r.Kind, r.Body)
	for _, s := range list {
		visit(hashLabels1(s.encodeLabels()))
	}
	return err
}

// Split divides r into n queue records. The i-th TimeSeries goes into the record targets[i], and
// each record must get one.
func (r Record) Split(targets []int, n int) (recs []queue.Record, err error) {
	if r.Kind == KindWrite1 && r.Histograms+r.Exemplars == 0 {
		err = r.withRequest(func(request []byte) error {
			recs, err = splitSamples1(request, targets, n)
			return err
		})
		return recs, err
	}

	list, err := Cut(r.Kind, r.Body)
	if err != nil {
		return nil, err
	}
	if len(list) != len(targets) {
		return nil, errSeriesCount
	}

	groups := make([][]Series, n)
	for i, s := range list {
		groups[targets[i]] = append(groups[targets[i]], s)
	}
	for _, group := range groups {
		recs = append(recs, Join(group))
	}
	return recs, nil
}

// splitSamples1 is Split for a 1.0 request in which each TimeSeries is one sample.
func splitSamples1(request []byte, targets []int, n int) ([]queue.Record, error) {
	raw := rawBuffers.Get().(*[]byte)
	defer rawBuffers.Put(raw)
	parts, err := protofield.Partition(raw, request, targets, n)
	if err != nil {
		return nil, err
	}

	recs := make([]queue.Record, n)
	for _, target := range targets {
		recs[target].Items++
	}

	compressed := compressedBuffers.Get().(*[]byte)
	defer compressedBuffers.Put(compressed)
	for i, part := range parts {
		*compressed = s2.EncodeSnappy((*compressed)[:cap(*compressed)], part)
		recs[i].Kind = KindWrite1
		recs[i].Payload = slices.Concat(appendCounts(nil, Counts{}), *compressed)
	}
	return recs, nil
}

// Combine is like Merge for records of KindWrite2, which it has to encode again.
func Combine(list []Record) (Record, error) {
	var all []Series
	for _, r := range list {
		series, err := Cut(r.Kind, r.Body)
		if err != nil {
			return Record{}, err
		}
		all = append(all, series...)
	}
	if len(all) == 0 {
		return list[0], nil
	}
	return OpenRecord(Join(all))
}

// Contains reports whether text occurs in the uncompressed request.
func (r Record) Contains(text string) (found bool) {
	_ = r.withRequest(func(request []byte) error { // an unreadable request contains nothing
		found = bytes.Contains(request, []byte(text))
		return nil
	})
	return found
}
