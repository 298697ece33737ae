package prometheus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/aggregate"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// Aggregate returns the component type prometheus.aggregate.
func Aggregate() component.Kind {
	return component.Of[aggregateArguments, aggregateExports]("prometheus.aggregate", newAggregate).
		As(accounting.RoleProcessor, component.RunsOffline, component.Defers, component.StoresState).Shows(live.Metrics)
}

// aggregateArguments are the arguments of prometheus.aggregate.
type aggregateArguments struct {
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`
	Interval  time.Duration   `alloy:"interval,attr,optional"`
	Delay     time.Duration   `alloy:"delay,attr,optional"`
	Rules     []aggregateRule `alloy:"rule,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *aggregateArguments) SetToDefault() {
	*a = aggregateArguments{Interval: time.Minute, Delay: 15 * time.Second}
}

// Validate reports an invalid interval or delay.
func (a *aggregateArguments) Validate() error {
	switch {
	case a.Interval < aggregation.MinInterval || a.Interval > aggregation.MaxInterval:
		return fmt.Errorf(`interval is %s; use at least "1s" and the scrape interval, and at most "2m"`, a.Interval)
	case a.Delay <= 0 || a.Delay > 2*time.Minute:
		return fmt.Errorf(`delay is %s; use more than the scrape timeout, and at most "2m"`, a.Delay)
	}
	return nil
}

// An aggregateRule is a rule block of prometheus.aggregate.
type aggregateRule struct {
	Match    string   `alloy:"match,attr"`
	Without  []string `alloy:"without,attr"`
	Function string   `alloy:"function,attr,optional"`
	Preview  bool     `alloy:"preview,attr,optional"`
}

// Validate reports an invalid rule.
func (r *aggregateRule) Validate() error {
	_, err := r.convert()
	return err
}

func (r *aggregateRule) convert() (aggregation.Rule, error) {
	rule := aggregation.Rule{Without: r.Without, Function: aggregation.Function(r.Function), Preview: r.Preview}

	var err error
	rule.Match, err = selector.Parse(r.Match)
	switch {
	case err != nil:
		return rule, fmt.Errorf("match: %w", err)
	case len(rule.Match) == 0:
		return rule, errors.New(`match is empty; write a selector such as {__name__="http_requests_total"}`)
	case aggregation.SelectsOnlyScrapeReports(rule.Match):
		return rule, errors.New("match selects only up or scrape_*, which are never aggregated; remove the rule")
	}

	switch rule.Function {
	case aggregation.ByName, aggregation.Counter, aggregation.Sum, aggregation.Min, aggregation.Max, aggregation.Avg:
		return rule, checkRemovedLabels(r.Without)
	}
	return rule, fmt.Errorf("unknown function %q: use counter, or for gauges sum, min, max or avg", r.Function)
}

func checkRemovedLabels(names []string) error {
	if len(names) == 0 {
		return errors.New(`without is empty; name the labels to remove, such as ["instance", "pod"]`)
	}

	for _, name := range names {
		switch {
		case name == model.MetricNameLabel:
			return errors.New("without cannot have __name__; rename metrics with prometheus.relabel")
		case name == telemetry.TenantLabel:
			return errors.New("without cannot have __tenant_id__, because tenants are never combined; " +
				"to combine them, remove the label with prometheus.relabel first")
		case name == model.BucketLabel, name == model.QuantileLabel:
			return fmt.Errorf("without cannot have %s, because its series cannot be combined; "+
				"drop those that you do not need with prometheus.relabel", name)
		case !model.UTF8Validation.IsValidLabelName(name), strings.ContainsAny(name, ", "):
			return fmt.Errorf(`without has %q, which is not the name of one label; write a list such as ["instance", "pod"]`, name)
		}
	}
	return nil
}

// aggregateExports are the exports of prometheus.aggregate.
type aggregateExports struct {
	Receiver args.Receiver `alloy:"receiver,attr"`
}

// prometheusAggregate is one prometheus.aggregate.
type prometheusAggregate struct {
	engine    *aggregate.Aggregator
	forwardTo []telemetry.Sink
	next      telemetry.Sink
}

func newAggregate(env component.Env, a aggregateArguments) (component.Instance[aggregateArguments], error) {
	c := &prometheusAggregate{}
	settings, err := c.buildSettings(a)
	if err != nil {
		return nil, err
	}

	cfg := aggregate.Config{
		ID:             env.ID,
		Log:            env.Log,
		Self:           env.Self,
		View:           env.View,
		Lease:          env.Lease,
		Ask:            translateAsk(env.Ask),
		Dir:            env.Dir,
		IsShuttingDown: env.IsShuttingDown,
		Drain:          env.Drain,
		IsTrial:        env.IsTrial,
		Memory:         env.Memory,
		Registry:       env.Registry,
		Live:           env.Live,
		Flow:           env.Flow,
	}
	if env.Dir != "" {
		cfg.FS = vfs.OS()
		cfg.IdentifyFile = aggregate.IdentifyFile
	}

	c.engine = aggregate.New(cfg, settings)
	env.Export(aggregateExports{Receiver: args.Receiver{Sink: c.engine}})
	return c, nil
}

type askFunc = func(ctx context.Context, node string, request []byte) ([]byte, error)

// translateAsk returns a function with the errors of the engine, or nil if ask is nil.
func translateAsk(ask askFunc) askFunc {
	if ask == nil {
		return nil
	}
	return func(ctx context.Context, node string, request []byte) ([]byte, error) {
		response, err := ask(ctx, node, request)
		if errors.Is(err, component.ErrNoComponent) {
			return nil, sharding.ErrNoComponent
		}
		return response, err
	}
}

// buildSettings keeps the next sink if the receivers are unchanged, so that its handles stay valid.
func (c *prometheusAggregate) buildSettings(a aggregateArguments) (aggregate.Settings, error) {
	settings := aggregate.Settings{Interval: a.Interval, Delay: a.Delay}
	for _, r := range a.Rules {
		rule, err := r.convert()
		if err != nil {
			return settings, err
		}
		settings.Rules = append(settings.Rules, rule)
	}

	if sinks := args.Sinks(a.ForwardTo); c.next == nil || !slices.Equal(sinks, c.forwardTo) {
		c.forwardTo = sinks
		c.next = telemetry.Fanout(sinks)
	}
	settings.Next = c.next
	return settings, nil
}

// Run writes the outputs until ctx is done.
func (c *prometheusAggregate) Run(ctx context.Context) error {
	c.engine.Run(ctx)
	return nil
}

// Update replaces the rules, times and receivers.
func (c *prometheusAggregate) Update(a aggregateArguments) error {
	settings, err := c.buildSettings(a)
	if err != nil {
		return err
	}
	c.engine.Update(settings)
	return nil
}

// Answer implements component.Answerer.
func (c *prometheusAggregate) Answer(_ context.Context, from string, request []byte) ([]byte, error) {
	return c.engine.Answer(from, request)
}

// NoteInserted implements component.Insertable.
func (c *prometheusAggregate) NoteInserted() { c.engine.NoteInserted() }

// Notes implements component.Noter.
func (c *prometheusAggregate) Notes() []string {
	lacking := c.engine.Status().Lacking
	if len(lacking) == 0 {
		return c.engine.DescribeIneffectiveRules()
	}
	return []string{"raw series pass, because the component is missing on " + humanize.List(lacking)}
}

// aggregateInfo is the state on the page of the component.
type aggregateInfo struct {
	LocalSeries   int      `alloy:"local_series,attr"`
	RunningShards int      `alloy:"running_shards,attr"`
	WaitingShards int      `alloy:"waiting_shards,attr"`
	Inputs        int      `alloy:"inputs,attr"`
	Outputs       int      `alloy:"outputs,attr"`
	Lacking       []string `alloy:"nodes_without_component,attr,optional"`
}

// DebugInfo implements component.Debugger.
func (c *prometheusAggregate) DebugInfo() any {
	s := c.engine.Status()
	return aggregateInfo{
		LocalSeries:   s.Series,
		RunningShards: s.Running,
		WaitingShards: s.Waiting,
		Inputs:        s.Inputs,
		Outputs:       s.Groups,
		Lacking:       s.Lacking,
	}
}
