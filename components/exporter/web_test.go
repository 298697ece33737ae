package exporter

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// writeConfigFile writes text to a file in a new directory, replacing DIR with that directory.
func writeConfigFile(t *testing.T, text string) (dir, file string) {
	t.Helper()
	dir = t.TempDir()
	file = filepath.Join(dir, "conf")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "DIR", dir)), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir, file
}

func TestApacheExportsServerMetrics(t *testing.T) {
	server, port := findProgram(t, "apache2", "apache2-bin"), strconv.Itoa(testnet.ReservePort(t))
	_, file := writeConfigFile(t, `
ServerName here
Listen 127.0.0.1:`+port+`
PidFile DIR/pid
ErrorLog DIR/log
Mutex file:DIR
User nobody
Group nogroup
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule status_module /usr/lib/apache2/modules/mod_status.so
ExtendedStatus On
<Location /server-status>
SetHandler server-status
</Location>
`)
	startServer(t, exec.Command(server, "-D", "FOREGROUND", "-f", file), newDialCheck("tcp", "127.0.0.1:"+port))
	e := startExporter(t, Apache(), `scrape_uri = "http://127.0.0.1:`+port+`/server-status?auto"`)
	if got := e.targets[0]["instance"]; got != "127.0.0.1:"+port {
		t.Errorf("instance %q", got)
	}
	e.scrape("", "apache_exporter_build_info", "apache_http_build_info", "apache_up 1", `apache_workers{state="busy"}`)
}

func TestDnsmasqExportsServerMetrics(t *testing.T) {
	server, port := findProgram(t, "dnsmasq", "dnsmasq-base"), strconv.Itoa(testnet.ReservePort(t))
	dir, leases := writeConfigFile(t, "1700000000 aa:bb:cc:dd:ee:ff 10.0.0.7 printer *\n")
	e := startExporter(t, Dnsmasq(), fmt.Sprintf("address = %q\nleases_file = %q\nexpose_leases = true", "127.0.0.1:"+port, leases))
	cmd := exec.Command(server, "--keep-in-foreground", "--port="+port, "--listen-address=127.0.0.1", "--bind-interfaces", "--no-resolv", "--no-hosts",
		"--conf-file=/dev/null", "--log-facility=-", "--pid-file="+filepath.Join(dir, "pid"), "--user=nobody")
	startServer(t, cmd, newDialCheck("tcp", "127.0.0.1:"+port))
	if got := e.targets[0]["instance"]; got != "127.0.0.1:"+port {
		t.Errorf("instance %q", got)
	}
	e.scrape("", "dnsmasq_exporter_build_info", "dnsmasq_cachesize 150", "dnsmasq_leases 1", `dnsmasq_lease_expiry{client_id="*",computer_name="printer"`)
}

func TestSquidExportsServerMetrics(t *testing.T) {
	server, port := findProgram(t, "squid", "squid"), strconv.Itoa(testnet.ReservePort(t))
	_, file := writeConfigFile(t, `
http_port 127.0.0.1:`+port+`
visible_hostname here
pid_filename none
access_log none
cache_log DIR/log
cache_store_log none
coredump_dir DIR
netdb_filename none
pinger_enable off
shutdown_lifetime 0 seconds
http_access allow localhost manager
http_access deny all
`)
	startServer(t, exec.Command(server, "-N", "-f", file), newDialCheck("tcp", "127.0.0.1:"+port))
	startExporter(t, Squid(), `address = "127.0.0.1:`+port+`"`).scrape("", "squid_exporter_build_info", `squid_up{host="127.0.0.1"} 1`, "squid_client_http_requests_total",
		"squid_build_info", "squid_HTTP_Requests_All_50 ")
}

// startJSONServer serves texts by path, and "{}" for all other paths.
func startJSONServer(t *testing.T, texts map[string]string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, ok := texts[r.URL.Path]
		if !ok {
			text = "{}"
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, text)
	}))
	t.Cleanup(s.Close)
	return s
}

func TestConsulExportsServerMetrics(t *testing.T) {
	s := startJSONServer(t, map[string]string{
		"/v1/status/peers": `["10.0.0.1:8300"]`, "/v1/status/leader": `"10.0.0.1:8300"`, "/v1/catalog/nodes": `[{"Node": "a"}]`,
		"/v1/agent/members": `[]`, "/v1/catalog/services": `{"web": []}`, "/v1/health/state/any": `[]`,
		"/v1/health/service/web": `[{"Node": {"Node": "a"}, "Service": {"ID": "web1", "Service": "web", "Tags": ["x"]}, "Checks": []}]`,
		"/v1/kv/conf":            `[{"Key": "conf/n", "Value": "Nw=="}]`,
	})
	e := startExporter(t, Consul(), fmt.Sprintf("server = %q\nkv_prefix = \"conf\"\ntimeout = \"10s\"", s.URL))
	if got, want := e.targets[0]["instance"], s.Listener.Addr().String(); got != want {
		t.Errorf("instance %q; want %q", got, want)
	}
	e.scrape("", "consul_up 1", "consul_raft_peers 1", `consul_catalog_service_node_healthy{node="a",service_id="web1",service_name="web"} 1`, `consul_catalog_kv{key="conf/n"} 7`)
}

// The first scrape already has the cluster name.
func TestElasticsearchExportsServerMetrics(t *testing.T) {
	if underRace {
		t.Skip("elasticsearch_exporter writes the cluster's name, a pointer, while it is read")
	}
	s := startJSONServer(t, map[string]string{
		"/":                `{"name": "n", "cluster_name": "logs", "version": {"number": "8.1.0", "lucene_version": "9.0.0"}}`,
		"/_cluster/health": `{"cluster_name": "logs", "status": "green", "number_of_nodes": 1}`,
		"/_all/_stats":     `{"indices": {"web": {"primaries": {"docs": {"count": 7}}}}}`,
		"/_cat/shards":     `[{"index": "web", "shard": "0", "state": "STARTED", "node": "n"}]`,
	})
	e := startExporter(t, Elasticsearch(), fmt.Sprintf("address = %q\nindices = true\nsnapshots = true\nslm = true\ncluster_settings = true", s.URL))
	e.scrape("", "elasticsearch_exporter_build_info", `elasticsearch_cluster_health_number_of_nodes{cluster="logs"} 1`,
		`elasticsearch_indices_docs_primary{cluster="logs",index="web"} 7`, `elasticsearch_version{`)
	e.update(fmt.Sprintf("address = %q", s.URL))
	if page := e.scrape("", "elasticsearch_cluster_health_status"); strings.Contains(page, "elasticsearch_indices_docs") {
		t.Error("index metrics are exported although they are disabled")
	}
}

func TestElasticsearchReportsTheStatusOfEachEndpoint(t *testing.T) {
	if underRace {
		t.Skip("elasticsearch_exporter writes the cluster's name, a pointer, while it is read")
	}
	s := startJSONServer(t, map[string]string{
		"/":                    `{"name": "n", "cluster_name": "logs", "version": {"number": "8.1.0", "lucene_version": "9.0.0"}}`,
		"/_cluster/health":     `{"cluster_name": "logs", "status": "green"}`,
		"/_nodes/_local/stats": `{"nodes":`,
		"/_all/_stats":         `{"indices": {"web": {}}}`,
		"/_alias":              `{"web": {"aliases": {"current": {}}}}`,
		"/_cat/shards":         `[]`,
	})
	e := startExporter(t, Elasticsearch(), fmt.Sprintf("address = %q\nindices = true", s.URL))
	e.scrape("", "elasticsearch_cluster_health_up 1", "elasticsearch_cluster_health_json_parse_failures 0",
		"elasticsearch_node_stats_up 0", "elasticsearch_node_stats_json_parse_failures 1", `elasticsearch_indices_aliases{alias="current"`)
	s.Close()
	e.scrape("", "elasticsearch_cluster_health_up 0", "elasticsearch_cluster_health_json_parse_failures 0", "elasticsearch_cluster_health_total_scrapes 2")
}

func TestGitHubExportsRepositoryMetrics(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"Limit", "Remaining", "Reset"} {
			w.Header().Set("X-RateLimit-"+name, "60")
		}
		switch {
		case r.Header.Get("Authorization") != "token hush":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/repos/me/it":
			fmt.Fprint(w, `{"name": "it", "owner": {"login": "me"}, "stargazers_count": 7}`)
		default:
			fmt.Fprint(w, "[]")
		}
	}))
	defer s.Close()
	e := startExporter(t, GitHub(), fmt.Sprintf("api_url = %q\nrepositories = [\"me/it\"]\napi_token = \"hush\"", s.URL))
	e.scrape("", `github_repo_stars{`, "github_rate_remaining 60", "github_exporter_build_info")
}
