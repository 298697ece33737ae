package receivers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/receiver"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A monitor derives the status of a receiver that only logs its failures. The receiver is unhealthy
// from such a message until it next produces data.
type monitor struct {
	component.Component // the receiver

	messages  []string       // that report a failure
	host      component.Host // set by Start
	hasFailed atomic.Bool
	isStopped atomic.Bool
}

// newMonitor returns a monitor, and the settings with which its receiver must be created.
func newMonitor(set receiver.Settings, messages ...string) (*monitor, receiver.Settings) {
	m := &monitor{messages: messages}
	set.Logger = zap.New(monitorCore{m, set.Logger.Core()})
	return m, set
}

// Start implements component.Component.
func (m *monitor) Start(ctx context.Context, host component.Host) error {
	m.host = host
	return m.Component.Start(ctx, host)
}

// Shutdown stops the receiver and discards its further messages, which report cancelled requests
// and the killed journalctl as errors.
func (m *monitor) Shutdown(ctx context.Context) error {
	m.isStopped.Store(true)
	return m.Component.Shutdown(ctx)
}

func (m *monitor) reportFailure(err error) {
	m.hasFailed.Store(true)
	if !m.isStopped.Load() {
		componentstatus.ReportStatus(m.host, componentstatus.NewRecoverableErrorEvent(err))
	}
}

func (m *monitor) reportData() {
	if m.hasFailed.Swap(false) && !m.isStopped.Load() {
		componentstatus.ReportStatus(m.host, componentstatus.NewEvent(componentstatus.StatusOK))
	}
}

// A monitorCore passes log messages to next, and those that report a failure also to a monitor.
type monitorCore struct {
	monitor *monitor
	next    zapcore.Core
}

func (c monitorCore) Enabled(l zapcore.Level) bool {
	return l >= zapcore.WarnLevel || c.next.Enabled(l)
}
func (c monitorCore) Sync() error { return c.next.Sync() }

func (c monitorCore) With(fields []zapcore.Field) zapcore.Core {
	return monitorCore{c.monitor, c.next.With(fields)}
}

func (c monitorCore) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.monitor.isStopped.Load() {
		return to
	}

	if slices.Contains(c.monitor.messages, e.Message) {
		to = to.AddCore(e, c)
	}
	return c.next.Check(e, to)
}

func (c monitorCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	encoder := zapcore.NewMapObjectEncoder()
	parts := []string{e.Message}
	for _, f := range fields {
		f.AddTo(encoder)
		parts = append(parts, strings.TrimSpace(fmt.Sprint(encoder.Fields[f.Key])))
	}

	c.monitor.reportFailure(errors.New(status.HidePasswords(strings.Join(parts, ": "))))
	return nil
}
