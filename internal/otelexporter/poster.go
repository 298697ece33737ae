// Package otelexporter has the OpenTelemetry exporters for Kafka, syslog and files. The first two
// run behind an otel.Store. The exporter for files writes before it returns, and needs no queue.
package otelexporter

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pipeline"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A poster makes an exporter of the Collector an otel.Poster, so that divvy decides about retries.
type poster struct {
	parts    []component.Component // one for each signal
	input    otel.Input
	servers  []string // host:port; one that accepts a TCP connection passes a probe
	classify func(error) otel.Reply
}

// newPoster creates the exporter for each signal that it supports.
func newPoster(f exporter.Factory, set exporter.Settings, cfg component.Config) (*poster, error) {
	ctx, p := context.Background(), &poster{}
	set.Logger = zap.NewNop() // it would log each attempt; the queue logs a failure once
	var errs []error
	keep := func(part component.Component, err error) bool {
		if err == nil {
			p.parts = append(p.parts, part)
		} else if !errors.Is(err, pipeline.ErrSignalNotSupported) {
			errs = append(errs, err)
		}
		return err == nil
	}
	if e, err := f.CreateLogs(ctx, set, cfg); keep(e, err) {
		p.input.Logs = e.ConsumeLogs
	}
	if e, err := f.CreateMetrics(ctx, set, cfg); keep(e, err) {
		p.input.Metrics = e.ConsumeMetrics
	}
	if e, err := f.CreateTraces(ctx, set, cfg); keep(e, err) {
		p.input.Traces = e.ConsumeTraces
	}
	return p, errors.Join(errs...)
}

// Start implements component.Component.
func (p *poster) Start(ctx context.Context, host component.Host) error {
	for _, part := range p.parts {
		if err := part.Start(ctx, host); err != nil {
			return err
		}
	}
	return nil
}

// Shutdown implements component.Component.
func (p *poster) Shutdown(ctx context.Context) (err error) {
	for _, part := range p.parts {
		err = errors.Join(err, part.Shutdown(ctx))
	}
	return err
}

// Post makes one attempt. A request without items is a probe.
func (p *poster) Post(ctx context.Context, r wire.Request) otel.Reply {
	if r.Items == 0 {
		return p.probeServers(ctx)
	}
	// The libraries ignore ctx while a server stalls in the middle of a write. Such a call is
	// abandoned, and ends with its connection.
	done := make(chan error, 1)
	r.Body = bytes.Clone(r.Body)
	supervise.NewGroup(ctx).Go(func() { done <- supervise.Catch(func() error { return p.input.Decode(ctx, r) }) })
	select {
	case err := <-done:
		if err == nil {
			return otel.Reply{}
		}
		if _, isPanic := errors.AsType[*supervise.Panic](err); isPanic {
			return newReply(deliver.Rejected, "panic", err)
		}
		return p.classify(err)
	case <-ctx.Done():
		return classifyError(ctx.Err())
	}
}

func (p *poster) probeServers(ctx context.Context) (reply otel.Reply) {
	for _, address := range p.servers {
		conn, err := (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close()
			return otel.Reply{}
		}
		reply = classifyError(err)
	}
	return reply
}

// classifyError returns the reply for an error that did not come from the server.
func classifyError(err error) otel.Reply {
	if consumererror.IsPermanent(err) {
		r := newReply(deliver.Rejected, "encoding", err)
		r.Stored = otel.StoredNothing
		return r
	}
	r := newReply(deliver.Failed, "network", err)
	r.Unheard = true
	return r
}

func newReply(outcome deliver.Outcome, code string, err error) otel.Reply {
	text, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "Permanent error: "), "\n") // each record may have a line
	return otel.Reply{Answer: deliver.Answer{Outcome: outcome, Code: code, Text: deliver.Text([]byte(text))}}
}
