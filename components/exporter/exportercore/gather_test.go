package exportercore

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

type brokenCollector struct{ prometheus.Collector }

func (brokenCollector) Collect(chan<- prometheus.Metric) { panic("broken") }

func TestPanicOfACollectorIsReportedAndTheOthersAreServed(t *testing.T) {
	var reported []string
	s := supervise.New(slog.New(slog.DiscardHandler), func(p *supervise.Panic, _ bool) { reported = append(reported, p.Value) })
	bad := prometheus.NewGauge(prometheus.GaugeOpts{Name: "bad", Help: "."})
	good := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "good", Help: "."}, func() float64 { return 1 })
	w := httptest.NewRecorder()
	s.Handle(NewMetricsHandler("", brokenCollector{bad}, good)).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if strings.Join(reported, " ") != "broken" || !strings.Contains(w.Body.String(), "\ngood 1\n") {
		t.Errorf("reports: %q; page: %s", reported, w.Body)
	}
}
