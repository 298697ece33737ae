package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// commitStartOffsets chooses where newly assigned partitions start, and commits the offsets that it
// has replaced. Without the commit, an idle partition would skip the records that arrive during a restart.
func (c *consumer) commitStartOffsets(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	if len(offsets) == 0 { // the request below would list all topics
		return offsets, nil
	}

	client, created := c.client.Get()
	if client == nil {
		<-created
		client = c.client.Load()
	}

	details, err := kadm.NewClient(client).ListTopicsWithInternal(ctx, slices.Collect(maps.Keys(offsets))...)
	if err != nil {
		return nil, fmt.Errorf("request metadata: %w", err)
	}

	starts := offsetMap{}
	for topic, partitions := range offsets {
		for number, o := range partitions {
			if c.topics.isRecreated(details[topic]) { // a late commit may have stored an offset of the deleted topic
				o = o.At(0)
				starts.set(topic, number, kgo.EpochOffset{Epoch: -1})
			}
			// The client would read the whole partition again if the leader does not know the epoch.
			partitions[number] = o.WithEpoch(-1)
		}
		if err := c.resolveEndOffsets(ctx, topic, partitions, starts); err != nil {
			return nil, err
		}
	}

	if len(starts) > 0 {
		client.CommitOffsetsSync(ctx, starts, c.health.checkCommit)
	}
	c.topics.recordIDs(details)
	c.recordAssigned(offsets)
	return offsets, nil
}

// resolveEndOffsets replaces each offset that means "the end" with that of the first record since the
// call of Consume, and adds it to starts. Otherwise a new partition would skip its first records.
func (c *consumer) resolveEndOffsets(ctx context.Context, topic string, partitions map[int32]kgo.Offset, starts offsetMap) error {
	isAtEnd := func(o kgo.Offset) bool { return o.EpochOffset().Offset == kgo.NewOffset().AtEnd().EpochOffset().Offset }
	if !slices.ContainsFunc(slices.Collect(maps.Values(partitions)), isAtEnd) {
		return nil
	}

	since := c.since.UnixMilli() + 1
	ends, err := kadm.NewClient(c.client.Load()).ListOffsetsAfterMilli(ctx, since, topic)
	if err != nil {
		return fmt.Errorf("list the offsets of %s: %w", topic, err)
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
	return nil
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
