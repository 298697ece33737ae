package gelf

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/logs"
)

// listLengths is a sink that records the number of lines in each list.
type listLengths []int

func (l *listLengths) Append(_ context.Context, list []logs.Entry) error {
	*l = append(*l, len(list))
	return nil
}

func TestListsAreBoundedInBytes(t *testing.T) {
	queue, datagram := make(chan []byte, 5), compress(t, newGzipWriter, `{"version":"1.1","host":"h","short_message":"`+strings.Repeat("x", 3<<20)+`"}`)
	for range cap(queue) {
		queue <- datagram
	}
	close(queue)
	var got listLengths
	New(Config{Metrics: NewMetrics(prometheus.NewRegistry())}, Route{Next: &got}).forwardMessages(t.Context(), queue)
	if !slices.Equal(got, []int{2, 2, 1}) {
		t.Errorf("the lists have %v lines of 3 MiB", got)
	}
}

func TestChunkOverheadCountsTowardsLimit(t *testing.T) {
	var c chunkAssembler
	for id := range uint32(20_000) {
		b := newChunk(0, 0, maxChunks, "")
		binary.BigEndian.PutUint32(b[2:], id)
		c.addChunk(b, time.Unix(1000, 0))
		if len(c.partial)*maxChunks*24 > maxHeldBytes {
			t.Fatalf("%d incomplete messages are held", len(c.partial))
		}
	}
}
