package kafka

import (
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/divvy-collector/divvy/base/kafkalogin"
)

// metadata is an immutable description of the cluster.
type metadata struct {
	brokers map[int32]string                                 // the addresses, by ID
	topics  map[string][]kmsg.MetadataResponseTopicPartition // only the selected topics
	expiry  time.Time
}

// fetchMetadata always sends a request. kadm would respond from a cache, also after a leader has
// changed.
func (c *Collector) fetchMetadata() (*metadata, error) {
	c.pinging.Lock()
	_ = kafkalogin.Ping(c.ctx, c.client) // unlike Ping, the request is retried after a stale connection
	c.pinging.Unlock()

	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = c.config.CreateTopics
	response, err := request.RequestWith(c.ctx, c.client)
	if err != nil {
		return nil, err
	}

	m := &metadata{
		brokers: map[int32]string{},
		topics:  map[string][]kmsg.MetadataResponseTopicPartition{},
		expiry:  time.Now().Add(c.config.RefreshInterval),
	}
	for _, b := range response.Brokers {
		m.brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for _, t := range response.Topics {
		exists := t.Topic != nil && len(t.Partitions) > 0
		if exists && c.config.Topics.matches(*t.Topic) {
			m.topics[*t.Topic] = t.Partitions
		}
	}
	return m, nil
}

// refreshMetadata replaces the metadata of this scrape and of later ones. If no broker responds, the
// cluster has its known topics and no brokers, and the next scrape tries again.
func (s *scrape) refreshMetadata() {
	m, err := s.fetchMetadata()
	if !s.checkRequest(err, "cannot refresh the metadata of Kafka") {
		m = &metadata{topics: s.metadata.topics}
	}

	s.metadata = m
	s.isRefreshed = true
	s.latest.Store(m)
}
