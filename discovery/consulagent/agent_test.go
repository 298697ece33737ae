package consulagent

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
)

// serveFakeAgent responds like a Consul agent, including status 503 for an unhealthy service.
func serveFakeAgent(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("X-Consul-Token") != "secret" {
		http.Error(w, "ACL not found", http.StatusForbidden)
		return
	}
	switch r.URL.Path {
	case "/v1/agent/self":
		fmt.Fprint(w, `{"Config": {"Datacenter": "dc1", "NodeName": "n1"}, "Member": {"Addr": "10.0.0.1"}, "Meta": {"rack-no": "3"}}`)
	case "/v1/agent/services":
		fmt.Fprint(w, `{"web-1": {"Service": "web"}, "db-1": {"Service": "db"}, "gone-1": {"Service": "gone"}, "odd-1": {"Service": "top 5%"}}`)
	case "/v1/agent/health/service/name/web":
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `[{"AggregatedStatus": "critical", "Service": {"ID": "web-1", "Service": "web", "Port": 80, "Tags": ["a", "b"],
			"Meta": {"version": "2"}, "TaggedAddresses": {"lan": {"Address": "10.0.0.1", "Port": 80}}}}]`)
	case "/v1/agent/health/service/name/db":
		fmt.Fprint(w, `[{"AggregatedStatus": "passing", "Service": {"ID": "db-1", "Service": "db", "Address": "::1", "Port": 5432}}]`)
	default:
		http.NotFound(w, r)
	}
}

func discoverTargets(t *testing.T, c Config) ([]model.LabelSet, error) {
	t.Helper()
	srv := httptest.NewServer(http.HandlerFunc(serveFakeAgent))
	defer srv.Close()
	c.URL = srv.URL
	c.Separator = ","
	c.Every = time.Minute
	metrics := c.NewDiscovererMetrics(prometheus.NewRegistry(), nil)
	d, err := c.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.DiscardHandler), Metrics: metrics})
	if err != nil {
		t.Fatal(err)
	}
	return d.(*agentDiscoverer).listTargets(t.Context())
}

func TestServicesOfTheAgentAreFound(t *testing.T) {
	got, err := discoverTargets(t, Config{Token: "secret", Tags: []string{"b"}})
	want := []model.LabelSet{{
		"__address__": "10.0.0.1:80", "__meta_consulagent_address": "10.0.0.1", "__meta_consulagent_dc": "dc1",
		"__meta_consulagent_health": "critical", "__meta_consulagent_metadata_rack_no": "3", "__meta_consulagent_node": "n1",
		"__meta_consulagent_service": "web", "__meta_consulagent_service_address": "", "__meta_consulagent_service_id": "web-1",
		"__meta_consulagent_service_metadata_version": "2", "__meta_consulagent_service_port": "80",
		"__meta_consulagent_tagged_address_lan": "10.0.0.1:80", "__meta_consulagent_tags": ",a,b,",
	}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(err, diff)
	}
	got, err = discoverTargets(t, Config{Token: "secret", Services: []string{"db"}})
	if err != nil || len(got) != 1 || got[0]["__address__"] != "[::1]:5432" {
		t.Errorf("got %v %v", got, err)
	}
	if _, err := discoverTargets(t, Config{}); err == nil {
		t.Error("got no error for an invalid token")
	}
}
