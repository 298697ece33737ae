package components

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/reference"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

const (
	keyHeader  = `http_headers = {"X-Key" = ["hush"]}`
	tokenBlock = `oauth2 { client_id = "a"; client_secret = "hush"; token_url = "$URL" }`
	oneTarget  = `targets = [{__address__ = "$HOST"}]; forward_to = []; `
	fastScrape = oneTarget + `scrape_interval = "200ms"; scrape_timeout = "200ms"; `
	apiServer  = `client { api_server = "$URL"; ` + keyHeader + ` }`
	someUUID   = `"11111111-1111-1111-1111-111111111111"`
)

// redirectedClients has, by component type, arguments that send credentials to a server.
var redirectedClients = map[string][]string{
	"discovery.consul":      {`server = "$HOST"; token = "hush"`},
	"discovery.consulagent": {`server = "$HOST"; token = "hush"`},
	"discovery.docker":      {`host = "$URL"; ` + keyHeader},
	"discovery.dockerswarm": {`host = "$URL"; role = "nodes"; ` + keyHeader},
	"discovery.eureka":      {`server = "$URL"; ` + keyHeader, `server = "$URL"; ` + tokenBlock},
	"discovery.http":        {`url = "$URL"; ` + keyHeader, `url = "$URL?api_key=hush"`, `url = "$URL"; ` + tokenBlock},
	"discovery.kubelet":     {`url = "$URL"; ` + keyHeader},
	"discovery.kubernetes": {
		`role = "pod"; api_server = "$URL"; ` + keyHeader,
		`role = "node"; api_server = "$URL"; ` + keyHeader,
		`role = "pod"; kubeconfig_file = "$KUBECONFIG"`,
		`role = "node"; kubeconfig_file = "$KUBECONFIG"`,
	},
	"discovery.kuma":      {`server = "$URL"; refresh_interval = "20ms"`},
	"discovery.marathon":  {`servers = ["$URL"]; auth_token = "hush"`},
	"discovery.nomad":     {`server = "$URL"; ` + keyHeader},
	"discovery.openstack": {`identity_endpoint = "$URL/v3"; role = "instance"; region = "a"; userid = "a"; password = "hush"`},
	"discovery.puppetdb":  {`url = "$URL"; query = "a"`},
	"discovery.scaleway": {`api_url = "$URL"; role = "instance"; access_key = "SCWXXXXXXXXXXXXXXXXX"; ` +
		`project_id = ` + someUUID + `; secret_key = ` + someUUID},
	"discovery.uyuni": {`server = "$URL"; username = "a"; password = "hush"`},

	"loki.source.docker": {`host = "$URL"; targets = [{__meta_docker_container_id = "a"}]; forward_to = []; ` +
		`http_client_config { ` + keyHeader + ` }`},
	"loki.source.kubernetes_events": {`forward_to = []; ` + apiServer},
	"remote.kubernetes.configmap":   {`namespace = "a"; name = "b"; ` + apiServer},
	"remote.kubernetes.secret":      {`namespace = "a"; name = "b"; ` + apiServer},

	"prometheus.scrape": {fastScrape + keyHeader, fastScrape + `bearer_token = "hush"`},
	"pyroscope.scrape":  {oneTarget + `scrape_interval = "2s"; ` + keyHeader},

	"remote.http": {`url = "$URL"; headers = {"X-Key" = "hush"}`, `url = "$URL"; method = "POST"; body = "hush"`},
	"remote.s3":   {`path = "s3://a/b"; client { endpoint = "$URL"; key = "a"; secret = "hush"; region = "a"; use_path_style = true }`},

	"loki.write":                {`endpoint { url = "$URL"; headers = {"X-Key" = "hush"} }`},
	"prometheus.remote_write":   {`endpoint { url = "$URL"; bearer_token = "hush" }`},
	"otelcol.exporter.otlphttp": {`client { endpoint = "$URL"; headers = {"Authorization" = "hush"} }`},
	"otelcol.exporter.zipkin":   {`client { endpoint = "$URL" }`},
	"otelcol.auth.oauth2":       {`client_id = "a"; client_secret = "hush"; token_url = "$URL"`},
}

// feeders has the blocks through which OTLP reaches a component of redirectedClients.
var feeders = map[string]string{
	"loki.write": `otelcol.exporter.loki "a" { forward_to = [loki.write.a.receiver] }; ` + receiveOTLP("logs", "loki"),
	"prometheus.remote_write": `otelcol.exporter.prometheus "a" { forward_to = [prometheus.remote_write.a.receiver] }; ` +
		receiveOTLP("metrics", "prometheus"),
	"otelcol.exporter.otlphttp": receiveOTLP("traces", "otlphttp"),
	"otelcol.exporter.zipkin":   receiveOTLP("traces", "zipkin"),
	"otelcol.auth.oauth2": `otelcol.exporter.otlphttp "a" { client { endpoint = "$URL"; auth = otelcol.auth.oauth2.a.handler } }; ` +
		receiveOTLP("traces", "otlphttp"),
}

func receiveOTLP(signal, exporter string) string {
	return fmt.Sprintf(`otelcol.receiver.otlp "a" { http { endpoint = "$LISTEN" }; output { %s = [otelcol.exporter.%s.a.input] } }`, signal, exporter)
}

// sharedClients has the component types whose client is tested through another type, because their
// server has a fixed address, or they need more than one response to use it.
var sharedClients = map[string][]string{
	"discovery.eureka": {
		"discovery.aws", "discovery.azure", "discovery.digitalocean", "discovery.ec2", "discovery.hetzner",
		"discovery.ionos", "discovery.lightsail", "discovery.linode",
	},
	"loki.source.kubernetes_events": {
		"loki.source.kubernetes", "loki.source.podlogs", "prometheus.exporter.kube_state", "prometheus.operator.podmonitors",
		"prometheus.operator.probes", "prometheus.operator.scrapeconfigs", "prometheus.operator.servicemonitors",
	},
	"discovery.http": {"loki.rules.kubernetes", "mimir.alerts.kubernetes", "mimir.rules.kubernetes"},
	"loki.write":     {"pyroscope.write"},
}

func TestEveryHTTPClientIsTestedForRedirects(t *testing.T) {
	var shared []string
	for _, names := range sharedClients {
		shared = append(shared, names...)
	}

	isOfClient := func(a reference.Argument) bool { return a.Name == "follow_redirects" || a.Name == "token_url" }
	for _, kind := range All() {
		hasClient := slices.ContainsFunc(reference.Arguments(kind.Arguments(), func(reflect.Type) bool { return false }), isOfClient)
		if hasClient && redirectedClients[kind.Name] == nil && !slices.Contains(shared, kind.Name) {
			t.Errorf("add %s to redirectedClients", kind.Name)
		}
	}
}

func TestCredentialsFollowNoRedirectToAnotherOrigin(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}

	var running sync.WaitGroup // the cases mostly wait, so t.Parallel would allow too few at once
	for kind, variants := range redirectedClients {
		for _, arguments := range variants {
			config := fmt.Sprintf(`%s "a" { %s }; %s`, kind, arguments, feeders[kind])
			running.Go(func() { t.Run(kind, func(t *testing.T) { checkRedirects(t, config) }) })
		}
	}
	running.Wait()
}

// A rejectionLog notices the error of httpauth.CheckRedirect in a log.
type rejectionLog struct{ isSeen atomic.Bool }

func (l *rejectionLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(httpauth.ErrOtherOrigin.Error())) {
		l.isSeen.Store(true)
	}
	return len(line), nil
}

// checkRedirects runs a configuration whose server redirects each request to another port.
func checkRedirects(t *testing.T, config string) {
	var redirected, arrived atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived.Add(1) }))
	defer other.Close()
	redirect := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		redirected.Add(1)
		http.Redirect(w, r, other.URL+r.RequestURI, http.StatusTemporaryRedirect)
	})
	plain, secure := httptest.NewServer(redirect), httptest.NewTLSServer(redirect)
	defer plain.Close()
	defer secure.Close()

	dir := t.TempDir()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	content := fmt.Appendf(nil, `{current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}], users: [{name: a, user: {token: hush}}],
clusters: [{name: a, cluster: {server: %q, insecure-skip-tls-verify: true}}]}`, secure.URL)
	if err := os.WriteFile(kubeconfig, content, 0o600); err != nil {
		t.Fatal(err)
	}

	listen := fmt.Sprint("127.0.0.1:", testnet.ReservePort(t))
	values := strings.NewReplacer("$URL", plain.URL, "$HOST", plain.Listener.Addr().String(), "$KUBECONFIG", kubeconfig, "$LISTEN", listen)
	var log rejectionLog
	p := pipeline.New(pipeline.Config{Kinds: All(), Level: component.Experimental, Env: component.Env{
		Dir:      dir,
		Log:      slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Registry: prometheus.NewRegistry(),
		Self:     "node",
		View:     cell.New(owner.Alone("node")),
		Drain:    time.Millisecond,
	}})
	if err := p.Load(toSources(values.Replace(config))); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	defer running.Wait()
	defer cancel()

	for signal, format := range itemFormats {
		if strings.Contains(config, "output { "+signal) {
			const ids = `"traceId":"01020304050607080102030405060708","spanId":"0102030405060708",` // for Zipkin
			format = strings.Replace(format, `"spans":[{`, `"spans":[{`+ids, 1)
			item := fmt.Appendf(nil, format, "item", time.Now().UnixNano())
			waitUntil(t, "the receiver", func() bool { return postItem("http://"+listen+"/v1/"+signal, item) })
		}
	}

	// A component that does not log the error repeats its request.
	const repeated = 3
	waitUntil(t, "the requests of "+config, func() bool {
		return log.isSeen.Load() || redirected.Load() >= repeated || arrived.Load() > 0
	})
	cancel()
	running.Wait()
	if arrived.Load() > 0 {
		t.Errorf("%s follows the redirect", config)
	}
}
