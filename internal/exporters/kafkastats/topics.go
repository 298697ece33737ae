package kafkastats

import (
	"slices"
	"strconv"

	"github.com/Shopify/sarama"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// collectTopics emits the series of all selected topics, and sets s.newest.
func (s *scrape) collectTopics() {
	topics, err := s.client.Topics()
	s.checkRequest(err, "cannot list topics")
	topics = slices.DeleteFunc(topics, func(topic string) bool { return !s.config.Topics.matches(topic) })
	s.newest = make(map[string]map[int32]int64, len(topics))
	queue := make(chan string, len(topics))
	for _, topic := range topics {
		s.newest[topic] = map[int32]int64{}
		queue <- topic
	}
	close(queue)
	var workers supervise.Parallel
	for range min(len(topics), max(1, s.config.TopicWorkers)) {
		workers.Go(func() {
			for topic := range queue {
				s.collectTopic(topic)
			}
		})
	}
	workers.Wait()
}

func (s *scrape) collectTopic(topic string) {
	ids, err := s.client.Partitions(topic)
	if !s.checkRequest(err, "cannot list partitions", "topic", topic) {
		return
	}
	s.emit(partitionCount, float64(len(ids)), topic)
	for _, id := range ids {
		if s.ctx.Err() == nil {
			s.collectPartition(topic, id)
		}
	}
}

func (s *scrape) collectPartition(topic string, id int32) {
	labels := []string{topic, strconv.Itoa(int(id))}
	check := func(err error, message string) bool {
		return s.checkRequest(err, message, "topic", topic, "partition", id)
	}

	leader, err := s.client.Leader(topic, id)
	if check(err, "cannot find the leader") {
		s.emit(leaderID, float64(leader.ID()), labels...)
	}
	if offset, err := s.client.GetOffset(topic, id, sarama.OffsetNewest); check(err, "cannot read the newest offset") {
		s.newest[topic][id] = offset
		s.emit(newestOffset, float64(offset), labels...)
	}
	if offset, err := s.client.GetOffset(topic, id, sarama.OffsetOldest); check(err, "cannot read the oldest offset") {
		s.emit(oldestOffset, float64(offset), labels...)
	}

	// sarama also returns these two lists beside the error of an unavailable replica.
	replicas, err := s.client.Replicas(topic, id)
	if check(err, "cannot list replicas") {
		s.emit(replicaCount, float64(len(replicas)), labels...)
	}
	inSync, err := s.client.InSyncReplicas(topic, id)
	if check(err, "cannot list in-sync replicas") {
		s.emit(inSyncCount, float64(len(inSync)), labels...)
	}
	s.emit(leaderPreferred, boolToFloat(leader != nil && len(replicas) > 0 && replicas[0] == leader.ID()), labels...)
	s.emit(underReplicated, boolToFloat(inSync != nil && len(inSync) < len(replicas)), labels...)
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
