package loki

import (
	"context"
	"fmt"
	"net"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/gelf"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// SourceGELF returns the component type loki.source.gelf.
func SourceGELF() component.Kind {
	return component.Of[gelfArguments, component.None]("loki.source.gelf", newSourceGELF).
		As(accounting.RoleSource, component.NamesLogJob).Shows(live.Logs).Listens()
}

// gelfArguments are the arguments of loki.source.gelf.
type gelfArguments struct {
	Address      string       `alloy:"listen_address,attr,optional" check:"host and port"`
	IncomingTime bool         `alloy:"use_incoming_timestamp,attr,optional"`
	RelabelRules args.RuleSet `alloy:"relabel_rules,attr,optional"`
	ForwardTo    []Receiver   `alloy:"forward_to,attr"`
}

// SetToDefault sets the documented defaults.
func (a *gelfArguments) SetToDefault() { *a = gelfArguments{Address: "0.0.0.0:12201"} }

// Validate reports an invalid listen address.
func (a *gelfArguments) Validate() error {
	if _, _, err := net.SplitHostPort(a.Address); err != nil {
		return fmt.Errorf(`listen_address %q must be an address and a port, such as "0.0.0.0:12201"`, a.Address)
	}
	return nil
}

// A sourceGELF runs one listener, and replaces it when the address changes.
type sourceGELF struct {
	env       component.Env
	metrics   *gelf.Metrics
	listeners *cell.Cell[[]*gelf.Listener] // always one
	sockets   listener.Sockets
}

// newSourceGELF builds the component. It does not listen until Run.
func newSourceGELF(env component.Env, a gelfArguments) (component.Instance[gelfArguments], error) {
	s := &sourceGELF{
		env:       env,
		metrics:   gelf.NewMetrics(env.Registry),
		listeners: cell.New[[]*gelf.Listener](nil),
	}
	return s, s.Update(a)
}

// Update replaces the route, and also the listener if its address has changed.
func (s *sourceGELF) Update(a gelfArguments) error {
	route := gelf.Route{
		Rules:        args.Rules(a.RelabelRules),
		Next:         logs.Fanout(Sinks(a.ForwardTo)),
		IncomingTime: a.IncomingTime,
	}
	if l := s.listeners.Load(); l != nil && l[0].Address().Address == a.Address {
		l[0].Update(route)
		return nil
	}

	s.listeners.Set([]*gelf.Listener{gelf.New(gelf.Config{
		Address: a.Address,
		Job:     telemetry.ToAlloyID(s.env.ID),
		Grace:   s.env.Drain,
		Metrics: s.metrics,
		Sockets: &s.sockets,
		Memory:  s.env.Memory,
		Log:     s.env.Log,
		Live:    s.env.Live,
		Flow:    s.env.Flow,
	}, route)})
	return nil
}

// HasStarted implements component.Listener.
func (s *sourceGELF) HasStarted() bool { return s.sockets.HasStarted() }

// Run runs the configured listener until ctx is done.
func (s *sourceGELF) Run(ctx context.Context) error {
	listener.Follow(ctx, &s.sockets, s.listeners)
	return nil
}

// Health is unhealthy while the listener has a problem.
func (s *sourceGELF) Health() component.Health {
	address, problem, _ := s.listeners.Load()[0].Status()
	if problem != "" {
		return component.Health{State: component.Unhealthy, Message: problem}
	}
	return component.Health{State: component.Healthy, Message: "listening on udp " + address}
}

// Sources returns the listener.
func (s *sourceGELF) Sources() []status.Source {
	address, problem, lines := s.listeners.Load()[0].Status()
	return []status.Source{{Name: "udp " + address, Open: address != "", Lines: lines, Err: problem}}
}

// Losses counts dropped messages.
func (s *sourceGELF) Losses() []status.Loss { return CollectLosses(s.metrics.Losses()) }
