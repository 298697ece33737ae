package kafka

import (
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The timestamps that select an end of a partition in a request for offsets.
const (
	newestTimestamp = -1
	oldestTimestamp = -2
)

// An offsetResult is an offset, or the error of its request.
type offsetResult struct {
	offset int64
	err    error
}

// partitionEnds has a result for each partition of the selected topics.
type partitionEnds struct{ newest, oldest map[partition]offsetResult }

func (e partitionEnds) hasErrors() bool {
	for p, newest := range e.newest {
		if newest.err != nil || e.oldest[p].err != nil {
			return true
		}
	}
	return false
}

// collectTopics emits the series of the brokers and of all selected topics, and sets s.newest.
func (s *scrape) collectTopics() {
	ends := s.fetchEnds()
	if ends.hasErrors() && !s.isRefreshed { // a leader may have changed
		s.refreshMetadata()
		ends = s.fetchEnds()
	}

	s.emit(brokerCount, float64(len(s.metadata.brokers)))
	for id, address := range s.metadata.brokers {
		s.emit(brokerInfo, 1, strconv.Itoa(int(id)), address)
	}

	s.newest = make(map[string]map[int32]int64, len(s.metadata.topics))
	for topic, partitions := range s.metadata.topics {
		s.newest[topic] = map[int32]int64{}
		s.emit(partitionCount, float64(len(partitions)), topic)
		for _, p := range partitions {
			s.emitReplicas(topic, p)
			s.emitEnds(partition{topic, p.Partition}, ends)
		}
	}
}

func (s *scrape) emitReplicas(topic string, p kmsg.MetadataResponseTopicPartition) {
	labels := []string{topic, strconv.Itoa(int(p.Partition))}
	_, hasLeader := s.metadata.brokers[p.Leader]
	if hasLeader {
		s.emit(leaderID, float64(p.Leader), labels...)
	}

	isPreferred := hasLeader && len(p.Replicas) > 0 && p.Replicas[0] == p.Leader
	s.emit(leaderPreferred, boolToFloat(isPreferred), labels...)
	s.emit(replicaCount, float64(len(p.Replicas)), labels...)
	s.emit(inSyncCount, float64(len(p.ISR)), labels...)
	s.emit(underReplicated, boolToFloat(len(p.ISR) < len(p.Replicas)), labels...)
}

func (s *scrape) emitEnds(p partition, ends partitionEnds) {
	labels := []string{p.topic, strconv.Itoa(int(p.id))}
	if r := ends.newest[p]; s.checkRequest(r.err, "cannot read the newest offset", "topic", p.topic, "partition", p.id) {
		s.newest[p.topic][p.id] = r.offset
		s.emit(newestOffset, float64(r.offset), labels...)
	}
	if r := ends.oldest[p]; s.checkRequest(r.err, "cannot read the oldest offset", "topic", p.topic, "partition", p.id) {
		s.emit(oldestOffset, float64(r.offset), labels...)
	}
}

func (s *scrape) fetchEnds() partitionEnds {
	return partitionEnds{newest: s.fetchOffsets(newestTimestamp), oldest: s.fetchOffsets(oldestTimestamp)}
}

// fetchOffsets sends one request to each leader. kadm would delay the scrape with retries for a
// partition without a leader, and cannot read the responses of Kafka before 0.10.1.
func (s *scrape) fetchOffsets(timestamp int64) map[partition]offsetResult {
	results := map[partition]offsetResult{}
	byLeader := map[int32][]partition{}
	for topic, partitions := range s.metadata.topics {
		for _, p := range partitions {
			key := partition{topic, p.Partition}
			results[key] = offsetResult{err: kerr.LeaderNotAvailable}
			if _, hasLeader := s.metadata.brokers[p.Leader]; hasLeader {
				byLeader[p.Leader] = append(byLeader[p.Leader], key)
			}
		}
	}

	var mu sync.Mutex
	runWorkers(s.config.Workers, slices.Collect(maps.Keys(byLeader)), func(leader int32) {
		found := s.fetchLeaderOffsets(leader, byLeader[leader], timestamp)

		mu.Lock()
		defer mu.Unlock()
		maps.Copy(results, found)
	})
	return results
}

func (s *scrape) fetchLeaderOffsets(leader int32, partitions []partition, timestamp int64) map[partition]offsetResult {
	request := kmsg.NewPtrListOffsetsRequest()
	for topic, ids := range groupByTopic(partitions) {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for _, id := range ids {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition = id
			p.Timestamp = timestamp
			t.Partitions = append(t.Partitions, p)
		}
		request.Topics = append(request.Topics, t)
	}

	results := make(map[partition]offsetResult, len(partitions))
	response, err := s.client.Broker(int(leader)).RetriableRequest(s.ctx, request)
	if err != nil {
		for _, p := range partitions {
			results[p] = offsetResult{err: err}
		}
		return results
	}

	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if len(p.OldStyleOffsets) > 0 {
				p.Offset = p.OldStyleOffsets[0]
			}
			results[partition{t.Topic, p.Partition}] = offsetResult{p.Offset, kerr.ErrorForCode(p.ErrorCode)}
		}
	}
	return results
}

func groupByTopic(partitions []partition) map[string][]int32 {
	ids := map[string][]int32{}
	for _, p := range partitions {
		ids[p.topic] = append(ids[p.topic], p.id)
	}
	return ids
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
