package kafka

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// noOffset is the offset of a group that has committed none, and also its lag.
const noOffset = -1

// A partition identifies a partition in the cluster.
type partition struct {
	topic string
	id    int32
}

// collectGroups emits the series of all selected groups.
func (s *scrape) collectGroups() {
	groups, err := s.admin.ListGroups(s.ctx) // after an error, those of the other brokers
	isComplete := s.checkRequest(err, "cannot list consumer groups")
	maps.DeleteFunc(groups, func(name string, _ kadm.ListedGroup) bool { return !s.config.Groups.matches(name) })

	runWorkers(s.config.Workers, slices.Collect(maps.Values(groups)), s.collectGroup)

	mayHaveGroup := func(group string) bool {
		_, isListed := groups[group]
		return isListed || !isComplete
	}
	s.lags.prune(mayHaveGroup, func(topic string) bool { return s.newest[topic] != nil })
}

// collectGroup describes one group at a time, because kadm drops the result of a request if the user
// may not describe one of its groups.
func (s *scrape) collectGroup(group kadm.ListedGroup) {
	name := group.Group
	described, err := s.admin.DescribeGroups(s.ctx, name)
	if !s.checkRequest(err, "cannot describe a consumer group", "group", name) {
		return
	}
	s.emit(memberCount, float64(len(described[name].Members)), name)

	// If no partition is selected, as in a group without members, all offsets are exported.
	selected := s.selectPartitions(described[name])
	selectsAll := len(selected) == 0 && s.canFetchAllOffsets

	// The lag estimate also continues for partitions that are no longer selected.
	var requested []partition
	if !selectsAll {
		wanted := maps.Clone(selected)
		for _, p := range s.lags.listPartitions(name) {
			wanted[p] = true
		}
		requested = slices.Collect(maps.Keys(wanted))
	}
	committed, err := s.fetchCommitted(group, requested)
	if !s.checkRequest(err, "cannot read committed offsets", "group", name) {
		return
	}

	exported := slices.DeleteFunc(slices.Collect(maps.Keys(committed)), func(p partition) bool {
		isSelected := selectsAll || selected[p]
		return !isSelected || !s.config.Topics.matches(p.topic)
	})
	for topic, ids := range groupByTopic(exported) {
		s.emitOffsets(name, topic, ids, committed)
	}

	for _, p := range s.lags.listPartitions(name) {
		if r, ok := committed[p]; ok && r.err == nil {
			s.emitEstimate(name, p, r.offset)
		} else if !ok && selectsAll {
			s.emitEstimate(name, p, noOffset)
		}
	}
}

// selectPartitions returns the partitions for which the offsets of a group are exported.
func (s *scrape) selectPartitions(group kadm.DescribedGroup) map[partition]bool {
	selected := map[partition]bool{}
	if s.config.AssignedOnly {
		for topic, ids := range group.AssignedPartitions() {
			for id := range ids {
				selected[partition{topic, id}] = true
			}
		}
		return selected
	}

	for topic, offsets := range s.newest {
		for id := range offsets {
			selected[partition{topic, id}] = true
		}
	}
	return selected
}

// fetchCommitted returns the offsets of a group in the partitions, or all its offsets if there are
// none. kadm can only request all offsets, which Kafka before 0.10.2 does not support.
func (s *scrape) fetchCommitted(group kadm.ListedGroup, partitions []partition) (map[partition]offsetResult, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group.Group
	for topic, ids := range groupByTopic(partitions) {
		request.Topics = append(request.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: ids})
	}

	untyped, err := s.client.Broker(int(group.Coordinator)).RetriableRequest(s.ctx, request)
	if err != nil {
		return nil, err
	}
	response := untyped.(*kmsg.OffsetFetchResponse)

	results := map[partition]offsetResult{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			results[partition{t.Topic, p.Partition}] = offsetResult{p.Offset, kerr.ErrorForCode(p.ErrorCode)}
		}
	}
	return results, kerr.ErrorForCode(response.ErrorCode)
}

// emitOffsets emits the offsets of a group in some partitions of a topic, unless it has committed none.
func (s *scrape) emitOffsets(group, topic string, ids []int32, committed map[partition]offsetResult) {
	isConsumed := func(id int32) bool { return committed[partition{topic, id}].offset != noOffset }
	if !slices.ContainsFunc(ids, isConsumed) {
		return
	}

	var offsetSum, lagSum int64
	for _, id := range ids {
		r := committed[partition{topic, id}]
		if !s.checkRequest(r.err, "cannot read a committed offset", "group", group, "topic", topic, "partition", id) {
			continue
		}

		labels := []string{group, topic, strconv.Itoa(int(id))}
		offsetSum += r.offset
		s.emit(groupOffset, float64(r.offset), labels...)

		newest, ok := s.newest[topic][id]
		if !ok {
			continue
		}
		s.lags.recordSample(group, partition{topic, id}, sample{newest, time.Now().UnixMilli()})

		lag := int64(noOffset)
		if r.offset != noOffset {
			lag = newest - r.offset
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
