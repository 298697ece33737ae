package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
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

// commitRevoked commits before other members get the partitions, so that they repeat nothing.
func (c *consumer) commitRevoked(ctx context.Context, client *kgo.Client, revoked map[string][]int32) {
	if err := client.CommitMarkedOffsets(ctx); err != nil {
		c.health.noteError(fmt.Errorf("commit offsets: %w", err))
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

// commitStartOffsets replaces each offset that means "the end" with that of the first record since
// the start, and commits it. Otherwise a new partition would skip its first records, and an idle one
// the records that arrive during a restart. A recreated topic starts at its beginning.
func (c *consumer) commitStartOffsets(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	client, created := c.client.Get()
	if client == nil {
		<-created
		client = c.client.Load()
	}
	if len(offsets) == 0 {
		return offsets, nil
	}
	details, err := kadm.NewClient(client).ListTopicsWithInternal(ctx, slices.Collect(maps.Keys(offsets))...)
	if err != nil {
		return nil, fmt.Errorf("request metadata: %w", err)
	}
	isAtEnd := func(o kgo.Offset) bool { return o.EpochOffset().Offset == kgo.NewOffset().AtEnd().EpochOffset().Offset }
	starts, since := offsetMap{}, c.since.UnixMilli()+1
	for topic, partitions := range offsets {
		for number, o := range partitions {
			if c.topics.isRecreated(details[topic]) { // a late commit may have stored an offset of the deleted topic
				o = o.At(0)
				starts.set(topic, number, kgo.EpochOffset{Epoch: -1})
			}
			// The client would read the whole partition again if the leader does not know the epoch.
			partitions[number] = o.WithEpoch(-1)
		}
		if !slices.ContainsFunc(slices.Collect(maps.Values(partitions)), isAtEnd) {
			continue
		}
		ends, err := kadm.NewClient(client).ListOffsetsAfterMilli(ctx, since, topic)
		if err != nil {
			return nil, fmt.Errorf("list the offsets of %s: %w", topic, err)
		}
		for number, o := range partitions {
			switch end, isListed := ends.Lookup(topic, number); {
			case !isAtEnd(o):
			case !isListed || end.Err != nil: // a new partition may have no leader yet; the client retries
				partitions[number] = kgo.NewOffset().AfterMilli(since)
			default:
				partitions[number] = kgo.NewOffset().At(end.Offset)
				starts.set(topic, number, kgo.EpochOffset{Epoch: -1, Offset: end.Offset})
			}
		}
	}
	if len(starts) > 0 {
		client.CommitOffsetsSync(ctx, starts, c.health.checkCommit)
	}
	c.topics.recordIDs(details)
	return offsets, nil
}

// topicIDs holds the ID that each topic had at its last assignment. Brokers before Kafka 2.8 have no IDs.
type topicIDs map[string]kadm.TopicID

func (known topicIDs) isRecreated(t kadm.TopicDetail) bool {
	id, ok := known[t.Topic]
	return ok && t.ID != id && t.ID != kadm.TopicID{}
}

func (known topicIDs) recordIDs(topics kadm.TopicDetails) {
	for name, t := range topics {
		if t.ID != (kadm.TopicID{}) {
			known[name] = t.ID
		}
	}
}
