package remotewrite

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/deliver"
)

// Status is the state of one endpoint. Its counts are in samples.
type Status = deliver.Status

// Status returns the state of each endpoint, in the order of the Config.
func (w *Writer) Status() []Status {
	now := time.Now()
	list, endpoints := w.set.StatusWithHandlers()
	for i, e := range endpoints {
		s := &list[i]
		s.Unit = "" // an empty unit means samples
		s.Lanes = e.laneCount()
		e.addTenantStatus(&s.Endpoint, now)
	}
	return list
}

// Health returns an error if an endpoint is unhealthy or drops the samples of a tenant, and the time
// at which the current state began.
func (w *Writer) Health() (since time.Time, err error) {
	since, err = w.set.Health()
	if err != nil {
		return since, err
	}

	for _, e := range w.set.Handlers() {
		if text, at := e.tenants.findProblem(time.Now()); text != "" {
			return at, fmt.Errorf("endpoint %s: %s", e.key, text)
		}
	}
	return since, nil
}

// readTotals returns the counts since the start.
func (m *metrics) readTotals() deliver.Totals {
	dropped := m.readDropped()
	doubled := dropped[deliver.DoubledReason]
	delete(dropped, deliver.DoubledReason)

	return deliver.Totals{
		Sent:      int64(readCounter(m.samplesSent)+readCounter(m.histogramsSent)) + doubled,
		SentBytes: int64(readCounter(m.bytes)),
		Dropped:   dropped,
	}
}

// readDropped returns the number of samples and histograms dropped since the start, by reason.
func (m *metrics) readDropped() map[string]int64 {
	lost := map[string]int64{}
	for _, vec := range []*prometheus.CounterVec{m.droppedSamples, m.droppedHistograms, m.rejected} {
		for reason, n := range readCounterVec(vec) {
			lost[reason] += n
		}
	}

	delete(lost, "send_native_histograms") // intended by the configuration
	return lost
}

// readCounterVec returns the values of a vector with one label, by label value.
func readCounterVec(vec *prometheus.CounterVec) map[string]int64 {
	values := map[string]int64{}
	for c := range supervise.Iterate(vec.Collect) {
		var m dto.Metric
		if c.Write(&m) == nil {
			values[m.GetLabel()[0].GetValue()] = int64(m.GetCounter().GetValue())
		}
	}
	return values
}
