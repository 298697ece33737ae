package store

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/wire"
)

// deliveryCounters count the sent and dropped items of a Store.
type deliveryCounters struct {
	failed  map[wire.Signal]*prometheus.CounterVec
	counter writer.Counter // by unit
}

// newDeliveryCounters registers the metrics of a Store that has these queues.
func newDeliveryCounters(
	registry prometheus.Registerer, exporter string, queues func() []*signalQueue,
) *deliveryCounters {
	t := &deliveryCounters{failed: map[wire.Signal]*prometheus.CounterVec{}}
	metrics := promauto.With(registry)
	for _, signal := range wire.Signals {
		t.failed[signal] = metrics.NewCounterVec(prometheus.CounterOpts{
			Name:        instrument.FailedPrefix + signal.Items() + "_total",
			Help:        instrument.FailedHelp,
			ConstLabels: prometheus.Labels{"exporter": exporter},
		}, []string{"reason"})

		metrics.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "otelcol_exporter_queue_size",
			Help:        "Requests that wait on disk for the receiver.",
			ConstLabels: prometheus.Labels{"exporter": exporter, "data_type": signal.String()},
		}, func() float64 { return float64(countRecords(queues(), signal)) })
	}

	sum := func(of func(queue.Stats) int64) func() float64 {
		return func() (n float64) {
			for _, q := range queues() {
				n += float64(of(q.endpoint.Stats()))
			}
			return n
		}
	}

	metrics.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "divvy_otel_backlog_seconds",
		Help: "Age of the oldest undelivered request.",
	}, func() (seconds float64) {
		for _, q := range queues() {
			seconds = max(seconds, q.endpoint.Status(time.Now()).Lag.Seconds())
		}
		return seconds
	})

	metrics.NewCounterFunc(prometheus.CounterOpts{
		Name: "divvy_otel_rejected_items_total",
		Help: "Items of all signals that were discarded because the receiver rejected them, or they were unreadable.",
	}, func() (items float64) {
		for _, n := range t.counter.Totals().Dropped {
			items += float64(n)
		}
		return items
	})
	metrics.NewCounterFunc(prometheus.CounterOpts{
		Name: "divvy_otel_log_dropped_items_total",
		Help: "Items dropped because the queue reached its size limit.",
	}, sum(func(s queue.Stats) int64 { return s.DroppedItems }))
	metrics.NewCounterFunc(prometheus.CounterOpts{
		Name: "divvy_otel_log_damaged_records_total",
		Help: "Damaged requests found in the queue.",
	}, sum(func(s queue.Stats) int64 { return s.DamagedRecords }))

	return t
}

// countRecords returns the queued requests of a signal. The mixed queues of older versions count as metrics.
func countRecords(queues []*signalQueue, signal wire.Signal) (n int64) {
	for _, q := range queues {
		if cmp.Or(q.signal, wire.Metrics) == signal {
			n += q.endpoint.Stats().Records
		}
	}
	return n
}

// addSent counts an accepted request. Items that the reply rejects count as dropped.
func (d *deliveryCounters) addSent(r wire.Request, reply otel.Reply) {
	if reply.Rejected > 0 {
		d.addDropped(r.Signal, reply.Rejected, cmp.Or(reply.DropReason, "partial_success"))
	}
	d.counter.AddSent(string(otel.FindUnit(r.Signal)), r.Items-reply.Rejected, len(r.Body))
}

func (d *deliveryCounters) addDropped(signal wire.Signal, items int, reason string) {
	if c := d.failed[signal]; c != nil {
		c.WithLabelValues(reason).Add(float64(items))
	}
	d.counter.AddDropped(string(otel.FindUnit(signal)), reason, items, 0)
}
