package receive

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
)

// routes are the values of the label route, by path.
var routes = map[string]string{
	PathPush:       "loki_api_v1_push",
	"/api/v1/push": "api_v1_push",
	PathRaw:        "loki_api_v1_raw",
	"/api/v1/raw":  "api_v1_raw",
	PathReady:      "ready",
}

// Routes returns the value of the label route for each path, for the server's metrics.
func Routes() map[string]string { return routes }

// metrics holds Alloy's metrics, except the server's, and a counter of dropped lines.
type metrics struct {
	written  prometheus.Counter
	dropped  *prometheus.CounterVec
	inflight *prometheus.GaugeVec
}

// Reasons for which lines are dropped.
const (
	byRules   = "rules"
	byLabels  = "labels"
	byContent = "entry"
)

// newMetrics returns metrics that are registered, if there is a registry.
func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		written: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "loki_source_api_entries_written",
			Help: "Total number of log entries forwarded.",
		}),
		dropped: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "loki_source_api_entries_dropped_total",
			Help: "Total number of log entries not forwarded: " +
				"dropped by relabeling rules, or rejected for invalid labels or content.",
		}, []string{"reason"}),
		inflight: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "loki_source_api_inflight_requests",
			Help: "Current number of inflight requests.",
		}, []string{"method", "route"}),
	}

	for _, reason := range []string{byRules, byLabels, byContent} {
		m.dropped.WithLabelValues(reason)
	}

	accounting.RegisterMetrics(reg, m.written, m.dropped, m.inflight)
	return m
}

// Losses returns the counter of dropped lines. Its label is the reason.
func (r *Receiver) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{"": r.metrics.dropped}
}

// trackInFlight counts the requests that next is serving.
func (m *metrics) trackInFlight(route string, next http.Handler) http.Handler {
	n := m.inflight.WithLabelValues(http.MethodPost, route)
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		n.Inc()
		defer n.Dec()
		next.ServeHTTP(w, req)
	})
}
