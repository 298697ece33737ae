package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// An offsetMap holds an offset for each topic and partition.
type offsetMap map[string]map[int32]kgo.EpochOffset

func (m offsetMap) set(topic string, partition int32, offset kgo.EpochOffset) {
	if m[topic] == nil {
		m[topic] = map[int32]kgo.EpochOffset{}
	}
	m[topic][partition] = offset
}

// markOffsets sets the offsets for the next commit.
func (c *consumer) markOffsets(client *kgo.Client) {
	offsets := offsetMap{}
	c.mu.Lock()
	for _, p := range c.partitions {
		offsets.set(p.Topic, p.Number, kgo.EpochOffset{Epoch: p.next.Epoch, Offset: p.Origin.Position(p.next.Offset)})
	}
	c.mu.Unlock()
	client.MarkCommitOffsets(offsets)
}

// commitRevoked commits before other members get the partitions, so that they read no record twice.
func (c *consumer) commitRevoked(ctx context.Context, client *kgo.Client, revoked map[string][]int32) {
	if err := client.CommitMarkedOffsets(ctx); err != nil {
		c.health.reportError(fmt.Errorf("commit offsets: %w", err))
	}
	c.removePartitions(ctx, client, revoked)
}

func (c *consumer) removePartitions(_ context.Context, _ *kgo.Client, removed map[string][]int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, p := range c.partitions {
		if slices.Contains(removed[key.topic], key.number) {
			p.Origin.Close()
			delete(c.partitions, key)
		}
	}
}
