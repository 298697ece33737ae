package receive

import (
	"context"
	"fmt"

	"github.com/divvy-collector/divvy/base/memory"
)

// measureExpanded returns the bytes of the labels of s if each item has them, as a sink encodes them.
func (s *series) measureExpanded() int64 {
	return int64(s.labels.ByteSize()) * int64(len(s.samples)+len(s.histograms)+len(s.exemplars))
}

// splitSeries divides list into parts of about memory.PartBytes, and keeps the order of the items.
func splitSeries(list []series) (parts [][]series, err error) {
	var total int64
	for i := range list {
		total += list[i].measureExpanded()
	}
	if total <= memory.PartBytes {
		return [][]series{list}, nil
	}
	if err := memory.CheckExpansion(total); err != nil {
		return nil, err
	}

	var start int  // of the current part in list
	var size int64 // of that part
	for i, s := range list {
		bytes := s.measureExpanded()
		if size+bytes > memory.PartBytes && i > start {
			parts = append(parts, list[start:i])
			start = i
			size = 0
		}

		size += bytes
		if bytes > memory.PartBytes {
			parts = s.appendParts(parts, int(bytes/memory.PartBytes)+1)
			start = i + 1
			size = 0
		}
	}

	if start < len(list) {
		parts = append(parts, list[start:])
	}
	return parts, nil
}

// appendParts appends s as n parts. Each has a share of the samples, which exemplars need in version 2.0.
func (s series) appendParts(parts [][]series, n int) [][]series {
	for i := range n {
		part := s
		part.samples = selectShare(s.samples, i, n)
		part.histograms = selectShare(s.histograms, i, n)
		part.exemplars = selectShare(s.exemplars, i, n)
		parts = append(parts, []series{part})
	}
	return parts
}

// selectShare returns the ith of n consecutive shares of list.
func selectShare[T any](list []T, i, n int) []T { return list[len(list)*i/n : len(list)*(i+1)/n] }

// storeInParts is like storeSeries. The sink commits each part before it gets the next, and the caller
// must commit the last.
func (r *Receiver) storeInParts(ctx context.Context, s *receiverState, list []series) (done writeStats, err error) {
	parts, err := splitSeries(list)
	if err != nil {
		return done, err
	}

	for i, part := range parts {
		if i > 0 {
			if err := s.cache.sink.Flush(ctx); err != nil {
				return done, fmt.Errorf("commit: %w", err)
			}
		}

		n, err := r.storeSeries(s, part)
		if err != nil {
			return done, fmt.Errorf("append: %w", err)
		}
		done.add(n)
	}
	return done, nil
}
