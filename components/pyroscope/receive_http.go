package pyroscope

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/profiles/receive"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// ReceiveHTTP returns the component type pyroscope.receive_http.
func ReceiveHTTP() component.Kind {
	return component.Of[receiveArguments, component.None]("pyroscope.receive_http", newReceiveHTTP).
		As(accounting.RoleSource).Shows(live.Profiles).Listens()
}

// receiveArguments are the arguments of pyroscope.receive_http.
type receiveArguments struct {
	HTTP adapter.ServerHTTP  `alloy:"http,block,optional"`
	GRPC *adapter.ServerGRPC `alloy:"grpc,block,optional"` // no effect: see adapter.ServerGRPC

	// GracefulShutdown is the grace period for requests in progress when the server stops or
	// restarts.
	GracefulShutdown time.Duration `alloy:"graceful_shutdown_timeout,attr,optional"`

	// ForwardTo receives all profiles. The response is sent once every receiver has accepted them.
	ForwardTo []Receiver `alloy:"forward_to,attr"`

	// DebugInfoTimeout has no effect: uploads of debug information for executables are not
	// accepted.
	DebugInfoTimeout time.Duration `alloy:"debug_info_upload_timeout,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *receiveArguments) SetToDefault() {
	*a = receiveArguments{GracefulShutdown: 30 * time.Second, DebugInfoTimeout: 2 * time.Minute}
	a.HTTP.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *receiveArguments) Validate() error {
	errs := []error{a.HTTP.Validate()}
	if a.GracefulShutdown < 0 {
		errs = append(errs, errors.New("graceful_shutdown_timeout must not be negative"))
	}
	return errors.Join(errs...)
}

// buildServerSettings always enables HTTP/2, for senders that use gRPC.
func (a *receiveArguments) buildServerSettings() adapter.ServerSettings {
	s := adapter.ServerSettings{HTTP: a.HTTP, Graceful: a.GracefulShutdown}
	s.HTTP.HTTP2.Enabled = true
	return s
}

// A receiveHTTP implements pyroscope.receive_http with its own HTTP server.
type receiveHTTP struct {
	env      component.Env
	receiver *receive.Receiver
	*adapter.Server
}

// newReceiveHTTP builds the component. The server does not listen until Run.
func newReceiveHTTP(env component.Env, a receiveArguments) (component.Instance[receiveArguments], error) {
	r := &receiveHTTP{env: env}
	r.receiver = receive.New(r.buildConfig(a))

	m, err := adapter.NewServerMetrics(env.Registry, "pyroscope_receive_http", map[string]string{
		receive.PathIngest: "ingest",
		receive.PathPush:   "push_v1_pusherservice_push",
	})
	if err != nil {
		return nil, fmt.Errorf("register server metrics: %w", err)
	}

	if r.Server, err = adapter.NewServer(env.Log, a.buildServerSettings(), m, r.receiver); err != nil {
		return nil, err
	}
	r.Memory = env.Memory

	r.warnIgnoredGRPC(a)
	return r, nil
}

func (r *receiveHTTP) buildConfig(a receiveArguments) receive.Config {
	return receive.Config{
		Next:   profiles.Fanout(Sinks(a.ForwardTo)),
		Log:    r.env.Log,
		Live:   r.env.Live,
		Flow:   r.env.Flow,
		Memory: r.env.Memory,
	}
}

func (r *receiveHTTP) warnIgnoredGRPC(a receiveArguments) {
	if a.GRPC != nil {
		r.env.Log.Warn("the grpc block has no effect: gRPC is served on the port of the http block")
	}
}

// Update restarts the server only if its arguments have changed. Requests in progress finish with
// the old arguments.
func (r *receiveHTTP) Update(a receiveArguments) error {
	if err := r.Server.Update(a.buildServerSettings()); err != nil {
		return err
	}

	r.warnIgnoredGRPC(a)
	r.receiver.Update(r.buildConfig(a))
	return nil
}

// Run serves until ctx is done.
func (r *receiveHTTP) Run(ctx context.Context) error {
	r.Server.Run(ctx)
	return nil
}
