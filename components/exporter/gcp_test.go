package exporter

import (
	"crypto/md5"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/api/option"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
)

// A Cloud Monitoring time series becomes a metric with the same labels.
func TestGCPExportsProjectMetrics(t *testing.T) {
	now := time.Now().UTC().Format(time.RFC3339)
	s := startJSONServer(t, map[string]string{
		"/v3/projects/p/metricDescriptors": `{"metricDescriptors": [{"type": "compute.googleapis.com/instance/uptime", "metricKind": "GAUGE", "valueType": "DOUBLE"}]}`,
		"/v3/projects/p/timeSeries": `{"timeSeries": [{"metric": {"type": "compute.googleapis.com/instance/uptime", "labels": {"instance_name": "a"}},
			"resource": {"type": "gce_instance", "labels": {"project_id": "p"}}, "metricKind": "GAUGE", "valueType": "DOUBLE",
			"points": [{"interval": {"endTime": "` + now + `", "startTime": "` + now + `"}, "value": {"doubleValue": 7}}]}]}`,
	})
	arguments, err := decodeArguments(t, GCP(), `project_ids = ["p"]
		metrics_prefixes = ["compute.googleapis.com/instance"]
		extra_filters = ["compute.googleapis.com/instance:resource.labels.zone=\"a\""]`)
	if err != nil {
		t.Fatal(err)
	}
	a := arguments.(gcpArguments)
	list, err := a.newCollectors(t.Context(), newTestEnv(t), s.Client(), option.WithEndpoint(s.URL))
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	exportercore.NewMetricsHandler("gcp_exporter", list...).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if want := `stackdriver_gce_instance_compute_googleapis_com_instance_uptime{instance_name="a",project_id="p",unit=""} 7`; !strings.Contains(w.Body.String(), want) {
		t.Errorf("no %s in\n%s", want, w.Body)
	}
}

// The instance label is the hash of the configuration as Alloy encodes it.
func TestInstanceOfGCPIsAHash(t *testing.T) {
	a := gcpArguments{Projects: []string{"p"}, Prefixes: []string{"x"}, Interval: 5 * time.Minute, Timeout: 15 * time.Second}
	text := "project_ids:\n- p\nmetrics_prefixes:\n- x\nextra_filters: []\nrequest_interval: 5m0s\nrequest_offset: 0s\n" +
		"ingest_delay: false\ndrop_delegated_projects: false\ngcp_client_timeout: 15s\n"
	if got, want := hashArguments(a), fmt.Sprintf("%x", md5.Sum([]byte(text))); got != want {
		t.Errorf("hash %s; want %s", got, want)
	}
}
