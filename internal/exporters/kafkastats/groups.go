package kafkastats

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/Shopify/sarama"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// noOffset is the offset of a group that has committed none, and also its lag.
const noOffset = -1

// A partition identifies a partition in the cluster.
type partition struct {
	topic string
	id    int32
}

// collectGroups emits the series of all selected groups. Each broker lists the groups that it
// coordinates.
func (s *scrape) collectGroups() {
	brokers := s.client.Brokers()
	lists := make([]map[string]string, len(brokers))
	var requests supervise.Parallel
	for i, broker := range brokers {
		requests.Go(func() {
			if lists[i] = s.listGroups(broker); len(lists[i]) > 0 {
				s.collectBrokerGroups(broker, slices.Collect(maps.Keys(lists[i])))
			}
		})
	}
	requests.Wait()
	if len(brokers) > 0 { // sarama removes brokers that it cannot reach
		s.lags.prune(func(group string) bool {
			return slices.ContainsFunc(lists, func(list map[string]string) bool {
				_, listed := list[group]
				return listed || list == nil
			})
		}, func(topic string) bool { return s.newest[topic] != nil })
	}
}

// listGroups returns the selected groups of a broker as keys, or nil after a failure.
func (s *scrape) listGroups(broker *sarama.Broker) map[string]string {
	var response *sarama.ListGroupsResponse
	var err error
	for range 2 { // the broker may have closed an idle connection
		_ = broker.Open(s.client.Config()) // the request reports a failure
		if response, err = broker.ListGroups(&sarama.ListGroupsRequest{}); err == nil {
			break
		}
		_ = broker.Close()
	}
	if !s.checkRequest(err, "cannot list consumer groups", "broker", broker.Addr()) {
		return nil
	}
	groups := map[string]string{}
	for name, protocol := range response.Groups {
		if s.config.Groups.matches(name) {
			groups[name] = protocol
		}
	}
	return groups
}

func (s *scrape) collectBrokerGroups(broker *sarama.Broker, names []string) {
	response, err := broker.DescribeGroups(&sarama.DescribeGroupsRequest{Groups: names})
	if !s.checkRequest(err, "cannot describe consumer groups", "broker", broker.Addr()) {
		return
	}
	for _, group := range response.Groups {
		s.emit(memberCount, float64(len(group.Members)), group.GroupId)
		s.collectGroup(broker, group.GroupId, s.selectPartitions(group))
	}
}

// selectPartitions returns the partitions for which the offsets of a group are exported.
func (s *scrape) selectPartitions(group *sarama.GroupDescription) map[partition]bool {
	selected := map[partition]bool{}
	if !s.config.AssignedOnly {
		for topic, offsets := range s.newest {
			for id := range offsets {
				selected[partition{topic, id}] = true
			}
		}
		return selected
	}
	for _, member := range group.Members {
		assignment, err := member.GetMemberAssignment() // nil during a rebalance
		if !s.checkRequest(err, "cannot parse the assignment of a member", "group", group.GroupId) || assignment == nil {
			continue
		}
		for topic, ids := range assignment.Topics {
			for _, id := range ids {
				selected[partition{topic, id}] = true
			}
		}
	}
	return selected
}

// collectGroup emits the offsets of the selected partitions. If none is selected, as in a group
// without members, Kafka 0.10.2 and later return all offsets. The lag estimate also continues for
// partitions that are no longer selected.
func (s *scrape) collectGroup(broker *sarama.Broker, group string, selected map[partition]bool) {
	request := &sarama.OffsetFetchRequest{ConsumerGroup: group, Version: selectOffsetFetchVersion(s.client.Config().Version)}
	all := len(selected) == 0 && request.Version >= 2
	if !all {
		for p := range selected {
			request.AddPartition(p.topic, p.id)
		}
		for _, p := range s.lags.listPartitions(group) {
			if !selected[p] {
				request.AddPartition(p.topic, p.id)
			}
		}
	}
	response, err := broker.FetchOffset(request)
	if !s.checkRequest(err, "cannot read committed offsets", "group", group) {
		return
	}
	for topic, blocks := range response.Blocks {
		if !s.config.Topics.matches(topic) {
			continue
		}
		exported := maps.Clone(blocks)
		maps.DeleteFunc(exported, func(id int32, _ *sarama.OffsetFetchResponseBlock) bool {
			return !all && !selected[partition{topic, id}]
		})
		s.emitOffsets(group, topic, exported)
	}
	for _, p := range s.lags.listPartitions(group) {
		if block := response.GetBlock(p.topic, p.id); block != nil && block.Err == sarama.ErrNoError {
			s.emitEstimate(group, p, block.Offset)
		} else if block == nil && all && response.Err == sarama.ErrNoError {
			s.emitEstimate(group, p, noOffset)
		}
	}
}

// emitOffsets emits the offsets of a group in one topic, unless it has committed none.
func (s *scrape) emitOffsets(group, topic string, blocks map[int32]*sarama.OffsetFetchResponseBlock) {
	consumed := false
	for _, block := range blocks {
		consumed = consumed || block.Offset != noOffset
	}
	if !consumed {
		return
	}
	var offsetSum, lagSum int64
	for id, block := range blocks {
		if !s.checkRequest(block.Err, "cannot read a committed offset", "group", group, "topic", topic, "partition", id) {
			continue
		}
		labels := []string{group, topic, strconv.Itoa(int(id))}
		offsetSum += block.Offset
		s.emit(groupOffset, float64(block.Offset), labels...)
		newest, ok := s.newest[topic][id]
		if !ok {
			continue
		}
		s.lags.recordSample(group, partition{topic, id}, sample{newest, time.Now().UnixMilli()})
		lag := int64(noOffset)
		if block.Offset != noOffset {
			lag = newest - block.Offset
			lagSum += lag
		}
		s.emit(groupLag, float64(lag), labels...)
	}
	s.emit(groupOffsetSum, float64(offsetSum), group, topic)
	s.emit(groupLagSum, float64(lagSum), group, topic)
}

func (s *scrape) emitEstimate(group string, p partition, committed int64) {
	producedMillis, method, ok := s.lags.estimateTime(group, p, committed)
	if ok {
		labels := []string{group, p.topic, strconv.Itoa(int(p.id))}
		s.emit(lagMillis, float64(time.Now().UnixMilli())-producedMillis, labels...)
		s.emit(method, 1, labels...)
	}
}

func selectOffsetFetchVersion(v sarama.KafkaVersion) int16 {
	switch {
	case v.IsAtLeast(sarama.V2_0_0_0):
		return 4
	case v.IsAtLeast(sarama.V0_10_2_0):
		return 2
	case v.IsAtLeast(sarama.V0_8_2_2):
		return 1
	}
	return 0
}
