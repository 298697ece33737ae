package kafka

import "github.com/prometheus/client_golang/prometheus"

// A metricFamily describes the series of one name.
type metricFamily struct {
	desc      *prometheus.Desc
	valueType prometheus.ValueType
}

func newGauge(name, help string, labels ...string) metricFamily {
	return metricFamily{prometheus.NewDesc("kafka_"+name, help, labels, nil), prometheus.GaugeValue}
}

func newCounter(name, help string, labels ...string) metricFamily {
	return metricFamily{prometheus.NewDesc("kafka_"+name, help, labels, nil), prometheus.CounterValue}
}

// The names, help texts and labels match grafana/kafka_exporter.
var (
	byPartition      = []string{"topic", "partition"}
	byGroupTopic     = []string{"consumergroup", "topic"}
	byGroupPartition = []string{"consumergroup", "topic", "partition"}

	brokerCount = newGauge("brokers", "Number of Brokers in the Kafka Cluster.")
	brokerInfo  = newGauge("broker_info", "Information about the Kafka Broker.", "id", "address")

	partitionCount  = newGauge("topic_partitions", "Number of partitions for this Topic", "topic")
	newestOffset    = newGauge("topic_partition_current_offset", "Current Offset of a Broker at Topic/Partition", byPartition...)
	oldestOffset    = newGauge("topic_partition_oldest_offset", "Oldest Offset of a Broker at Topic/Partition", byPartition...)
	leaderID        = newGauge("topic_partition_leader", "Leader Broker ID of this Topic/Partition", byPartition...)
	replicaCount    = newGauge("topic_partition_replicas", "Number of Replicas for this Topic/Partition", byPartition...)
	inSyncCount     = newGauge("topic_partition_in_sync_replica", "Number of In-Sync Replicas for this Topic/Partition", byPartition...)
	leaderPreferred = newGauge("topic_partition_leader_is_preferred", "1 if Topic/Partition is using the Preferred Broker", byPartition...)
	underReplicated = newGauge("topic_partition_under_replicated_partition", "1 if Topic/Partition is under Replicated", byPartition...)

	memberCount    = newGauge("consumergroup_members", "Amount of members in a consumer group", "consumergroup")
	groupOffset    = newGauge("consumergroup_current_offset", "Current Offset of a ConsumerGroup at Topic/Partition", byGroupPartition...)
	groupOffsetSum = newGauge("consumergroup_current_offset_sum", "Current Offset of a ConsumerGroup at Topic for all partitions", byGroupTopic...)
	groupLag       = newGauge("consumergroup_uncommitted_offsets",
		"Current Approximate count of uncommitted offsets for a ConsumerGroup at Topic/Partition", byGroupPartition...)
	groupLagSum = newGauge("consumergroup_uncommitted_offsets_sum",
		"Current Approximate count of uncommitted offsets for a ConsumerGroup at Topic for all partitions", byGroupTopic...)
	zooKeeperLag = newGauge("consumergroupzookeeper_uncommitted_offsets_zookeeper",
		"Current Approximate count of uncommitted offsets(zookeeper) for a ConsumerGroup at Topic/Partition", byGroupPartition...)

	lagMillis       = newGauge("consumer_lag_millis", "Current approximation of consumer lag for a ConsumerGroup at Topic/Partition", byGroupPartition...)
	lagInterpolated = newCounter("consumer_lag_interpolation", "Indicates that a consumer group lag estimation used interpolation", byGroupPartition...)
	lagExtrapolated = newCounter("consumer_lag_extrapolation", "Indicates that a consumer group lag estimation used extrapolation", byGroupPartition...)
)

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, f := range []metricFamily{
		brokerCount, brokerInfo, partitionCount, newestOffset, oldestOffset, leaderID, replicaCount, inSyncCount, leaderPreferred, underReplicated,
		memberCount, groupOffset, groupOffsetSum, groupLag, groupLagSum, zooKeeperLag, lagMillis, lagInterpolated, lagExtrapolated,
	} {
		ch <- f.desc
	}
}
