package receivers

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/adapter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// lastAttemptsTimeout is how long a stopping input waits for the next component. The next start
// reads the rejected entries again.
const lastAttemptsTimeout = time.Second

// A reader is the common part of the receivers that can read their logs again. It loads and syncs
// their positions, pauses them for a full queue, and retries their requests.
type reader struct {
	*monitor
	positions *Positions
	next      consumer.Logs
	retry     backoff.Backoff
	log       *zap.Logger
	host      component.Host     // set by Start
	ledger    *accounting.Ledger // set by Start

	retrying    context.Context
	stopRetries context.CancelFunc
	isStopping  atomic.Bool
}

// newReader returns a reader, and the settings with which its receiver must be created. failures are
// the messages of newMonitor.
func newReader(set receiver.Settings, p *Positions, next consumer.Logs, failures ...string) (*reader, receiver.Settings) {
	r := &reader{positions: p, next: next, retry: backoff.Backoff{Min: time.Second, Max: 30 * time.Second}, log: set.Logger}
	r.retrying, r.stopRetries = context.WithCancel(context.Background())
	r.monitor, set = newMonitor(set, failures...)
	return r, set
}

// Start implements component.Component.
func (r *reader) Start(ctx context.Context, host component.Host) error {
	r.host = host
	r.ledger = accounting.FromContext(ctx)
	r.positions.load(r.log)
	return r.monitor.Start(ctx, host)
}

// Shutdown implements component.Component.
func (r *reader) Shutdown(ctx context.Context) error {
	r.isStopping.Store(true)

	// The input cancels its own requests first. Those of an operator that holds entries have no deadline.
	timer := time.AfterFunc(3*lastAttemptsTimeout, r.stopRetries)
	defer timer.Stop()
	defer r.stopRetries()

	return errors.Join(r.monitor.Shutdown(ctx), r.positions.sync())
}

// forward sends d until each output has accepted it or has rejected it permanently, or ctx is done.
func (r *reader) forward(ctx context.Context, d plog.Logs) error {
	ctx, cancel := context.WithCancel(telemetry.WithSender(ctx))
	defer cancel()
	defer context.AfterFunc(r.retrying, cancel)()

	// A stop ends the pause, because the entries that an operator has held are not read again.
	mustWait := func() bool { return !r.isStopping.Load() && isPaused(r.host, wire.Logs) }
	if err := logsource.WaitWhilePaused(ctx, r.ledger, mustWait); err != nil {
		return consumererror.NewPermanent(err) // so that the library does not retry
	}

	var progress otel.Progress
	for retry := r.retry; ; {
		attempt := plog.NewLogs() // the next component may modify it
		d.CopyTo(attempt)

		err := r.next.ConsumeLogs(progress.StartAttempt(ctx), attempt)
		if err == nil || consumererror.IsPermanent(err) {
			r.reportData()
			return err
		}

		r.reportFailure(err)
		if !retry.Wait(ctx) {
			return consumererror.NewPermanent(err) // so that the library does not retry
		}
	}
}

// isPaused reports whether a receiver that can read a signal again should wait.
func isPaused(host component.Host, s wire.Signal) bool {
	d, ok := host.(otel.Demander)
	return ok && d.FindDemand(s) == telemetry.NeedsPause
}

// createOperators makes the receiver a pipeline of operators, whose output is passed to forward.
func (r *reader) createOperators(
	ctx context.Context, set receiver.Settings, p readerPipeline, forward consumer.ConsumeLogsFunc,
) error {
	retry := &p.base.RetryOnFailure
	retry.Enabled = true // otherwise the library advises it after a permanent error
	r.retry.Min = cmp.Or(max(retry.InitialInterval, 0), r.retry.Min)
	r.retry.Max = cmp.Or(max(retry.MaxInterval, 0), r.retry.Max)

	next, err := consumer.NewLogs(forward)
	if err != nil {
		return err
	}
	r.Component, err = adapter.NewFactory(p, component.StabilityLevelBeta).CreateLogs(ctx, set, nil, next)
	return err
}

// A readerPipeline is an adapter.LogReceiverTypeWithScope with a fixed configuration.
type readerPipeline struct {
	component.Factory
	base  adapter.BaseConfig
	input operator.Builder
	scope string
}

func (p readerPipeline) BaseConfig(component.Config) adapter.BaseConfig {
	return addZoneOperator(p.base)
}

func (p readerPipeline) InputConfig(component.Config) operator.Config {
	return operator.NewConfig(p.input)
}
func (p readerPipeline) ScopeName() string { return p.scope }
