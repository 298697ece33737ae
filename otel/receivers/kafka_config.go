package receivers

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configretry"

	"github.com/divvy-collector/divvy/logs/kafka"
	"github.com/divvy-collector/divvy/otel/wire"
)

// kafkaConfig has the settings of the Collector's receiver.
type kafkaConfig struct {
	Client   configkafka.ClientConfig   `mapstructure:",squash"`
	Consumer configkafka.ConsumerConfig `mapstructure:",squash"`

	Logs     kafkaSignal `mapstructure:"logs"`
	Metrics  kafkaSignal `mapstructure:"metrics"`
	Traces   kafkaSignal `mapstructure:"traces"`
	Topic    string      `mapstructure:"topic"`    // of the signals without topics
	Encoding string      `mapstructure:"encoding"` // of the signals without an encoding

	Headers struct {
		Extract bool     `mapstructure:"extract_headers"`
		Names   []string `mapstructure:"headers"`
	} `mapstructure:"header_extraction"`

	// These blocks have no effect: a record is retried until it is stored, and only then committed.
	Marking struct {
		After            bool `mapstructure:"after"`
		OnError          bool `mapstructure:"on_error"`
		OnPermanentError bool `mapstructure:"on_permanent_error"`
	} `mapstructure:"message_marking"`
	Backoff configretry.BackOffConfig `mapstructure:"error_backoff"`
}

type kafkaSignal struct {
	Topics   []string `mapstructure:"topics"`
	Topic    string   `mapstructure:"topic"` // an older form of Topics
	Exclude  []string `mapstructure:"exclude_topics"`
	Encoding string   `mapstructure:"encoding"`
}

func newKafkaConfig() component.Config {
	return &kafkaConfig{
		Client:   configkafka.NewDefaultClientConfig(),
		Consumer: configkafka.NewDefaultConsumerConfig(),
		Encoding: "otlp_proto",
	}
}

// resolveSignal returns the topics and the encoding of a signal, with their defaults.
func (c *kafkaConfig) resolveSignal(signal wire.Signal) kafkaSignal {
	s, topic := c.Traces, "otlp_spans"
	switch signal {
	case wire.Logs:
		s, topic = c.Logs, "otlp_logs"
	case wire.Metrics:
		s, topic = c.Metrics, "otlp_metrics"
	}

	if len(s.Topics) == 0 {
		s.Topics = []string{cmp.Or(s.Topic, c.Topic, topic)}
	}
	s.Encoding = cmp.Or(s.Encoding, c.Encoding, "otlp_proto")
	return s
}

// Validate reports invalid topics, strategies and limits. Encodings are checked for the signals in use.
func (c *kafkaConfig) Validate() error {
	_, err := c.listBalancers()
	for _, signal := range wire.Signals {
		err = cmp.Or(err, kafka.ValidateTopics(c.resolveSignal(signal).Topics), kgo.ValidateOpts(append(c.buildOptions(signal), kgo.ConsumeRegex())...))
	}
	if c.Consumer.HeartbeatInterval >= c.Consumer.SessionTimeout {
		return errors.New("'session_timeout' must be longer than heartbeat_interval")
	}
	return err
}

func (c *kafkaConfig) listBalancers() (list []kgo.GroupBalancer, err error) {
	names := c.Consumer.GroupRebalanceStrategies
	if len(names) == 0 { // the defaults of Alloy and of the Collector, so that divvy can join the groups of both
		names = append(names, "range", "cooperative-sticky")
	}

	for _, name := range names {
		b, err := kafka.FindBalancer(string(name))
		if err != nil {
			return nil, fmt.Errorf("the rebalance strategy %w", err)
		}
		list = append(list, b)
	}
	return list, nil
}

// buildOptions returns the options of the consumer for one signal.
func (c *kafkaConfig) buildOptions(signal wire.Signal) []kgo.Opt {
	group := c.Consumer
	balancers, _ := c.listBalancers() // they were validated
	options := []kgo.Opt{
		kgo.ConnIdleTimeout(c.Client.ConnIdleTimeout),
		kgo.Balancers(balancers...), kgo.SessionTimeout(group.SessionTimeout), kgo.HeartbeatInterval(group.HeartbeatInterval),
		kgo.FetchMinBytes(max(group.MinFetchSize, 1)), kgo.FetchMaxWait(group.MaxFetchWait),
		kgo.FetchMaxBytes(cmp.Or(group.MaxFetchSize, 1<<20)), kgo.FetchMaxPartitionBytes(cmp.Or(group.MaxPartitionFetchSize, 1<<20)),
	}

	if exclude := c.resolveSignal(signal).Exclude; len(exclude) > 0 {
		options = append(options, kgo.ConsumeExcludeTopics(exclude...))
	}
	if c.Client.RackID != "" {
		options = append(options, kgo.BalanceRacks())
	}
	if group.GroupInstanceID != "" { // each signal is a member, and equal IDs would fence each other
		options = append(options, kgo.InstanceID(group.GroupInstanceID+"-"+signal.String()))
	}
	return options
}
