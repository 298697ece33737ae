// Package kafkatest runs the broker of franz-go for tests.
package kafkatest

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Broker is a cluster of one broker on loopback.
type Broker struct {
	*kfake.Cluster
	Address string
	t       testing.TB
}

// StartBroker runs a broker until the test ends.
func StartBroker(t testing.TB, options ...kfake.Opt) *Broker {
	t.Helper()
	cluster, err := kfake.NewCluster(append(options, kfake.NumBrokers(1), kfake.GroupMinSessionTimeout(time.Second))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return &Broker{cluster, cluster.ListenAddrs()[0], t}
}

// A Client produces records, and reads the state of groups.
type Client struct {
	*kgo.Client
	t testing.TB
}

// Connect returns a client that writes to the partitions in turn.
func (b *Broker) Connect(options ...kgo.Opt) Client {
	b.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Address), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(client.Close)
	return Client{client, b.t}
}

// ProduceValues writes a record for each value.
func (c Client) ProduceValues(topic string, values ...string) {
	c.t.Helper()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	if err := c.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Error(err)
	}
}

// SumCommitted returns the sum of a group's offsets, or -1 if it has none.
func (c Client) SumCommitted(group string) int {
	offsets, _ := kadm.NewClient(c.Client).FetchOffsets(c.t.Context(), group)
	sum := -1
	offsets.Each(func(o kadm.OffsetResponse) { sum = max(sum, 0) + int(o.At) })
	return sum
}

// CountMembers returns the size of a group, or 0 while it rebalances.
func (c Client) CountMembers(group string) int {
	if groups, _ := kadm.NewClient(c.Client).DescribeGroups(c.t.Context(), group); groups[group].State == "Stable" {
		return len(groups[group].Members)
	}
	return 0
}

// AcceptTokens adds the mechanism OAUTHBEARER, which kfake lacks. Any token is valid, and is passed
// to record.
func (b *Broker) AcceptTokens(record func(token string)) {
	b.ControlKey(int16(kmsg.SASLHandshake), func(r kmsg.Request) (kmsg.Response, error, bool) {
		b.KeepControl()
		return r.ResponseKind(), nil, r.(*kmsg.SASLHandshakeRequest).Mechanism == "OAUTHBEARER"
	})
	b.ControlKey(int16(kmsg.SASLAuthenticate), func(r kmsg.Request) (kmsg.Response, error, bool) {
		b.KeepControl()
		_, token, ok := strings.Cut(string(r.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes), "\x01auth=Bearer ")
		record(strings.TrimRight(token, "\x01"))
		return r.ResponseKind(), nil, ok
	})
}
