package prometheus

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// ReceiveHTTP returns the component type prometheus.receive_http.
func ReceiveHTTP() component.Kind {
	return component.Of[receiveArguments, component.None]("prometheus.receive_http", newReceiveHTTP).
		As(accounting.RoleSource).Shows(live.Metrics).Listens()
}

// receiveArguments are the arguments of prometheus.receive_http.
type receiveArguments struct {
	HTTP adapter.ServerHTTP  `alloy:"http,block,optional"`
	GRPC *adapter.ServerGRPC `alloy:"grpc,block,optional"` // no effect: see adapter.ServerGRPC

	// GracefulShutdown is the grace period for in-flight requests when the server stops or
	// restarts.
	GracefulShutdown time.Duration `alloy:"graceful_shutdown_timeout,attr,optional"`

	// ForwardTo lists the receivers. A request is acknowledged once all of them have committed it.
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`

	// AppendMetadata forwards the type, unit and help text of metrics.
	AppendMetadata bool `alloy:"append_metadata,attr,optional"`

	// TypeAndUnit adds the type and unit as labels. It needs protocol version 2.0, because version
	// 1.0 sends metadata separately from the series.
	TypeAndUnit bool `alloy:"enable_type_and_unit_labels,attr,optional"`

	// KeepTenant forwards the tenant of a request. The argument is specific to divvy.
	KeepTenant bool `alloy:"keep_tenant,attr,optional"`

	// Messages are the accepted protocol versions.
	Messages []string `alloy:"accepted_remote_write_protobuf_messages,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *receiveArguments) SetToDefault() {
	*a = receiveArguments{
		GracefulShutdown: 30 * time.Second,
		Messages:         []string{receive.MessageV1},
	}
	a.HTTP.SetToDefault()
}

// Validate returns all argument errors, joined.
func (a *receiveArguments) Validate() error {
	errs := []error{a.HTTP.Validate()}
	if a.GracefulShutdown < 0 {
		errs = append(errs, errors.New("graceful_shutdown_timeout must not be negative"))
	}
	if len(a.Messages) == 0 {
		errs = append(errs, errors.New("accepted_remote_write_protobuf_messages must name at least one message"))
	}
	if err := (receive.Config{Messages: a.Messages}).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("accepted_remote_write_protobuf_messages: %w", err))
	}
	return errors.Join(errs...)
}

func (a *receiveArguments) serverSettings() adapter.ServerSettings {
	return adapter.ServerSettings{HTTP: a.HTTP, Graceful: a.GracefulShutdown}
}

// A receiveHTTP serves a remote write receiver on its own HTTP server.
type receiveHTTP struct {
	env      component.Env
	receiver *receive.Receiver
	*adapter.Server
}

// newReceiveHTTP builds the component. Run opens the port.
func newReceiveHTTP(env component.Env, a receiveArguments) (component.Instance[receiveArguments], error) {
	r := &receiveHTTP{env: env}
	var err error
	if r.receiver, err = receive.New(r.receiverConfig(a), telemetry.Fanout(args.Sinks(a.ForwardTo))); err != nil {
		return nil, err
	}

	routes := map[string]string{receive.Path: "api_v1_metrics_write"}
	m, err := adapter.NewServerMetrics(env.Registry, "prometheus_receive_http", routes)
	if err != nil {
		return nil, fmt.Errorf("register server metrics: %w", err)
	}

	mux := http.NewServeMux()
	mux.Handle(receive.Path, r.receiver)
	if r.Server, err = adapter.NewServer(env.Log, a.serverSettings(), m, mux); err != nil {
		return nil, err
	}
	r.Memory = env.Memory

	r.warnOfIgnoredArguments(a)
	return r, nil
}

func (r *receiveHTTP) receiverConfig(a receiveArguments) receive.Config {
	return receive.Config{
		Name:       r.env.ID,
		Messages:   a.Messages,
		Metadata:   a.AppendMetadata,
		Typed:      a.TypeAndUnit,
		KeepTenant: a.KeepTenant,
		Log:        r.env.Log,
		Registry:   r.env.Registry,
		Live:       r.env.Live,
		Flow:       r.env.Flow,
		Memory:     r.env.Memory,
	}
}

func (r *receiveHTTP) warnOfIgnoredArguments(a receiveArguments) {
	if a.GRPC != nil {
		r.env.Log.Warn("the block grpc has no effect: nothing is offered over gRPC")
	}
}

// Update restarts the server only if its arguments changed. In-flight requests finish on the old
// server.
func (r *receiveHTTP) Update(a receiveArguments) error {
	if err := r.Server.Update(a.serverSettings()); err != nil {
		return err
	}

	r.warnOfIgnoredArguments(a)
	return r.receiver.Update(r.receiverConfig(a), telemetry.Fanout(args.Sinks(a.ForwardTo)))
}

// ListPushed serves divvy fleet why: see receive.Receiver.ListPushed.
func (r *receiveHTTP) ListPushed() iter.Seq[receive.Push] {
	return r.receiver.ListPushed()
}

// Run serves; the receiver outlives the last request.
func (r *receiveHTTP) Run(ctx context.Context) error {
	receiverCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()

	wg.Go(func() { r.receiver.Run(receiverCtx) })
	r.Server.Run(ctx)
	return nil
}
