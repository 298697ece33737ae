package extra

import (
	"errors"
	"fmt"
	"net"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs/kafka"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceEventHubs returns the component type loki.source.azure_event_hubs.
func SourceEventHubs() component.Kind {
	return component.Of[eventHubsArguments, component.None]("loki.source.azure_event_hubs", newSourceEventHubs).
		As(accounting.RoleSource).Shows(live.Logs)
}

type eventHubsArguments struct {
	Namespace      string                  `alloy:"fully_qualified_namespace,attr"`
	Hubs           []string                `alloy:"event_hubs,attr"`
	Consumer       consumerArguments       `alloy:",squash"`
	RejectsCustom  bool                    `alloy:"disallow_custom_messages,attr,optional"`
	Authentication eventHubsAuthentication `alloy:"authentication,block"`
}

type eventHubsAuthentication struct {
	Mechanism        string            `alloy:"mechanism,attr"`
	ConnectionString alloytypes.Secret `alloy:"connection_string,attr,optional"`
	Scopes           []string          `alloy:"scopes,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *eventHubsArguments) SetToDefault() {
	*a = eventHubsArguments{Consumer: consumerArguments{Group: "loki.source.azure_event_hubs", Assignor: "range"}}
	a.Consumer.Labels = map[string]string{"job": "loki.source.azure_event_hubs"}
}

// Validate reports all invalid arguments.
func (a *eventHubsArguments) Validate() error {
	return errors.Join(a.Consumer.validate(), kafka.ValidateTopics(a.Hubs))
}

// FindDefects implements component.DefectFinder.
func (a eventHubsArguments) FindDefects() []component.Defect {
	if _, _, err := net.SplitHostPort(a.Namespace); err != nil || kafka.CheckBrokers(a.Namespace) != nil {
		return component.ListDefect(errors.New(`write a host with a port, such as "NAME.servicebus.windows.net:9093"`), "fully_qualified_namespace")
	}
	return nil
}

// Validate reports an unknown mechanism.
func (a *eventHubsAuthentication) Validate() error {
	if a.Mechanism != "oauth" && a.Mechanism != "connection_string" {
		return fmt.Errorf("mechanism %q is not known; use connection_string or oauth", a.Mechanism)
	}
	return nil
}

// FindDefects implements component.DefectFinder.
func (a eventHubsAuthentication) FindDefects() []component.Defect {
	if a.Mechanism == "connection_string" && a.ConnectionString == "" {
		return component.ListDefect(errors.New("it is empty"), "connection_string")
	}
	return nil
}

// buildLogin returns the login for the Kafka endpoint of Event Hubs.
func (a eventHubsArguments) buildLogin() kafkaSASL {
	if a.Authentication.Mechanism == "connection_string" {
		return kafkaSASL{UseTLS: true, Mechanism: "PLAIN", User: "$ConnectionString", Password: a.Authentication.ConnectionString}
	}
	scopes := a.Authentication.Scopes
	if host, _, _ := net.SplitHostPort(a.Namespace); len(scopes) == 0 {
		scopes = []string{"https://" + host + "/.default"}
	}
	return kafkaSASL{UseTLS: true, Mechanism: oauthBearer, OAuth: &kafkaOAuth{Scopes: scopes}}
}

type sourceEventHubs struct{ *kafkaSource }

func newSourceEventHubs(env component.Env, a eventHubsArguments) (component.Instance[eventHubsArguments], error) {
	s := sourceEventHubs{newKafkaSource(env)}
	return s, s.Update(a)
}

// Update implements component.Instance.
func (s sourceEventHubs) Update(a eventHubsArguments) error {
	s.applyArguments(a.Consumer, subscription{
		brokers: []string{a.Namespace}, topics: a.Hubs, authentication: kafkaAuthentication{Type: "sasl", SASL: a.buildLogin()},
		eventHubs: &kafka.EventHubs{RejectsCustom: a.RejectsCustom, Memory: s.env.Memory},
	})
	return nil
}
