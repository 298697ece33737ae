package kafka

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Config describes a cluster and selects its metrics. Brokers, Version and Log are required.
type Config struct {
	Brokers    []string     // HOST:PORT; the other brokers are found through them
	Version    string       // the newest version of the protocol to use, such as "2.0.0"
	TLS        *tls.Config  // nil: no TLS
	SASL       *SASL        // nil: no login
	ZooKeepers []string     // HOST:PORT; empty: no offsets are read from ZooKeeper
	Log        *slog.Logger // receives the failures of a collection

	Topics          Filter        // selects topics
	Groups          Filter        // selects consumer groups; it does not apply to groups in ZooKeeper
	AssignedOnly    bool          // of a group with members, only the partitions that they read are exported
	RefreshInterval time.Duration // the maximum age of the metadata in a collection
	Workers         int           // brokers or groups that are read concurrently; at least 1
	ShareResults    bool          // concurrent collections share one result
	CreateTopics    bool          // a request for the metadata of a missing topic may create it
	MaxOffsets      int           // samples for each group and partition in the lag estimate; at least 2
}

// A Filter selects names. The zero Filter selects all.
type Filter struct{ Include, Exclude *regexp.Regexp }

func (f Filter) matches(name string) bool {
	return (f.Include == nil || f.Include.MatchString(name)) && (f.Exclude == nil || !f.Exclude.MatchString(name))
}

// retryBackoff is short because a scrape waits. A retry replaces a stale connection, or goes to the
// next broker.
const retryBackoff = 10 * time.Millisecond

// buildOptions returns the options of the client.
func (c *Config) buildOptions(versions *kversion.Versions) ([]kgo.Opt, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID("kafka_exporter"), // quotas of brokers can depend on it
		kgo.MaxVersions(versions),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryBackoff }),
		kgo.DisableClientMetrics(),
	}
	if c.TLS != nil {
		options = append(options, kgo.DialTLSConfig(c.TLS))
	}
	if c.SASL == nil {
		return options, nil
	}

	mechanism, err := c.SASL.newMechanism()
	if err != nil {
		return nil, err
	}
	return append(options, kgo.SASL(mechanism)), nil
}

var versionPattern = regexp.MustCompile(`^(0\.\d+|[1-9]\d*)\.\d+\.\d+$`)

// maxOffsetFetchVersion is the last version in which a request is for one group, and names topics.
const maxOffsetFetchVersion = 7

// selectVersions returns the newest version of each request that the client may send.
func (c *Config) selectVersions() (*kversion.Versions, error) {
	if !versionPattern.MatchString(c.Version) {
		return nil, fmt.Errorf("parse the version of Kafka: %q is not a version such as 2.0.0 or 0.10.2.0", c.Version)
	}

	versions := kversion.FromString(c.Version)
	if versions == nil { // a release that is newer than the client
		versions = kversion.Stable()
	}
	if v, _ := versions.LookupMaxKeyVersion(kmsg.OffsetFetch.Int16()); v > maxOffsetFetchVersion {
		versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), maxOffsetFetchVersion)
	}

	// The client sends the handshake only if it finds it in the broker's response to ApiVersions.
	if c.SASL.omitsHandshake() {
		versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), -1)
	}
	return versions, nil
}
