package otelreceiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-msk-iam-sasl-signer-go/signer"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configretry"

	"github.com/divvy-collector/divvy/internal/kafka"
	"github.com/divvy-collector/divvy/internal/kafkastats"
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
	return &kafkaConfig{Client: configkafka.NewDefaultClientConfig(), Consumer: configkafka.NewDefaultConsumerConfig(), Encoding: "otlp_proto"}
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

// Validate reports invalid topics and strategies. Encodings are checked for the signals in use.
func (c *kafkaConfig) Validate() error {
	_, err := c.listBalancers()
	for _, signal := range wire.Signals {
		err = errors.Join(err, kafka.ValidateTopics(c.resolveSignal(signal).Topics))
	}
	return err
}

func (c *kafkaConfig) listBalancers() (list []kgo.GroupBalancer, err error) {
	names := c.Consumer.GroupRebalanceStrategies
	if len(names) == 0 {
		names = append(names, c.Consumer.GroupRebalanceStrategy) //lint:ignore SA1019 configurations still use it
	}
	if names[0] == "" { // the defaults of Alloy and of the Collector, so that divvy can join the groups of both
		names = append(names[:0], "range", "cooperative-sticky")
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

// loadOptions returns the options of the client for one signal.
func (c *kafkaConfig) loadOptions(ctx context.Context, host component.Host, signal wire.Signal) ([]kgo.Opt, error) {
	client, group := c.Client, c.Consumer
	balancers, _ := c.listBalancers() // they were validated
	options := []kgo.Opt{
		kgo.SeedBrokers(client.Brokers...), kgo.ClientID(client.ClientID), kgo.Rack(client.RackID), kgo.ConnIdleTimeout(client.ConnIdleTimeout),
		kgo.Balancers(balancers...), kgo.SessionTimeout(group.SessionTimeout), kgo.HeartbeatInterval(group.HeartbeatInterval),
		kgo.FetchMinBytes(max(group.MinFetchSize, 1)), kgo.FetchMaxWait(group.MaxFetchWait),
		kgo.FetchMaxBytes(cmp.Or(group.MaxFetchSize, 1<<20)), kgo.FetchMaxPartitionBytes(cmp.Or(group.MaxPartitionFetchSize, 1<<20)),
	}
	if exclude := c.resolveSignal(signal).Exclude; len(exclude) > 0 {
		options = append(options, kgo.ConsumeExcludeTopics(exclude...))
	}
	if group.GroupInstanceID != "" { // each signal is a member, and equal IDs would fence each other
		options = append(options, kgo.InstanceID(group.GroupInstanceID+"-"+signal.String()))
	}
	if secure := cmp.Or(client.TLS, client.Authentication.TLS); secure != nil { //lint:ignore SA1019 configurations still use it
		cfg, err := secure.LoadTLSConfig(ctx)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(cfg))
	}
	login, err := newKafkaLogin(client.Authentication, host)
	if login != nil {
		options = append(options, kgo.SASL(login))
	}
	return options, cmp.Or(kafka.CheckBrokers(client.Brokers...), err)
}

// newKafkaLogin returns the configured SASL mechanism, or nil.
func newKafkaLogin(a configkafka.AuthenticationConfig, host component.Host) (sasl.Mechanism, error) {
	switch k, plain := a.Kerberos, a.PlainText; { //lint:ignore SA1019 configurations still use it
	case k != nil:
		return kafkastats.NewGSSAPI(kafkastats.SASL{
			User: k.Username, Password: k.Password, Service: cmp.Or(k.ServiceName, "kafka"), Realm: k.Realm, NoFAST: k.DisablePAFXFAST,
			KerberosConfig: cmp.Or(k.ConfigPath, "/etc/krb5.conf"), UseKeytab: k.KeyTabPath != "", Keytab: k.KeyTabPath,
		}), nil
	case plain != nil:
		return kafka.NewPasswordLogin("PLAIN", plain.Username, plain.Password)
	case a.SASL == nil:
		return nil, nil
	case a.SASL.Mechanism == "AWS_MSK_IAM_OAUTHBEARER":
		return kafka.NewTokenLogin(func(ctx context.Context) (string, error) {
			token, _, err := signer.GenerateAuthToken(ctx, a.SASL.AWSMSK.Region)
			return token, err
		}), nil
	case a.SASL.Mechanism == "OAUTHBEARER":
		return kafka.NewOAuth2Login(host.GetExtensions()[a.SASL.OAuthBearerTokenSource])
	}
	return kafka.NewPasswordLogin(a.SASL.Mechanism, a.SASL.Username, a.SASL.Password)
}
