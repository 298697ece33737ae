package loki

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/listen"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceAPI is the kind loki.source.api.
func SourceAPI() component.Kind {
	return component.Of[apiArguments, component.None]("loki.source.api", newSourceAPI).Shows(live.Logs)
}

// apiArguments are the arguments of loki.source.api.
type apiArguments struct {
	HTTP listen.HTTP  `alloy:"http,block,optional"`
	GRPC *listen.GRPC `alloy:"grpc,block,optional"` // no effect: see listen.GRPC

	// GracefulShutdown is how long requests under way may take when the component stops or
	// listens anew.
	GracefulShutdown time.Duration `alloy:"graceful_shutdown_timeout,attr,optional"`

	// ForwardTo gets everything; a request is answered when all of them have taken it.
	ForwardTo []Receiver `alloy:"forward_to,attr"`

	Labels       map[string]string `alloy:"labels,attr,optional"`                 // of every line
	RelabelRules args.RuleSet      `alloy:"relabel_rules,attr,optional"`          // not for raw lines
	IncomingTime bool              `alloy:"use_incoming_timestamp,attr,optional"` // not for raw lines

	// MaxMessage is how large a body may be, packed and unpacked. 0: the default.
	MaxMessage messageSize `alloy:"max_send_message_size,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *apiArguments) SetToDefault() {
	*a = apiArguments{GracefulShutdown: 30 * time.Second, MaxMessage: defaultMaxBodyBytes}
	a.HTTP.SetToDefault()
}

// defaultMaxBodyBytes is how large a body may be unless something else is wanted.
const defaultMaxBodyBytes = 100 << 20

// Validate reports everything that is wrong, joined.
func (a *apiArguments) Validate() error {
	errs := []error{a.HTTP.Validate(), checkLabels(a.Labels)}
	if a.GracefulShutdown < 0 {
		errs = append(errs, errors.New("graceful_shutdown_timeout must not be negative"))
	}
	if a.MaxMessage == 0 { // as in what "alloy convert" makes of Promtail's configurations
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

// String returns the size in MiB if it is a whole number of them.
func (m messageSize) String() string {
	if m > 0 && m%(1<<20) == 0 {
		return fmt.Sprintf("%dMiB", m>>20)
	}
	return strconv.FormatInt(int64(m), 10)
}

// A sourceAPI is a server of its own around a receiver.
type sourceAPI struct {
	env      component.Env
	receiver *receive.Receiver
	server   *listen.Server
}

// newSourceAPI listens to nothing yet: Run does.
func newSourceAPI(env component.Env, a apiArguments) (component.Instance[apiArguments], error) {
	s := &sourceAPI{env: env}
	s.receiver = receive.New(s.buildConfig(a))
	m, err := listen.NewMetrics(env.Registry, "loki_source_api", receive.Routes())
	if err != nil {
		return nil, fmt.Errorf("register server metrics: %w", err)
	}
	if s.server, err = listen.New(env.Log, a.buildServerSettings(), m, s.receiver); err != nil {
		return nil, err
	}
	s.server.Memory = env.Memory
	s.warnIgnoredGRPC(a)
	return s, nil
}

// buildServerSettings returns what concerns the server.
func (a *apiArguments) buildServerSettings() listen.Settings {
	return listen.Settings{HTTP: a.HTTP, Graceful: a.GracefulShutdown}
}

// buildConfig returns what concerns the receiver.
func (s *sourceAPI) buildConfig(a apiArguments) receive.Config {
	return receive.Config{
		Next: logs.Fanout(Sinks(a.ForwardTo)), Labels: a.Labels, Rules: args.Rules(a.RelabelRules),
		MaxBytes: int(a.MaxMessage), IncomingTime: a.IncomingTime,
		Log: s.env.Log, Registry: s.env.Registry, Live: s.env.Live, Flow: s.env.Flow, Memory: s.env.Memory,
	}
}

// warnIgnoredGRPC says what of the arguments has no effect.
func (s *sourceAPI) warnIgnoredGRPC(a apiArguments) {
	if a.GRPC != nil {
		s.env.Log.Warn("the block grpc has no effect: lines are taken over HTTP only")
	}
}

// Update listens anew only if the server's arguments changed; requests under way end as
// they began.
func (s *sourceAPI) Update(a apiArguments) error {
	if err := s.server.Update(a.buildServerSettings()); err != nil {
		return err
	}
	s.warnIgnoredGRPC(a)
	s.receiver.Update(s.buildConfig(a))
	return nil
}

// HasStarted implements component.Listener.
func (s *sourceAPI) HasStarted() bool { return s.server.HasStarted() }

// Run serves until ctx is done and requests under way are answered.
func (s *sourceAPI) Run(ctx context.Context) error {
	s.server.Run(ctx)
	return nil
}

// Health is that of the server: unhealthy while it cannot listen.
func (s *sourceAPI) Health() component.Health { return s.server.Health() }
