package e2e

import (
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// From a Prometheus configuration, divvy produces the same series as the Prometheus agent. Targets
// echo the request in labels, so the client settings are compared too.
func TestPrometheusConfigurationsMakeTheSameSeries(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/prometheus.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, doc := range strings.Split(string(text), "\n---\n")[1:] {
		name, config, _ := strings.Cut(strings.TrimPrefix(doc, "# "), "\n")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			paceStart(1) // Prometheus
			checkSameSeries(t, config)
		})
	}
}

// checkSameSeries runs config with Prometheus and with divvy.
func checkSameSeries(t *testing.T, config string) {
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	theirs := testbed.NewReceiver(testbed.ReceiverConfig{Record: true})
	sink := fx.serve(fx.host+":29010", theirs)
	t.Cleanup(func() { sink.Close() })
	page := httptest.NewServer(http.HandlerFunc(serveEchoTarget))
	t.Cleanup(page.Close)
	secure := httptest.NewTLSServer(http.HandlerFunc(serveEchoTarget))
	t.Cleanup(secure.Close)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"secret":       "from a file\n",
		"ca.pem":       string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})),
		"targets.yml":  "- targets: [" + page.Listener.Addr().String() + "]\n  labels: {of: yaml}\n",
		"targets.json": `[{"targets": ["` + page.Listener.Addr().String() + `"], "labels": {"of": "json"}}]`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(config, "global:") {
		config = "global: {scrape_interval: 1s}\n" + config
	}
	if !strings.Contains(config, "remote_write:") {
		config += "\nremote_write: [{url: WRITE}]\n"
	}
	file := func(name string, port int) string {
		text := strings.NewReplacer("TARGET", page.Listener.Addr().String(), "TLS_TARGET", secure.Listener.Addr().String(), "DIR", dir,
			"WRITE", fmt.Sprintf("http://%s:%d/api/v1/write", fx.host, port)).Replace(config)
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	agent := exec.Command(buildProgram(t, prometheusProgram), "--agent", "--log.level=warn", "--web.listen-address="+fx.host+":29090",
		"--storage.agent.path="+filepath.Join(dir, "agent"), "--config.file="+file("theirs.yml", 29010))
	agent.Env = append(os.Environ(), "ZONE=west")
	log := &strings.Builder{}
	agent.Stdout, agent.Stderr = log, log
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		agent.Process.Kill()
		agent.Wait()
		if t.Failed() {
			t.Logf("log of Prometheus:\n%s\nconfiguration:\n%s", log, config)
		}
	})
	d := fx.newDivvy()
	text, err := os.ReadFile(file("ours.yml", 29009))
	if err != nil {
		t.Fatal(err)
	}
	d.configure(string(text))
	d.args, d.env = []string{"--config.format=prometheus"}, []string{"ZONE=west"}
	d.start()

	diff := ""
	for range 40 { // the first series to arrive may be incomplete
		fx.wait(500 * time.Millisecond)
		want, got := listScrapedSeries(theirs), listScrapedSeries(fx.receiver)
		if diff = cmp.Diff(want, got); len(want) > 0 && diff == "" {
			return
		}
	}
	t.Errorf("Prometheus (-) and divvy (+) produce different series:\n%s", diff)
}

// listScrapedSeries returns the names of the series with at least two samples.
func listScrapedSeries(r *testbed.Receiver) []string {
	all := r.Series()
	maps.DeleteFunc(all, func(_ string, points []testbed.Point) bool { return len(points) < 2 })
	return slices.Sorted(maps.Keys(all))
}

// serveEchoTarget serves metrics whose labels echo the request. It also serves discovery and
// tokens.
func serveEchoTarget(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/sd":
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `[{"targets": [%q], "labels": {"from": "sd", "asked": %q}}]`, r.Host, r.Header.Get("Authorization"))
		return
	case "/token":
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, r.FormValue("scope")+" "+r.FormValue("audience"))
		return
	case "/moved":
		http.Redirect(w, r, "/there", http.StatusFound)
		return
	case "/untyped":
		w.Header().Set("Content-Type", "")
	case "/dots":
		w.Header().Set("Content-Type", "text/plain; version=1.0.0; escaping=allow-utf-8")
		if !strings.Contains(r.Header.Get("Accept"), "allow-utf-8") {
			w.Header().Set("Content-Type", "text/plain; version=1.0.0; escaping=underscores")
			fmt.Fprint(w, "http_requests 1\n")
			return
		}
		fmt.Fprint(w, "{\"http.requests\",\"in.unit\"=\"x\"} 1\n")
		return
	default:
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	}
	fmt.Fprintf(w, "asked{path=%q,query=%q,login=%q,scope=%q,key=%q} 1\n", r.URL.Path, r.URL.Query().Encode(),
		r.Header.Get("Authorization"), r.Header.Get("X-Scope"), r.Header.Get("X-Key"))
	fmt.Fprint(w, `# TYPE requests_total counter
requests_total{code="200",job="own",instance="own"} 5
requests_total{code="500"} 1
# TYPE seconds histogram
seconds_bucket{le="0.5"} 1
seconds_bucket{le="+Inf"} 2
seconds_sum 1.5
seconds_count 2
own_temperature -3.5
`)
}
