package exporter

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A fuzzedExporter is a running exporter and its server.
type fuzzedExporter struct {
	exporter *testExporter
	server   *fuzztest.Server
	want     string // the start of a line in a scrape with valid responses
}

// startFuzzedExporter runs an exporter for arguments in which URL and HOST stand for the server.
// Routes are pairs of pattern and body.
func startFuzzedExporter(f *testing.F, kind component.Kind, arguments, want string, routes ...string) fuzzedExporter {
	var list []fuzztest.Route
	for i := 0; i < len(routes); i += 2 {
		list = append(list, fuzztest.Route{Pattern: routes[i], Body: routes[i+1]})
	}
	server := fuzztest.StartServer(f, list...)
	arguments = strings.NewReplacer("URL", fmt.Sprintf("%q", server.URL), "HOST", fmt.Sprintf("%q", strings.TrimPrefix(server.URL, "http://")), "; ", "\n").Replace(arguments)
	e := startExporterWithLog(f, kind, arguments, slog.New(slog.DiscardHandler))
	e.scrape("", want)
	return fuzzedExporter{e, server, want}
}

// An invalid response may fail its scrape, but must not end the process or fail the next scrape.
// The first argument of an input selects the exporter, so a new one belongs at the end of the list.
func FuzzServerResponse(f *testing.F) {
	// These two collectors have a data race on the name of the cluster.
	indices := fmt.Sprintf("indices = %t; shards = %[1]t", !underRace)
	exporters := []fuzzedExporter{
		startFuzzedExporter(f, Apache(), `scrape_uri = URL`, "apache_up 1",
			"/", "ServerVersion: Apache/2.4.62 (Debian)\nServerMPM: event\nServer Built: x\nLoad1: 0.5\nTotal Accesses: 3\nTotal kBytes: 1\nCPUUser: .01\n"+
				"Uptime: 5\nBusyWorkers: 1\nConnsTotal: 0\nProxyBalancer[0]Name: b\nProxyBalancer[0]Worker[0]Name: w\nProxyBalancer[0]Worker[0]Sent: 1K\nScoreboard: _W.\n"),
		startFuzzedExporter(f, Consul(), `server = URL; kv_prefix = "conf"; timeout = "1m"`, "consul_catalog_service_node_healthy{",
			"/status/peers", `["10.0.0.1:8300"]`, "/status/leader", `"10.0.0.1:8300"`, "/catalog/nodes", `[{"Node":"a"}]`,
			"/agent/members", `[{"Name":"a","Status":1,"Tags":{"dc":"a"}}]`, "/catalog/services", `{"web":["x"]}`,
			"/health/state/", `[{"Node":"a","CheckID":"c","Status":"passing"},{"Node":"a","CheckID":"d","ServiceID":"web1","ServiceName":"web"}]`,
			"/health/service/", `[{"Node":{"Node":"a"},"Service":{"ID":"web1","Service":"web","Tags":["x"]},"Checks":[{"Status":"passing"}]}]`,
			"/kv/", `[{"Key":"conf/n","Value":"Nw=="}]`),
		startFuzzedExporter(f, Elasticsearch(), `address = URL; timeout = "1m"; snapshots = true; slm = true; cluster_settings = true; `+
			`indices_settings = true; data_stream = true; `+indices, "elasticsearch_cluster_health_number_of_nodes{",
			"/_cluster/health", `{"cluster_name":"logs","status":"green","number_of_nodes":1}`,
			"/_cluster/settings", `{"defaults":{"cluster":{"max_shards_per_node":"1000","routing":{"allocation":{"enable":"all","disk":{"watermark":{"low":"85%","high":"10gb"}}}}}}}`,
			"/_nodes/", `{"cluster_name":"logs","nodes":{"i":{"name":"n","host":"h","roles":["master"],"jvm":{"gc":{"collectors":{"young":{}}}},"fs":{"data":[{"path":"/"}]}}}}`,
			"/_all/_stats", `{"indices":{"web":{"primaries":{"docs":{"count":7}},"shards":{"0":[{"routing":{"node":"n","primary":true},"docs":{"count":1}}]}}}}`,
			"/_all/_settings", `{"web":{"settings":{"index":{"number_of_replicas":"1","creation_date":"1","blocks":{"read_only_allow_delete":"true"}}}}}`,
			"/_alias", `{"web":{"aliases":{"a":{}}}}`, "/_cat/shards", `[{"index":"web","shard":"0","state":"STARTED","node":"n"}]`,
			"/_snapshot/", `{"snapshots":[{"snapshot":"s","state":"SUCCESS","version":"8","indices":["web"]}]}`, "/_snapshot", `{"r":{"type":"fs"}}`,
			"/_slm/stats", `{"retention_runs":1,"policy_stats":[{"policy":"p"}]}`, "/_slm/status", `{"operation_mode":"RUNNING"}`,
			"/_data_stream", `{"data_streams":[{"data_stream":"d","backing_indices":1}]}`,
			"/", `{"name":"n","cluster_name":"logs","version":{"number":"8.1.0","lucene_version":"9.0.0"}}`),
		startFuzzedExporter(f, Squid(), `address = HOST`, "squid_client_http_requests_total",
			"/counters", "sample_time = 1.5 (Sat)\nclient_http.requests = 3\n", "/service_times", "Service Time Percentiles:\n\tHTTP Requests (All):  5%   0.1  0.2\n",
			"/info", "Squid Object Cache: Version 6.1\n\tHits as % of all requests:\t5min: 0.0%, 60min: 0.0%\n\tUP Time:\t1.5 seconds\n\t 52 StoreEntries\n"),
		startFuzzedExporter(f, newFuzzedGitHub(f), `api_url = URL; repositories = ["me/it"]; users = ["me"]`, "github_repo_stars{",
			"/releases", `[{"name":"v1","tag_name":"v1","assets":[{"name":"a","size":1,"download_count":2,"created_at":"2026"}]}]`,
			"/pulls", `[{"url":"u","user":{"login":"me"}}]`, "/users/", `[{"name":"other","owner":{"login":"me"},"fork":true}]`,
			"/repos/", `{"name":"it","owner":{"login":"me"},"license":{"key":"mit"},"language":"Go","stargazers_count":7}`),
		startFuzzedExporter(f, newFuzzedGCP(), `url = URL`, "stackdriver_r_a_up{",
			"/metricDescriptors", `{"metricDescriptors":[{"name":"n","type":"a/up","unit":"s","metadata":{"ingestDelay":"1s"}}]}`,
			"/timeSeries", `{"timeSeries":[`+encodeGCPSeries("a/up", "GAUGE", "DOUBLE", `"doubleValue":7`)+","+
				encodeGCPSeries("a/on", "GAUGE", "BOOL", `"boolValue":true`)+","+encodeGCPSeries("a/n", "DELTA", "INT64", `"int64Value":"1"`)+","+
				encodeGCPSeries("a/d", "DELTA", "DISTRIBUTION", `"distributionValue":{"count":"1","bucketCounts":["1"],`+
					`"bucketOptions":{"exponentialBuckets":{"numFiniteBuckets":2,"growthFactor":2,"scale":1}}}`)+"]}"),
		startFuzzedExporter(f, newFuzzedAzure(), `url = URL`, "azure_egress_total_bytes{",
			"/Microsoft.ResourceGraph/", `{"data":[{"id":"/subscriptions/s/resourceGroups/g/providers/p/t/a","tags":{"owner":"me"}}]}`,
			"/metrics", `{"value":[{"name":{"value":"Egress"},"unit":"Bytes","timeseries":[{"metadatavalues":[{"name":{"value":"api"},"value":"get"}],`+
				`"data":[{"timeStamp":"2026-01-02T03:04:05Z","total":7}]}]}]}`,
			"/subscriptions/", `{"displayName":"Shop"}`),
	}
	for i, e := range exporters {
		for j, route := range e.server.Routes {
			f.Add(uint8(i), uint8(j), []byte(route.Body))
		}
	}
	f.Fuzz(func(t *testing.T, exporter, route uint8, body []byte) {
		e := fuzztest.Pick(exporters, exporter)
		restore := e.server.Replace(route, body)
		fuzztest.CheckAllocation(t, len(body), func() { e.exporter.get("") })
		restore()
		if w := e.exporter.get(""); !strings.Contains(w.Body.String(), "\n"+e.want) {
			t.Errorf("the next scrape has the status %d and no line %s", w.Code, e.want)
		}
	})
}
