package otelexporter

import (
	"context"
	"errors"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/kafkaexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/kafka"
	"github.com/divvy-collector/divvy/otel"
)

// Kafka returns the factory of the Collector's exporter for Kafka.
func Kafka() component.Factory {
	library := kafkaexporter.NewFactory()
	return otel.Posting{Factory: library, Create: func(set exporter.Settings, c component.Config) (otel.Poster, error) {
		cfg := *c.(*kafkaexporter.Config)
		cfg.ProtocolVersion = "" // the client negotiates it; a fixed one fails after an upgrade of the brokers
		if kafka.CheckBrokers(cfg.Brokers...) != nil {
			return nil, errors.New("the configured brokers are unusable") // an empty address would mean this host
		}
		p, err := newPoster(library, set, &cfg)
		p.servers, p.classify = cfg.Brokers, classifyKafkaError
		return kafkaPoster{p, cfg.Authentication.SASL}, err
	}}
}

type kafkaPoster struct {
	*poster
	login *configkafka.SASLConfig
}

// Start checks the source of tokens, for which the library would panic in a goroutine of its own.
func (p kafkaPoster) Start(ctx context.Context, host component.Host) error {
	if p.login != nil && p.login.Mechanism == "OAUTHBEARER" {
		if _, err := kafka.NewOAuth2Login(host.GetExtensions()[p.login.OAuthBearerTokenSource]); err != nil {
			return err
		}
	}
	return p.poster.Start(ctx, host)
}

// classifyKafkaError rejects only invalid records. The library also gives up after a failed login
// or a missing permission, which an operator can correct.
func classifyKafkaError(err error) otel.Reply {
	cause, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return classifyError(err)
	}
	outcome := deliver.Failed
	switch cause {
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		outcome = deliver.TooLarge
	case kerr.InvalidRecord:
		outcome = deliver.Rejected
	case kerr.SaslAuthenticationFailed, kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed:
		outcome = deliver.Barred
	}
	r := newReply(outcome, "kafka_"+strings.ToLower(cause.Message), err)
	// The topic may come from the data, so the request must not block those behind it.
	r.Broken = cause == kerr.InvalidTopicException || cause == kerr.UnknownTopicOrPartition
	return r
}
