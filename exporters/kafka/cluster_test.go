package kafka

import (
	"cmp"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A cluster has one broker. The group shop has committed offsets in partition 0 of orders and logs.
// The responses are fixed, because kfake has no partitions without a leader or with missing replicas.
type cluster struct {
	*kfake.Cluster
	t       *testing.T
	address string
	port    int32
	conns   chan net.Conn // the accepted connections

	clusterState // takes effect in apply
	applied      atomic.Pointer[clusterState]
	movedLeader  atomic.Bool // requests for offsets fail until the next refresh

	requests, refreshes atomic.Int32
}

type clusterState struct {
	newest   int64 // of all partitions
	groups   []string
	assigned []byte // the assignment of the only member
}

// assignOrders assigns partition 0 of orders.
const assignOrders = "\x00\x00" + "\x00\x00\x00\x01\x00\x06orders" + "\x00\x00\x00\x01\x00\x00\x00\x00" + "\x00\x00\x00\x00"

// A recordingListener also passes its connections to a channel.
type recordingListener struct {
	net.Listener
	conns chan<- net.Conn
}

func (l recordingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.conns <- conn
	}
	return conn, err
}

func startCluster(t *testing.T) *cluster {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{
		t:       t,
		address: listener.Addr().String(),
		port:    int32(listener.Addr().(*net.TCPAddr).Port),
		conns:   make(chan net.Conn, 100),
		newest:  42, groups: []string{"shop"}, assigned: []byte(assignOrders),
	}
	c.apply()

	listen := func(_, _ string) (net.Listener, error) { return recordingListener{listener, c.conns}, nil }
	c.Cluster, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.ListenFn(listen))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)

	c.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		c.requests.Add(1)
		response := c.respond(request)
		return response, nil, response != nil
	})
	return c
}

// apply makes the broker respond with the current fields.
func (c *cluster) apply() { c.applied.Store(new(c.clusterState)) }

func (c *cluster) open(config Config) *Collector {
	config.Brokers = []string{c.address}
	config.Version = cmp.Or(config.Version, "2.0.0")
	config.Log = slog.New(slog.DiscardHandler)

	collector, err := Open(c.t.Context(), config)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(collector.Close)
	return collector
}

// respond returns nil for a request that is left to kfake.
func (c *cluster) respond(request kmsg.Request) kmsg.Response {
	state := c.applied.Load()
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		c.fillMetadata(r, request.(*kmsg.MetadataRequest))
	case *kmsg.ListOffsetsResponse:
		c.fillOffsets(r, request.(*kmsg.ListOffsetsRequest))
	case *kmsg.FindCoordinatorResponse:
		r.NodeID = 1
		r.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "shop", NodeID: 1}}
	case *kmsg.ListGroupsResponse:
		for _, group := range state.groups {
			r.Groups = append(r.Groups, kmsg.ListGroupsResponseGroup{Group: group, ProtocolType: "consumer"})
		}
	case *kmsg.DescribeGroupsResponse:
		members := []kmsg.DescribeGroupsResponseGroupMember{{MemberID: "m", MemberAssignment: state.assigned}}
		r.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "shop", ProtocolType: "consumer", Members: members}}
	case *kmsg.OffsetFetchResponse:
		fillCommitted(r, request.(*kmsg.OffsetFetchRequest))
	default:
		return nil
	}
	return response
}

func (c *cluster) fillMetadata(r *kmsg.MetadataResponse, request *kmsg.MetadataRequest) {
	if request.Topics == nil { // otherwise the client only looks for brokers
		c.refreshes.Add(1)
		c.movedLeader.Store(false)
	}

	healthy := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	r.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: c.port}}
	r.Topics = []kmsg.MetadataResponseTopic{
		{Topic: new("logs"), Partitions: []kmsg.MetadataResponseTopicPartition{healthy}},
		{Topic: new("orders"), Partitions: []kmsg.MetadataResponseTopicPartition{
			healthy,
			{Partition: 1, Leader: 1, Replicas: []int32{2, 1}, ISR: []int32{1}},
			{Partition: 2, Leader: -1, Replicas: []int32{2}, ErrorCode: kerr.LeaderNotAvailable.Code},
		}},
	}
}

func (c *cluster) fillOffsets(r *kmsg.ListOffsetsResponse, request *kmsg.ListOffsetsRequest) {
	offsets := map[int64]int64{newestTimestamp: c.applied.Load().newest, oldestTimestamp: 7}
	for _, t := range request.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			offset := offsets[p.Timestamp]
			result := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: offset, OldStyleOffsets: []int64{offset}}
			if c.movedLeader.Load() {
				result.ErrorCode = kerr.NotLeaderForPartition.Code
			}
			topic.Partitions = append(topic.Partitions, result)
		}
		r.Topics = append(r.Topics, topic)
	}
}

func fillCommitted(r *kmsg.OffsetFetchResponse, request *kmsg.OffsetFetchRequest) {
	committed := map[partition]int64{{"orders", 0}: 40, {"logs", 0}: 42}
	topics := slices.Clone(request.Topics)
	if request.Topics == nil {
		for p := range committed {
			topics = append(topics, kmsg.OffsetFetchRequestTopic{Topic: p.topic, Partitions: []int32{p.id}})
		}
	}

	for _, t := range topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, id := range t.Partitions {
			offset := cmp.Or(committed[partition{t.Topic, id}], noOffset)
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition{Partition: id, Offset: offset})
		}
		r.Topics = append(r.Topics, topic)
	}
}
