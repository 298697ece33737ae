package loki

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// drainArguments are shared by loki.source.awsfirehose and loki.source.heroku.
type drainArguments struct {
	ForwardTo        []Receiver          `alloy:"forward_to,attr"`
	RelabelRules     args.RuleSet        `alloy:"relabel_rules,attr,optional"`
	IncomingTime     *bool               `alloy:"use_incoming_timestamp,attr,optional"`
	GracefulShutdown time.Duration       `alloy:"graceful_shutdown_timeout,attr,optional"`
	HTTP             adapter.ServerHTTP  `alloy:"http,block,optional"`
	GRPC             *adapter.ServerGRPC `alloy:"grpc,block,optional"` // no effect: see adapter.ServerGRPC
}

func newDrainArguments() drainArguments {
	a := drainArguments{GracefulShutdown: 30 * time.Second}
	a.HTTP.SetToDefault()
	return a
}

func (a drainArguments) validate() error {
	if a.GracefulShutdown < 0 {
		return errors.New("graceful_shutdown_timeout must not be negative")
	}
	return nil
}

func (a drainArguments) buildSettings() adapter.ServerSettings {
	return adapter.ServerSettings{HTTP: a.HTTP, Graceful: a.GracefulShutdown}
}

// A drain is an HTTP server to which a platform pushes logs.
type drain struct {
	*adapter.Server
	source *logsource.Source
}

// newDrainConfig returns the dependencies of a handler. The named metric counts its lines.
func newDrainConfig(env component.Env, metric string) receive.DrainConfig {
	lines := promauto.With(env.Registry).NewCounter(prometheus.CounterOpts{
		Name: metric,
		Help: "Lines that were forwarded.",
	})
	source := logsource.NewSource(logsource.Config{Live: env.Live, Flow: env.Flow, Lines: lines})
	return receive.DrainConfig{Source: source, Memory: env.Memory, Registry: env.Registry}
}

// applyArguments updates the server, and completes and sets the route.
func (d drain) applyArguments(a drainArguments, route logsource.Route) error {
	if err := d.Server.Update(a.buildSettings()); err != nil {
		return err
	}

	route.Next = logs.Fanout(Sinks(a.ForwardTo))
	route.Rules = args.Rules(a.RelabelRules)
	route.IncomingTime = a.IncomingTime != nil && *a.IncomingTime
	route.RecentTime = a.IncomingTime == nil
	d.source.SetRoute(route)
	return nil
}

// Run serves until ctx is done and the requests in progress have finished.
func (d drain) Run(ctx context.Context) error {
	d.Server.Run(ctx)
	return nil
}

// Sources implements component.Reader.
func (d drain) Sources() []status.Source { return []status.Source{d.DescribeSource(d.source.Lines())} }
