// Package exporters implements the OpenTelemetry exporters for Kafka, syslog and files, with the
// Collector's settings and formats.
//
// The first two make one attempt for a store.Store, which retries. A request without items is a
// probe. The exporter for files writes before it returns, and needs no queue.
package exporters

import (
	"cmp"
	"context"
	"syscall"
	"time"

	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A reporter counts the items of an exporter under the Collector's names.
type reporter struct{ exporter.Settings }

func newReporter(set exporter.Settings, signals ...wire.Signal) reporter {
	id := metric.WithAttributes(attribute.String("exporter", set.ID.String()))
	for _, s := range signals {
		instrument.InitCounters(set.MeterProvider, s.Items(), id)
	}
	return reporter{set}
}

// acceptRequest returns the reply for a request that was sent without its dropped items.
func (r reporter) acceptRequest(ctx context.Context, request wire.Request, dropped int, reason error) otel.Reply {
	name := instrument.SentPrefix + request.Signal.Items()
	if sent, err := r.MeterProvider.Meter("divvy").Int64Counter(name); err == nil {
		sent.Add(ctx, int64(request.Items-dropped), metric.WithAttributes(attribute.String("exporter", r.ID.String())))
	}

	if dropped == 0 {
		return otel.Reply{}
	}
	r.Logger.Warn("items dropped", zap.Int("items", dropped), zap.Error(reason))

	reply := newReply(deliver.Taken, "not_encodable", reason)
	if isTooLarge(reason) || reason == syscall.EMSGSIZE {
		reply.Code = "too_large"
	}
	reply.Rejected = dropped
	reply.DropReason = reply.Code
	return reply
}

// newNetworkReply returns the reply for a request to which no server has responded.
func newNetworkReply(err error) otel.Reply {
	r := newReply(deliver.Failed, "network", err)
	r.Unheard = true
	r.TimedOut = deliver.IsTimeout(err)
	r.Failure.Detail = condition.Summarise(err)
	return r
}

func newReply(outcome deliver.Outcome, code string, err error) otel.Reply {
	return otel.Reply{Outcome: outcome, Code: code, Text: deliver.Text([]byte(err.Error()))}
}

// defaultTimeout is that of otelcol.exporter.otlphttp. With the Collector's five seconds, a slow server
// gets data twice.
const defaultTimeout = 30 * time.Second

// unsetTimeout replaces a timeout of zero.
const unsetTimeout = time.Minute

// withAttemptTimeout returns a context with the timeout of one attempt.
func withAttemptTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, cmp.Or(timeout, unsetTimeout))
}
