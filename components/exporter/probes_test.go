package exporter

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// buildQuery returns the query string for the __param_ labels of a target.
func buildQuery(target map[string]string) string {
	q := url.Values{}
	for name, value := range target {
		if param, ok := strings.CutPrefix(name, "__param_"); ok {
			q.Set(param, value)
		}
	}
	return "?" + q.Encode()
}

// Each configured target is exported, with its address and module as parameters.
func TestBlackboxProbesTargets(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			http.NotFound(w, r)
		}
	}))
	defer site.Close()
	e := startExporter(t, Blackbox(), fmt.Sprintf(`config = "{modules: {http_2xx: {prober: http}, ping: {prober: tcp, timeout: 5s}}}"
		target {
			name    = "up"
			address = %[1]q
			labels  = {env = "dev", instance = "mine"}
		}
		target {
			name    = "missing"
			address = "%[1]s/nothing"
			module  = "http_2xx"
		}`, site.URL))
	if len(e.targets) != 2 {
		t.Fatalf("targets %v", e.targets)
	}
	want := map[string]string{
		"__address__":           "divvy.internal:12345",
		"__scheme__":            "http",
		"__metrics_path__":      "/api/v0/component/prometheus.exporter.blackbox.a/metrics",
		"__meta_component_name": "prometheus.exporter.blackbox",
		"__meta_component_id":   "prometheus.exporter.blackbox.a",
		"job":                   "integrations/blackbox/up",
		"instance":              "prometheus.exporter.blackbox.a",
		"env":                   "dev",
		"__param_target":        site.URL,
	}
	if diff := cmp.Diff(want, e.targets[0]); diff != "" {
		t.Error(diff)
	}
	e.scrape(buildQuery(e.targets[0]), "probe_success 1", "probe_http_status_code 200")
	e.scrape(buildQuery(e.targets[1]), "probe_success 0", "probe_http_status_code 404")

	e.update(fmt.Sprintf(`config = "{modules: {ping: {prober: tcp}}}"
		targets = [{name = "a", address = %q, module = "ping", team = "b"}, {name = "c", __address__ = "x:1"}]`, site.Listener.Addr()))
	if len(e.targets) != 2 || e.targets[0]["team"] != "b" || e.targets[1]["__param_target"] != "x:1" || e.targets[0]["name"] != "" {
		t.Errorf("targets %v", e.targets)
	}
	e.scrape(buildQuery(e.targets[0]), "probe_success 1")
	e.update(`config = "modules: {}"`)
	if e.targets != nil {
		t.Errorf("got targets %v; want none", e.targets)
	}
}

func TestSNMPTargetsFromAListHaveAlloysLabels(t *testing.T) {
	got := startExporter(t, SNMP(), `targets = [{name = "a", address = "127.0.0.1:1", target = "x", site = "b"}]`).targets[0]
	if got["__param_name"] != "a" || got["target"] != "" || got["site"] != "b" {
		t.Errorf("target %v", got)
	}
}

func TestSNMPQueriesDevices(t *testing.T) {
	server := findProgram(t, "snmpd", "snmpd")
	dir := t.TempDir()
	settings := filepath.Join(dir, "snmpd.conf")
	if err := os.WriteFile(settings, []byte("rocommunity public 127.0.0.1\nrocommunity hush 127.0.0.1\nsysLocation here\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	address := testnet.ReserveAddr(t)

	e := startExporter(t, SNMP(), fmt.Sprintf(`config = "{auths: {own: {community: hush, version: 2}}}"
		config_merge_strategy = "merge"
		target "device" {
			address     = %[1]q
			module      = "system,if_mib"
			walk_params = "quick"
			labels      = {site = "a"}
		}
		target "other" {
			address = %[1]q
			auth    = "own"
			module  = "system"
		}
		walk_param "quick" {
			retries = 0
			timeout = "1s"
		}`, address))
	device := e.targets[0]
	if device["job"] != "integrations/snmp/device" || device["__param_target"] != address || device["site"] != "a" || device["__param_walk_params"] != "quick" {
		t.Errorf("target %v", device)
	}
	if w := e.get(buildQuery(device)); w.Code != http.StatusInternalServerError {
		t.Errorf("an unreachable device gives status %d", w.Code)
	}
	started := time.Now()
	cmd := exec.Command(server, "-f", "-C", "-c", settings, "-Lo", "-I", "system_mib,ifTable,ifXTable", "udp:"+address)
	cmd.Env = append(os.Environ(), "SNMP_PERSISTENT_DIR="+dir)
	startServer(t, cmd, func() error {
		if w := e.get(buildQuery(e.targets[1])); w.Code != http.StatusOK {
			return fmt.Errorf("status %d after %s: %s", w.Code, time.Since(started), w.Body)
		}
		return nil
	})
	e.scrape(buildQuery(device), "sysUpTime ", `snmp_collection_duration_seconds_count{module="system"} 1`, "snmp_packets_total ", "snmp_packet_retries_total 0",
		`snmp_packet_duration_seconds_bucket{le="0.0001"}`, "snmp_request_in_flight 0", "snmp_unexpected_pdu_type_total 0",
		`ifHCInOctets{ifAlias="",ifDescr="lo",ifIndex="1",ifName="lo"}`)
	if w := e.get("?target=x&module=none"); w.Code != http.StatusBadRequest {
		t.Errorf("an unknown module gives status %d", w.Code)
	}
}
