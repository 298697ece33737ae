package kafkastats

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"time"

	"github.com/Shopify/sarama"
)

// Config describes a cluster and selects its metrics. Brokers, Version and Log are required.
type Config struct {
	Brokers    []string     // HOST:PORT; the other brokers are found through them
	Version    string       // of the protocol, such as "2.0.0"
	TLS        *tls.Config  // nil: no TLS
	SASL       *SASL        // nil: no login
	ZooKeepers []string     // HOST:PORT; empty: no offsets are read from ZooKeeper
	Log        *slog.Logger // receives the failures of a collection

	// Dial opens the connections to Kafka, ZooKeeper and the KDCs of Kerberos. Nil uses a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	Topics          Filter        // selects topics
	Groups          Filter        // selects consumer groups; it does not apply to groups in ZooKeeper
	AssignedOnly    bool          // of a group with members, only the partitions that they read are exported
	RefreshInterval time.Duration // the maximum age of the metadata in a collection
	TopicWorkers    int           // topics that are read concurrently; at least 1
	ShareResults    bool          // concurrent collections share one result
	CreateTopics    bool          // a request for the metadata of a missing topic may create it
	MaxOffsets      int           // samples for each group and partition in the lag estimate; at least 2
}

// A Filter selects names. The zero Filter selects all.
type Filter struct{ Include, Exclude *regexp.Regexp }

func (f Filter) matches(name string) bool {
	return (f.Include == nil || f.Include.MatchString(name)) && (f.Exclude == nil || !f.Exclude.MatchString(name))
}

// newSaramaConfig returns the configuration of a client whose connections end with ctx.
func (c *Config) newSaramaConfig(ctx context.Context) (*sarama.Config, error) {
	s := sarama.NewConfig()
	var err error
	if s.Version, err = sarama.ParseKafkaVersion(c.Version); err != nil {
		return nil, fmt.Errorf("parse the version of Kafka: %w", err)
	}
	s.ClientID = "kafka_exporter" // quotas of brokers can depend on it
	s.Net.Proxy.Enable, s.Net.Proxy.Dialer = true, &dialer{ctx, c}

	// sarama would parse these two responses in goroutines of its own.
	s.ApiVersionsRequest = false
	s.Metadata.RefreshFrequency = 0

	// One retry replaces a stale connection. A backoff would delay the scrape for each partition
	// that has no leader.
	s.Metadata.Retry.Max, s.Metadata.Retry.Backoff = 1, 0
	s.Metadata.AllowAutoTopicCreation = c.CreateTopics
	if c.SASL != nil {
		err = c.SASL.configure(s)
	}
	return s, err
}
