package extra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/kafka"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// consumerArguments are shared by loki.source.kafka and loki.source.azure_event_hubs.
type consumerArguments struct {
	ForwardTo    []loki.Receiver   `alloy:"forward_to,attr"`
	Group        string            `alloy:"group_id,attr,optional"`
	Assignor     string            `alloy:"assignor,attr,optional"`
	Labels       map[string]string `alloy:"labels,attr,optional"`
	RelabelRules args.RuleSet      `alloy:"relabel_rules,attr,optional"`
	IncomingTime bool              `alloy:"use_incoming_timestamp,attr,optional"`
}

func (a consumerArguments) validate() error {
	_, err := kafka.FindBalancer(cmp.Or(a.Assignor, "range"))
	if err != nil {
		err = fmt.Errorf("assignor %w", err)
	}
	return errors.Join(err, loki.CheckLabels(a.Labels))
}

// A subscription holds the arguments whose change needs a new client.
type subscription struct {
	brokers, topics []string
	group, assignor string
	authentication  kafkaAuthentication
	eventHubs       *kafka.EventHubs // nil: each record is one line
}

func (s subscription) loadOptions(context.Context) ([]kgo.Opt, error) {
	if err := kafka.CheckBrokers(s.brokers...); err != nil {
		return nil, err
	}
	balancer, _ := kafka.FindBalancer(s.assignor) // already validated
	options, err := s.authentication.loadOptions()
	return append(options, kgo.SeedBrokers(s.brokers...), kgo.Balancers(balancer), kgo.ClientID("divvy"), kgo.SessionTimeout(10*time.Second)), err
}

// A kafkaSource runs a consumer, and replaces it when its subscription changes.
type kafkaSource struct {
	component.Condition
	env     component.Env
	source  *logsource.Source
	desired *cell.Cell[subscription]
}

func newKafkaSource(env component.Env) *kafkaSource {
	return &kafkaSource{
		env:     env,
		source:  logsource.NewSource(logsource.Config{Live: env.Live, Flow: env.Flow}),
		desired: cell.New(subscription{}),
	}
}

// applyArguments sets the route, and completes and sets the subscription.
func (k *kafkaSource) applyArguments(a consumerArguments, s subscription) {
	k.source.SetRoute(logsource.Route{
		Next:         logs.Fanout(loki.Sinks(a.ForwardTo)),
		Labels:       a.Labels,
		Rules:        args.Rules(a.RelabelRules),
		IncomingTime: a.IncomingTime,
	})
	// A converted Promtail configuration may have empty values.
	s.group = cmp.Or(a.Group, "promtail")
	s.assignor = cmp.Or(a.Assignor, "range")
	if !reflect.DeepEqual(s, k.desired.Load()) {
		k.desired.Set(s)
	}
}

// Run implements component.Instance.
func (k *kafkaSource) Run(ctx context.Context) error {
	supervise.RunLatest(ctx, k.desired.Get, func(ctx context.Context, s subscription) {
		decode := kafka.DecodeLine
		if s.eventHubs != nil {
			decode = s.eventHubs.Decode
		}

		kafka.Consume(ctx, kafka.Config{
			Topics:      s.topics,
			Group:       s.group,
			LoadOptions: s.loadOptions,
			Handle:      kafka.NewLineHandler(k.source, s.group, decode),
			IsPaused:    k.source.IsPaused,
			Report:      k.setHealth,
			Memory:      k.env.Memory,
		})
	})
	return nil
}

func (k *kafkaSource) setHealth(err error) {
	if err == nil {
		k.Set(component.Healthy, "connected")
		return
	}
	if k.Health().State != component.Unhealthy {
		k.env.Log.Warn("cannot consume records; retrying", "err", err)
	}
	k.Fail(err)
}

// Sources implements component.Reader.
func (k *kafkaSource) Sources() []status.Source {
	h := k.Health()
	s := status.Source{
		Name:  "kafka " + strings.Join(k.desired.Load().topics, ", "),
		Lines: k.source.Lines(),
		Open:  h.State == component.Healthy,
	}
	if h.State == component.Unhealthy {
		s.Err = h.Message
	}
	return []status.Source{s}
}
