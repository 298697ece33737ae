package batch

import (
	"context"
	"errors"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// batchMetrics are the metrics that the collector's processor has.
type batchMetrics struct {
	attributes     metric.MeasurementOption
	full, timedOut metric.Int64Counter
	items, bytes   metric.Int64Histogram
}

func newBatchMetrics(set processor.Settings) (*batchMetrics, error) {
	const prefix = "otelcol_processor_batch_"
	meter := set.MeterProvider.Meter("divvy")
	m := &batchMetrics{attributes: metric.WithAttributes(attribute.String("processor", set.ID.String()))}

	var errs [4]error
	m.full, errs[0] = meter.Int64Counter(prefix+"batch_size_trigger_send",
		metric.WithDescription("Batches that reached send_batch_size."))
	m.timedOut, errs[1] = meter.Int64Counter(prefix+"timeout_trigger_send",
		metric.WithDescription("Batches that the timeout ended."))

	sizes := slices.Concat(
		[]float64{10, 25, 50, 75, 100, 250, 500, 750},
		prometheus.LinearBuckets(1000, 1000, 10),
		[]float64{2e4, 3e4, 5e4, 1e5},
	)
	m.items, errs[2] = meter.Int64Histogram(prefix+"batch_send_size",
		metric.WithDescription("Items in a batch."),
		metric.WithExplicitBucketBoundaries(sizes...))
	m.bytes, errs[3] = meter.Int64Histogram(prefix+"batch_send_size_bytes",
		metric.WithDescription("Bytes in a batch."),
		metric.WithExplicitBucketBoundaries(prometheus.ExponentialBuckets(128, 2, 18)...))

	open, err := meter.Int64Gauge(prefix+"metadata_cardinality",
		metric.WithDescription("Batches that are filled at a time: one for all senders."))
	if err == nil {
		open.Record(context.Background(), 1, m.attributes)
	}
	return m, errors.Join(append(errs[:], err)...)
}

// recordBatch records the size of a closed batch, and the cause.
func (m *batchMetrics) recordBatch(b batch, cause metric.Int64Counter) {
	ctx := context.Background()
	cause.Add(ctx, 1, m.attributes)
	m.items.Record(ctx, int64(b.items), m.attributes)
	m.bytes.Record(ctx, int64(b.bytes), m.attributes)
}
