package loki

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceAPI returns the component type loki.source.api.
func SourceAPI() component.Kind {
	return component.Of[apiArguments, component.None]("loki.source.api", newSourceAPI).
		As(accounting.RoleSource).Shows(live.Logs).Listens()
}

// apiArguments are the arguments of loki.source.api.
type apiArguments struct {
	HTTP adapter.ServerHTTP  `alloy:"http,block,optional"`
	GRPC *adapter.ServerGRPC `alloy:"grpc,block,optional"` // no effect: see adapter.ServerGRPC

	// GracefulShutdown is the grace period for requests in progress when the server stops or
	// restarts.
	GracefulShutdown time.Duration `alloy:"graceful_shutdown_timeout,attr,optional"`

	// ForwardTo receives all lines. The response is sent once every receiver has accepted them.
	ForwardTo []Receiver `alloy:"forward_to,attr"`

	Labels       map[string]string `alloy:"labels,attr,optional"`                 // added to every line
	RelabelRules args.RuleSet      `alloy:"relabel_rules,attr,optional"`          // not for raw lines
	IncomingTime *bool             `alloy:"use_incoming_timestamp,attr,optional"` // not for raw lines

	// MaxMessage limits the size of a body, both compressed and decompressed. 0 selects the
	// default.
	MaxMessage messageSize `alloy:"max_send_message_size,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *apiArguments) SetToDefault() {
	*a = apiArguments{GracefulShutdown: 30 * time.Second, MaxMessage: defaultMaxBodyBytes}
	a.HTTP.SetToDefault()
}

const defaultMaxBodyBytes = 100 << 20

// Validate reports all invalid arguments.
func (a *apiArguments) Validate() error {
	errs := []error{a.HTTP.Validate(), CheckLabels(a.Labels)}
	if a.GracefulShutdown < 0 {
		errs = append(errs, errors.New("graceful_shutdown_timeout must not be negative"))
	}
	if a.MaxMessage == 0 { // "alloy convert" writes 0 for Promtail configurations
		a.MaxMessage = defaultMaxBodyBytes
	}
	return errors.Join(errs...)
}

// messageSize is a number of bytes, written as a number or with a unit, as in "100MiB".
// Units are powers of 1024, whatever their name.
type messageSize int64

// UnmarshalText parses a size.
func (m *messageSize) UnmarshalText(text []byte) error {
	return (*args.Size)(m).UnmarshalText(text)
}

// MarshalText writes the size as String does.
func (m messageSize) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// String formats the size in MiB if it is a multiple of 1 MiB, and in bytes otherwise.
func (m messageSize) String() string {
	if m > 0 && m%(1<<20) == 0 {
		return fmt.Sprintf("%dMiB", m>>20)
	}
	return strconv.FormatInt(int64(m), 10)
}

// A sourceAPI implements loki.source.api with its own HTTP server.
type sourceAPI struct {
	env      component.Env
	receiver *receive.Receiver
	*adapter.Server
}

// newSourceAPI builds the component. The server does not listen until Run.
func newSourceAPI(env component.Env, a apiArguments) (component.Instance[apiArguments], error) {
	s := &sourceAPI{env: env}
	s.receiver = receive.New(s.buildConfig(a))

	m, err := adapter.NewServerMetrics(env.Registry, "loki_source_api", receive.Routes())
	if err != nil {
		return nil, fmt.Errorf("register server metrics: %w", err)
	}

	if s.Server, err = adapter.NewServer(env.Log, a.buildServerSettings(), m, s.receiver); err != nil {
		return nil, err
	}
	s.Memory = env.Memory

	s.warnIgnoredGRPC(a)
	return s, nil
}

func (a *apiArguments) buildServerSettings() adapter.ServerSettings {
	return adapter.ServerSettings{HTTP: a.HTTP, Graceful: a.GracefulShutdown}
}

func (s *sourceAPI) buildConfig(a apiArguments) receive.Config {
	return receive.Config{
		Next:         logs.Fanout(Sinks(a.ForwardTo)),
		Labels:       a.Labels,
		Rules:        args.Rules(a.RelabelRules),
		MaxBytes:     int(a.MaxMessage),
		IncomingTime: a.IncomingTime != nil && *a.IncomingTime,
		RecentTime:   a.IncomingTime == nil,
		Log:          s.env.Log,
		Registry:     s.env.Registry,
		Live:         s.env.Live,
		Flow:         s.env.Flow,
		Memory:       s.env.Memory,
	}
}

func (s *sourceAPI) warnIgnoredGRPC(a apiArguments) {
	if a.GRPC != nil {
		s.env.Log.Warn("the grpc block has no effect: lines are accepted over HTTP only")
	}
}

// Update restarts the server only if its arguments have changed. Requests in progress finish with
// the old arguments.
func (s *sourceAPI) Update(a apiArguments) error {
	if err := s.Server.Update(a.buildServerSettings()); err != nil {
		return err
	}

	s.warnIgnoredGRPC(a)
	s.receiver.Update(s.buildConfig(a))
	return nil
}

// Run serves until ctx is done and the requests in progress have finished.
func (s *sourceAPI) Run(ctx context.Context) error {
	s.Server.Run(ctx)
	return nil
}
