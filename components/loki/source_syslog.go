package loki

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/syslog"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceSyslog returns the component type loki.source.syslog.
func SourceSyslog() component.Kind {
	return component.Of[syslogArguments, component.None]("loki.source.syslog", newSourceSyslog).
		As(accounting.RoleSource).Shows(live.Logs).Listens()
}

// syslogArguments are the arguments of loki.source.syslog.
type syslogArguments struct {
	Listeners    []syslogListener `alloy:"listener,block,optional"`
	ForwardTo    []Receiver       `alloy:"forward_to,attr"`
	RelabelRules args.RuleSet     `alloy:"relabel_rules,attr,optional"`
}

// A configuredListener is a listener with the arguments that it was built from.
type configuredListener struct {
	args syslogListener
	*syslog.Listener
}

// A sourceSyslog runs a set of listeners. A listener with unchanged arguments keeps running with
// its connections, even if other listeners change.
type sourceSyslog struct {
	env       component.Env
	metrics   *syslog.Metrics
	listeners *cell.Cell[[]*configuredListener]
	sockets   listener.Sockets

	mu     sync.Mutex
	health component.Health
}

// newSourceSyslog builds the component. It does not listen until Run.
func newSourceSyslog(env component.Env, a syslogArguments) (component.Instance[syslogArguments], error) {
	s := &sourceSyslog{env: env, listeners: cell.New[[]*configuredListener](nil)}
	s.metrics = syslog.NewMetrics(env.Registry, func() (n float64) {
		for _, l := range s.listeners.Load() {
			n += l.Dropped()
		}
		return n
	})
	return s, s.Update(a)
}

// Update replaces the route and the listeners whose arguments have changed.
func (s *sourceSyslog) Update(a syslogArguments) error {
	for _, l := range a.Listeners {
		if err := l.checkFiles(); err != nil {
			return err
		}
	}

	route := syslog.Route{Rules: args.Rules(a.RelabelRules), Next: logs.Fanout(Sinks(a.ForwardTo))}
	old := s.listeners.Load()
	next := make([]*configuredListener, 0, len(a.Listeners))
	uses := map[string]int{} // listeners per socket
	for _, l := range a.Listeners {
		next = append(next, s.findOrCreate(l, uses[l.Protocol+l.Address], route, old))
		uses[l.Protocol+l.Address]++
	}

	s.listeners.Set(next)
	return nil
}

// findOrCreate returns the listener of old that has these arguments, or a new one.
func (s *sourceSyslog) findOrCreate(
	a syslogListener, index int, route syslog.Route, old []*configuredListener,
) *configuredListener {
	for _, l := range old {
		if reflect.DeepEqual(l.args, a) {
			l.Update(route)
			return l
		}
	}

	cfg := a.buildConfig(s.env, s.metrics)
	cfg.Sockets = &s.sockets
	cfg.Index = index
	cfg.Memory = s.env.Memory
	return &configuredListener{args: a, Listener: syslog.New(cfg, route)}
}

// HasStarted implements component.Listener.
func (s *sourceSyslog) HasStarted() bool { return s.sockets.HasStarted() }

// Run runs the configured listeners until ctx is done.
func (s *sourceSyslog) Run(ctx context.Context) error {
	listener.Follow(ctx, &s.sockets, s.listeners)
	return nil
}

// Health is unhealthy while a listener has a problem. The message names the listener.
func (s *sourceSyslog) Health() component.Health {
	health := component.Health{State: component.Healthy}
	var problems, addresses []string
	for _, l := range s.listeners.Load() {
		st := l.Status()
		address := l.args.Protocol + " " + st.Address
		addresses = append(addresses, address)
		if st.Problem != "" {
			problems = append(problems, address+": "+st.Problem)
		}
	}

	health.Message = "listening on " + strings.Join(addresses, ", ")
	if len(addresses) == 0 {
		health.Message = "there is no listener block"
	}
	if len(problems) > 0 {
		health.State = component.Unhealthy
		health.Message = strings.Join(problems, "; ")
		health.Extent.Local = len(problems)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.health.State != health.State || s.health.Message != health.Message {
		health.Since = time.Now()
		s.health = health
	}
	return s.health
}

// syslogDebug is the debug information on the component's page.
type syslogDebug struct {
	Listeners []listenerDebug `alloy:"listeners_info,attr"`
}

type listenerDebug struct {
	Type    string `alloy:"type,attr"`
	Ready   bool   `alloy:"ready,attr"`
	Address string `alloy:"listen_address,attr"`
	Labels  string `alloy:"labels,attr"`
	Problem string `alloy:"problem,attr,optional"`
}

// DebugInfo lists the listeners.
func (s *sourceSyslog) DebugInfo() any {
	var out syslogDebug
	for _, l := range s.listeners.Load() {
		st := l.Status()
		out.Listeners = append(out.Listeners, listenerDebug{
			Type:    "syslog",
			Ready:   st.Ready,
			Address: st.Address,
			Labels:  labels.FromMap(l.args.Labels).String(),
			Problem: st.Problem,
		})
	}
	return out
}
