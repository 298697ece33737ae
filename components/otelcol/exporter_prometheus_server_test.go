package otelcol

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

// pageClient uses a new connection for each request, so that it notices a closed port.
var pageClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// fetchPage returns the status and the body of a response, or the error, as text.
func fetchPage(client *http.Client, url string) string {
	resp, err := client.Get(url)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()

	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

// awaitPage waits until the result of fetchPage contains want, and returns it.
func awaitPage(t *testing.T, client *http.Client, url, want string) (page string) {
	t.Helper()
	waitFor(t, func() bool {
		page = fetchPage(client, url)
		return strings.Contains(page, want)
	}, func() string { return fmt.Sprintf("%s lacks %q: %s", url, want, page) })
	return page
}

// occupyPort listens on addr until the test ends, or the listener is closed.
func occupyPort(t *testing.T, addr any) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr.(string))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func newTLSClient(cert testcert.Certificate) *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: cert.NewClientConfig()}}
}

// buildServerConfig returns a receiver at in, which sends to an exporter at out.
func buildServerConfig(in, out any, label, arguments string) string {
	return strings.ReplaceAll(fmt.Sprintf(`
otelcol.receiver.otlp "in" { http { endpoint = %q }; output { metrics = [otelcol.exporter.prometheus_server.%s.input] } }
otelcol.exporter.prometheus_server %[2]q { endpoint = %q; %s }`, in, label, out, arguments), "; ", "\n")
}

var soldCarts = `{"resourceMetrics": [{"resource": {"attributes": [` + attributeJSON("service.name", "shop") + `]},
	"scopeMetrics": [{"scope": {"name": "lib"}, "metrics": [{"name": "carts.sold", "sum": {"isMonotonic": true,
	"aggregationTemporality": 2, "dataPoints": [{"asInt": "7", "timeUnixNano": "5000000000"}]}}]}]}]}`

func TestPrometheusServerAppliesItsArguments(t *testing.T) {
	f := func(arguments, want string) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			addrs := reserveAddrs(t, 2)
			startNode(t, t.TempDir(), buildServerConfig(addrs[0], addrs[1], "x", arguments))

			postJSON(t, addrs[0], "metrics", soldCarts)
			awaitPage(t, pageClient, fmt.Sprint("http://", addrs[1], "/metrics"), want)
		})
	}

	const plain = "without_scope_info = true; "
	f("", `otel_scope_name="lib"`)
	f(plain+`sending_queue { queue_size = 1 }`, "\ncarts_sold_total{job=\"shop\"} 7\n")
	f(plain+`namespace = "eu"; const_labels = {a = "b"}; send_timestamps = true`, `eu_carts_sold_total{a="b",job="shop"} 7 5000`)
	f(plain+`resource_to_telemetry_conversion { enabled = true }`, `carts_sold_total{job="shop",service_name="shop"} 7`)
	f(plain+`resource_to_telemetry_conversion { enabled = true; exclude_service_attributes = true }`, `carts_sold_total{job="shop"} 7`)
	f(plain+`resource_constant_labels { included = ["service.*"] }`, `carts_sold_total{job="shop",service_name="shop"} 7`)
	f(plain+`add_metric_suffixes = false`, `carts_sold_total{job="shop"} 7`) // upstream ignores it
	f(plain+`translation_strategy = "UnderscoreEscapingWithoutSuffixes"`, `carts_sold{job="shop"} 7`)
}

func TestPrometheusServerKeepsCollidingAttributes(t *testing.T) {
	f := func(arguments, name, want string) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			addrs := reserveAddrs(t, 2)
			startNode(t, t.TempDir(), buildServerConfig(addrs[0], addrs[1], "x", arguments))

			point := `"attributes": [` + attributeJSON("a_b", "1") + "," + attributeJSON(name, "own") + `], "asInt"`
			postJSON(t, addrs[0], "metrics", strings.Replace(soldCarts, `"asInt"`, point, 1))
			awaitPage(t, pageClient, fmt.Sprint("http://", addrs[1], "/metrics"), want)
		})
	}

	const plain = "without_scope_info = true; "
	f(plain, "job", `{a_b="1",exported_job="own",job="shop"} 7`)
	f(plain, "a.b", `{a_b="1",exported_a_b="own",job="shop"} 7`)
	f(plain, "__a", `{a_b="1",exported___a="own",job="shop"} 7`)
	f("", "otel.scope.name", `exported_otel_scope_name="own",job="shop",otel_scope_name="lib"`)
	f(plain+`const_labels = {env = "prod"}`, "env", `{a_b="1",env="prod",exported_env="own",job="shop"} 7`)
	f(plain+`resource_constant_labels { excluded = ["host.*"] }`, "service.name", `exported_service_name="own",job="shop",service_name="shop"} 7`)
}

func TestPrometheusServerCountsWhatItCannotServe(t *testing.T) {
	addrs := reserveAddrs(t, 2)
	n := startNode(t, t.TempDir(), buildServerConfig(addrs[0], addrs[1], "x", ""))

	postJSON(t, addrs[0], "metrics", `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [
		{"name": "m", "gauge": {"dataPoints": [{"asInt": "1"}]}},
		{"name": "m", "summary": {"dataPoints": [{"count": "1"}]}}]}]}]}`)
	for range 3 {
		awaitPage(t, pageClient, fmt.Sprint("http://", addrs[1], "/metrics"), "# TYPE m ")
	}

	query := accounting.Query{Component: prometheusServerName + ".x"}
	if got := fmt.Sprintf("%+v", n.ListBalances(query)); !strings.Contains(got, "cannot serve a series") {
		t.Errorf("the balances have no error: %s", got)
	}
}

func TestPrometheusServerServesExponentialHistogramsWithoutASum(t *testing.T) {
	addrs := reserveAddrs(t, 2)
	startNode(t, t.TempDir(), buildServerConfig(addrs[0], addrs[1], "x", "without_scope_info = true"))

	postJSON(t, addrs[0], "metrics", `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "m", "exponentialHistogram":
		{"aggregationTemporality": 2, "dataPoints": [{"count": "3", "zeroCount": "3", "timeUnixNano": "5000000000"}]}}]}]}]}`)
	awaitPage(t, pageClient, fmt.Sprint("http://", addrs[1], "/metrics"), "m_sum 0\nm_count 3\n")
}

func TestPrometheusServerExpiresSeriesAndCountsThemAsDelivered(t *testing.T) {
	addrs := reserveAddrs(t, 2)
	n := startNode(t, t.TempDir(), buildServerConfig(addrs[0], addrs[1], "x", `metric_expiration = "1ms"`))
	postJSON(t, addrs[0], "metrics", soldCarts)

	var page string
	waitFor(t, func() bool {
		page = fetchPage(pageClient, fmt.Sprint("http://", addrs[1], "/metrics"))
		return page == "200 "
	}, func() string { return "the page is not empty: " + page })

	signals := accounting.SumSignals(n.ListBalances(accounting.Query{}), time.Now(), n.IsRelay)
	if len(signals) != 1 || signals[0].Counts != (accounting.Throughput[int64]{In: 1, Delivered: 1}) {
		t.Errorf("got %+v; want one delivered item", signals)
	}
	if findings := n.Diagnose(); len(findings) > 0 {
		t.Errorf("got the findings %+v", findings)
	}
}

func TestPrometheusServerSurvivesReloads(t *testing.T) {
	addrs := reserveAddrs(t, 3)
	in := addrs[0]
	first, second := fmt.Sprint("http://", addrs[1], "/metrics"), fmt.Sprint("http://", addrs[2], "/metrics")
	n := startNode(t, t.TempDir(), buildServerConfig(in, addrs[1], "x", ""))
	awaitNewSeries := func(url, name string) {
		t.Helper()
		waitFor(t, func() bool {
			postJSON(t, in, "metrics", soldCarts)
			return strings.Contains(fetchPage(pageClient, url), "\n"+name)
		}, func() string { return url + " lacks " + name })
	}
	awaitNewSeries(first, "carts_sold")

	// An unchanged exporter keeps its series.
	n.load(buildServerConfig(in, addrs[1], "x", "") + "\notelcol.exporter.debug \"other\" { }")
	n.awaitHealth("otelcol.exporter.debug.other", kinds.Healthy, "running")
	awaitPage(t, pageClient, first, "carts_sold")

	// The port stays open when another argument changes.
	n.load(buildServerConfig(in, addrs[1], "x", `namespace = "eu"`))
	for range 20 {
		dialOnce(t, addrs[1])
	}
	awaitNewSeries(first, "eu_carts_sold")

	// The old arguments apply while the new port is in use.
	other := occupyPort(t, addrs[2])
	n.load(buildServerConfig(in, addrs[2], "x", ""))
	n.awaitHealth(prometheusServerName+".x", kinds.Unhealthy, "address already in use")
	awaitPage(t, pageClient, first, "eu_carts_sold")

	other.Close()
	awaitNewSeries(second, "carts_sold")
	awaitPage(t, pageClient, first, "connection refused")

	// The port moves to a component with another label.
	n.load(buildServerConfig(in, addrs[2], "y", `namespace = "us"`))
	awaitNewSeries(second, "us_carts_sold")
}

func dialOnce(t *testing.T, addr any) {
	t.Helper()
	conn, err := net.Dial("tcp", addr.(string))
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}

func TestPrometheusServerUsesTLSAndAuthentication(t *testing.T) {
	addrs := reserveAddrs(t, 2)
	cert := testcert.New("server")
	arguments := fmt.Sprintf(`auth = otelcol.auth.basic.x.handler; tls { cert_pem = %q; key_pem = %q }`, cert.CertPEM, cert.KeyPEM)
	startNode(t, t.TempDir(), buildServerConfig(addrs[0], addrs[1], "x", arguments)+`
otelcol.auth.basic "x" {
	username = "u"
	password = "p"
}`)
	postJSON(t, addrs[0], "metrics", soldCarts)

	awaitPage(t, newTLSClient(cert), fmt.Sprint("https://", addrs[1], "/metrics"), "401 ")
	awaitPage(t, newTLSClient(cert), fmt.Sprint("https://u:p@", addrs[1], "/metrics"), "carts_sold")
}

func TestIgnoredMetricSuffixesCauseAWarning(t *testing.T) {
	k := indexKinds()[prometheusServerName]
	f := func(arguments string, want int) {
		t.Helper()
		file, err := parser.ParseFile("test", []byte(arguments))
		if err != nil {
			t.Fatal(err)
		}

		args := reflect.New(k.schema().typ)
		if err := vm.New(file).Evaluate(nil, args.Interface()); err != nil {
			t.Fatal(err)
		}
		if got := k.toComponentKind().Lint(args.Elem().Interface()); len(got) != want {
			t.Errorf("%s: got %v; want %d warnings", arguments, got, want)
		}
	}

	f("add_metric_suffixes = false", 1)
	f("add_metric_suffixes = true", 0)
	f("add_metric_suffixes = false\ntranslation_strategy = \"NoTranslation\"", 0)
}

func TestServersRejectUnusableArguments(t *testing.T) {
	f := func(kind, arguments, want string) {
		t.Helper()
		text := strings.ReplaceAll(fmt.Sprintf(`otelcol.%s "x" { %s }`, kind, arguments), "; ", "\n")
		err := pipeline.Validate(pipeline.Config{Kinds: Kinds()}, map[string][]byte{"a.alloy": []byte(text)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", text, err, want)
		}
	}

	f("exporter.prometheus_server", ``, "endpoint: it is required")
	f("exporter.prometheus_server", `endpoint = "localhost"`, "has no port")
	f("exporter.prometheus_server", `endpoint = ":8889"; metric_expiration = "0s"`, "must be positive")
	f("exporter.prometheus_server", `endpoint = ":8889"; translation_strategy = "x"`, "invalid translation_strategy")
	f("extension.health_check", `path = "health"`, "must start with a slash")
	f("extension.health_check", `tls { cert_pem = "x" }`, "exactly one of key_pem and key_file")
	f("extension.pprof", `endpoint = ""`, "has no port")
	f("extension.telemetry", `endpoint = "localhost:"`, "has no port")
}
