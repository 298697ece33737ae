package process

import (
	"maps"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// idleRetention is how long the value of an idle series is retained. When it changes again, it resumes from
// that value, so that increase() also detects events that occur once an hour.
const idleRetention = 24 * time.Hour

// removeIdle removes the hidden series that have expired, or whose value can be saved.
func (s *seriesStore) removeIdle(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	oldest := now - int64(idleRetention)
	maps.DeleteFunc(s.saved, func(_ uint64, v savedValue) bool { return v.changed < oldest })
	s.deleteSeries(func(key string, ser *series) bool {
		hasExpired := ser.changed.Load() < oldest
		return ser.idle && (hasExpired || s.saved.trySave(key, ser))
	})
}

// savedValues has the values of idle series by the hash of their labels. Most belong to streams that have ended,
// and a whole series takes about thirty times the memory.
type savedValues map[uint64]savedValue

type savedValue struct {
	value   float64
	changed int64 // like series.changed
}

// trySave saves the value of a counter or gauge, if there is room. A histogram could not be restored.
func (s savedValues) trySave(key string, ser *series) bool {
	_, isHistogram := ser.metric.(prometheus.Histogram)
	if isHistogram || len(s) >= maxSeries {
		return false
	}

	var m dto.Metric
	if err := ser.metric.Write(&m); err != nil {
		return false
	}

	value := m.GetCounter().GetValue() + m.GetGauge().GetValue() // one of them is absent
	s[xxhash.Sum64String(key)] = savedValue{value: value, changed: ser.changed.Load()}
	return true
}

// restore moves the saved value of a series, if any, into its new metric.
func (s savedValues) restore(key string, metric prometheus.Metric) prometheus.Metric {
	hash := xxhash.Sum64String(key)
	saved, ok := s[hash]
	if !ok {
		return metric
	}
	delete(s, hash)

	switch m := metric.(type) {
	case prometheus.Gauge:
		m.Set(saved.value)
	case prometheus.Counter:
		m.Add(saved.value)
		return resumedCounter{m}
	}
	return metric
}

// A resumedCounter has no time of creation, because a scraper would assume a value of zero at that time.
type resumedCounter struct{ prometheus.Counter }

// Write implements prometheus.Metric.
func (c resumedCounter) Write(m *dto.Metric) error {
	if err := c.Counter.Write(m); err != nil {
		return err
	}
	m.Counter.CreatedTimestamp = nil
	return nil
}
