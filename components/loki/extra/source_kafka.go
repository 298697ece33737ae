package extra

import (
	"errors"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs/kafka"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceKafka returns the component type loki.source.kafka.
func SourceKafka() component.Kind {
	return component.Of[kafkaArguments, component.None]("loki.source.kafka", newSourceKafka).
		As(accounting.RoleSource).Shows(live.Logs)
}

type kafkaArguments struct {
	Brokers        []string            `alloy:"brokers,attr"`
	Topics         []string            `alloy:"topics,attr"`
	Consumer       consumerArguments   `alloy:",squash"`
	Version        string              `alloy:"version,attr,optional"` // no effect: the client negotiates it
	Authentication kafkaAuthentication `alloy:"authentication,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *kafkaArguments) SetToDefault() {
	*a = kafkaArguments{Consumer: consumerArguments{Group: "loki.source.kafka", Assignor: "range"}, Version: "2.2.1"}
	a.Authentication.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *kafkaArguments) Validate() error {
	errs := []error{a.Consumer.validate(), kafka.ValidateTopics(a.Topics)}
	if len(a.Brokers) == 0 {
		errs = append(errs, errors.New(`brokers is empty; write for example ["kafka:9092"]`))
	}
	return errors.Join(errs...)
}

// FindDefects implements component.DefectFinder.
func (a kafkaArguments) FindDefects() []component.Defect {
	return component.ListDefect(kafka.CheckBrokers(a.Brokers...), "brokers")
}

type sourceKafka struct{ *kafkaSource }

func newSourceKafka(env component.Env, a kafkaArguments) (component.Instance[kafkaArguments], error) {
	s := sourceKafka{newKafkaSource(env)}
	return s, s.Update(a)
}

// Update implements component.Instance.
func (s sourceKafka) Update(a kafkaArguments) error {
	s.applyArguments(a.Consumer, subscription{brokers: a.Brokers, topics: a.Topics, authentication: a.Authentication})
	return nil
}
