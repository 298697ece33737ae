package otelcol

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

const (
	extensionGrace       = time.Second // for requests in progress; a CPU profile must not delay a shutdown
	extensionIdleTimeout = 2 * time.Minute
)

// portSettings describe the port of an otelcol.extension component.
type portSettings struct {
	endpoint string
	handler  http.Handler
	tls      *serverTLS // may be nil

	isOptional bool   // a port in use is a warning, not an error
	closedBy   string // the reason why the port is not opened; usually empty
}

// An extensionServer is the instance of an otelcol.extension component with arguments A. It serves
// one port, and retries while that port is in use.
type extensionServer[A any] struct {
	extensionState
	describe func(A) portSettings
	desired  *cell.Cell[[]*extensionPort] // at most one
}

// An extensionState is shared by the successive ports of an extensionServer.
type extensionState struct {
	kinds.Condition
	env     kinds.Env
	sockets listener.Sockets
}

func newExtensionServer[A any](env kinds.Env, args A, describe func(A) portSettings) (kinds.Instance[A], error) {
	s := &extensionServer[A]{describe: describe, desired: cell.New[[]*extensionPort](nil)}
	s.env = env
	return s, s.Update(args)
}

// Update replaces the server. The socket stays open if the endpoint is the same.
func (s *extensionServer[A]) Update(args A) error {
	settings := s.describe(args)
	if settings.closedBy != "" {
		s.warnOfClosedPort(settings.closedBy)
		s.desired.Set(nil)
		return nil
	}

	s.desired.Set([]*extensionPort{{portSettings: settings, state: &s.extensionState}})
	return nil
}

// Run serves until ctx is done.
func (s *extensionServer[A]) Run(ctx context.Context) error {
	listener.Follow(ctx, &s.sockets, s.desired)
	return nil
}

// HasStarted implements component.Listener.
func (s *extensionState) HasStarted() bool { return s.sockets.HasStarted() }

// warnOfClosedPort reports a port that is closed although the component is healthy.
func (s *extensionState) warnOfClosedPort(reason string) {
	hasChanged := s.Set(kinds.Healthy, "not listening: "+reason)
	if hasChanged {
		s.env.Log.Warn("not listening", "reason", reason)
	}
}

// An extensionPort is the listener.Server for one version of the arguments.
type extensionPort struct {
	portSettings
	state *extensionState
}

// Address implements listener.Server.
func (p *extensionPort) Address() listener.Address {
	return listener.Address{Network: "tcp", Address: p.endpoint}
}

// Run implements listener.Server.
func (p *extensionPort) Run(ctx context.Context) {
	listener.Retry(ctx, func() error { return p.serve(ctx) }, p.reportError)
}

func (p *extensionPort) reportError(err error) {
	if p.isOptional && errors.Is(err, syscall.EADDRINUSE) {
		p.state.warnOfClosedPort(err.Error())
		return
	}

	hasChanged := p.state.Fail(err)
	if hasChanged {
		p.state.env.Log.Error("cannot serve, trying again", "err", err)
	}
}

func (p *extensionPort) serve(ctx context.Context) error {
	env := p.state.env
	cfg := listener.Config{Address: p.Address(), Memory: env.Memory}
	if p.tls != nil {
		cfg.TLS = listener.ReloadTLS(func() (*tls.Config, error) { return p.tls.loadConfig(ctx) }, env.Log.Warn)
	}

	// The port comes first, because HasStarted waits for an attempt to open it.
	l, err := p.state.sockets.Listen(ctx, cfg)
	if err != nil {
		return err
	}
	defer l.Close()

	if p.tls != nil {
		if _, err := p.tls.loadConfig(ctx); err != nil {
			return err
		}
	}

	p.state.Set(kinds.Healthy, "listening on "+l.Addr().String())
	return listener.ServeHTTP(ctx, l, extensionGrace, &http.Server{
		Handler:     p.handler,
		IdleTimeout: extensionIdleTimeout,
		ErrorLog:    slog.NewLogLogger(env.Log.Handler(), slog.LevelDebug),
	})
}

// checkEndpointHasPort rejects the endpoints for which the system would choose a port.
func checkEndpointHasPort(endpoint, example string) error {
	if endpoint == "" || strings.HasSuffix(endpoint, ":") {
		return fmt.Errorf("endpoint %q has no port; write for example %q", endpoint, example)
	}
	return nil
}
