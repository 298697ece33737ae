package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// recordAssigned stores the offsets at which newly assigned partitions start.
func (c *consumer) recordAssigned(offsets map[string]map[int32]kgo.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for topic, partitions := range offsets {
		for number, o := range partitions {
			c.assigned.set(topic, number, o.EpochOffset())
		}
	}
}

// reportExpired reports the unread records before those of f that the broker has deleted. The client
// skips them without an error.
func (c *consumer) reportExpired(ctx context.Context, f kgo.FetchTopicPartition) {
	c.mu.Lock()
	expected := c.assigned[f.Topic][f.Partition].Offset
	if p := c.partitions[partitionKey{f.Topic, f.Partition}]; p != nil {
		expected = p.next.Offset
	}
	c.mu.Unlock()

	// Gaps after the start of the log come from compaction. A gap of one offset may be the marker
	// that ends a transaction.
	first := min(f.LogStartOffset, f.Records[0].Offset)
	if expected < 0 || first-expected <= 1 {
		return
	}

	accounting.FromContext(ctx).Conditions().Record(condition.Condition{
		Code:     condition.InputLost,
		Endpoint: "topic " + f.Topic,
		Detail: fmt.Sprintf("the broker has deleted the unread offsets %d to %d of partition %d; raise the topic's retention",
			expected, first-1, f.Partition),
	})
}
