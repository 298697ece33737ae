package otelreceiver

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
}

// newMonitor returns a monitor, and the settings with which its receiver must be created.
func newMonitor(set receiver.Settings, messages ...string) (*monitor, receiver.Settings) {
	m := &monitor{messages: messages}
	set.Logger = zap.New(zapcore.NewTee(set.Logger.Core(), monitorCore{m}))
	return m, set
}

// Start implements component.Component.
func (m *monitor) Start(ctx context.Context, host component.Host) error {
	m.host = host
	return m.Component.Start(ctx, host)
}

func (m *monitor) reportFailure(err error) {
	m.hasFailed.Store(true)
	componentstatus.ReportStatus(m.host, componentstatus.NewRecoverableErrorEvent(err))
}

func (m *monitor) reportData() {
	if m.hasFailed.Swap(false) {
		componentstatus.ReportStatus(m.host, componentstatus.NewEvent(componentstatus.StatusOK))
	}
}

// A monitorCore passes the log messages that report a failure to a monitor.
type monitorCore struct{ monitor *monitor }

func (monitorCore) Enabled(l zapcore.Level) bool        { return l >= zapcore.WarnLevel }
func (c monitorCore) With([]zapcore.Field) zapcore.Core { return c }
func (monitorCore) Sync() error                         { return nil }

func (c monitorCore) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if slices.Contains(c.monitor.messages, e.Message) {
		return to.AddCore(e, c)
	}
	return to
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
