// Package otlpclient sends OTLP requests over gRPC and HTTP, and classifies the responses. It uses the
// configuration, connections and authentication of the collector's exporters. These exporters would
// decode and re-encode each request, and drop data that can be delivered later or in parts.
//
// An exporter makes one attempt; its store.Store retries.
package otlpclient

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A reporter counts requests under the names that the collector's exporters use, and logs partial
// successes.
type reporter struct {
	set      exporter.Settings
	inFlight metric.Int64UpDownCounter
	sent     map[wire.Signal]metric.Int64Counter
	initOnce map[wire.Signal]*sync.Once
	logLimit rate.Sometimes
}

func newReporter(set exporter.Settings) (*reporter, error) {
	r := &reporter{
		set:      set,
		sent:     map[wire.Signal]metric.Int64Counter{},
		initOnce: map[wire.Signal]*sync.Once{},
		logLimit: rate.Sometimes{Interval: time.Minute},
	}

	meter := set.MeterProvider.Meter("divvy")
	var err error
	for _, s := range wire.Signals {
		r.initOnce[s] = new(sync.Once)
		r.sent[s], err = meter.Int64Counter(instrument.SentPrefix + s.Items())
		if err != nil {
			return nil, err
		}
	}

	r.inFlight, err = meter.Int64UpDownCounter(instrument.InFlight)
	return r, err
}

// sendAndCount calls send, which sends request to the given URL, and counts the result.
func (r *reporter) sendAndCount(
	ctx context.Context, request wire.Request, to *url.URL, send func() (deliver.Answer, partialSuccess),
) otel.Reply {
	id := attribute.String("exporter", r.set.ID.String())
	bySignal := metric.WithAttributes(id, attribute.String("data_type", request.Signal.String()))
	r.initOnce[request.Signal].Do(func() {
		instrument.InitCounters(r.set.MeterProvider, request.Signal.Items(), describeDestination(id, to))
	})

	r.inFlight.Add(ctx, 1, bySignal)
	answer, partial := send()
	r.inFlight.Add(ctx, -1, bySignal)

	if answer.Outcome != deliver.Taken {
		reply := interpretRejection(answer, request, partial.rejected)
		if reply.Stored == otel.StoredValid {
			r.sent[request.Signal].Add(ctx, int64(request.Items-reply.Rejected), describeDestination(id, to))
		}
		return reply
	}
	if request.Items == 0 { // a probe
		return otel.Reply{}
	}

	rejected := int(min(max(partial.rejected, 0), int64(request.Items)))
	if partial != (partialSuccess{}) {
		r.logLimit.Do(func() {
			r.set.Logger.Warn("the receiver has reported a partial success",
				zap.Stringer("signal", request.Signal),
				zap.Int("rejected_items", rejected),
				zap.String("remark", truncateText(partial.text)))
		})
	}

	r.sent[request.Signal].Add(ctx, int64(request.Items-rejected), describeDestination(id, to))

	reply := otel.Reply{Rejected: rejected}
	if rejected > 0 {
		reply.Code = "partial_success"
		reply.Text = truncateText(partial.text)
	}
	return reply
}

// describeDestination returns the attributes of the sent items.
func describeDestination(id attribute.KeyValue, to *url.URL) metric.AddOption {
	labels := []attribute.KeyValue{id, attribute.String("server.address", to.Hostname())}
	if to.Port() != "" {
		labels = append(labels, attribute.String("server.port", to.Port()))
	}
	if to.Path != "" {
		labels = append(labels, attribute.String("url.path", to.Path))
	}
	return metric.WithAttributes(labels...)
}

// containsAny reports whether text contains one of the lower-case parts, in any case.
func containsAny(text string, parts ...string) bool {
	text = strings.ToLower(text)
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// truncateText shortens and cleans a receiver's message for logging.
func truncateText(text string) string {
	return deliver.Text([]byte(text[:min(len(text), deliver.MaxText)]))
}

// A partialSuccess holds the rejected items and the warning in a response.
type partialSuccess struct {
	rejected int64 // items
	text     string
}

// parsePartialSuccess parses a protobuf response, which has the same fields for all signals.
func parsePartialSuccess(body []byte) partialSuccess {
	r := ptraceotlp.NewExportResponse()
	if r.UnmarshalProto(body) != nil {
		return partialSuccess{}
	}
	return partialSuccess{r.PartialSuccess().RejectedSpans(), r.PartialSuccess().ErrorMessage()}
}

// parsePartialSuccessJSON parses a JSON response, in which each signal has its own name for the
// count.
func parsePartialSuccessJSON(body []byte) partialSuccess {
	var r struct {
		PartialSuccess struct {
			RejectedSpans, RejectedLogRecords, RejectedDataPoints json.Number
			ErrorMessage                                          string
		}
	}
	_ = json.Unmarshal(body, &r) // the status code already means success

	p := r.PartialSuccess
	n, _ := cmp.Or(p.RejectedSpans, p.RejectedLogRecords, p.RejectedDataPoints).Int64()
	return partialSuccess{n, p.ErrorMessage}
}
