package helm

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

func TestPipelinesFilterAndAuthenticate(t *testing.T) {
	files := findObject(t, render(t, chart, "--values=testdata/pipelines.yaml"), "ConfigMap").Data
	certificate := testcert.New("receiver")
	address, requests := startReceiver(t, certificate)

	for _, endpoint := range []string{"metrics", "metrics-second", "logs"} {
		files[endpoint+"/ca"] = string(certificate.CertPEM)
		files[endpoint+"/keys/crt"] = string(certificate.CertPEM)
		files[endpoint+"/keys/key"] = string(certificate.KeyPEM)
		files[endpoint+"/keys/id"] = "ID\n"
		files[endpoint+"/keys/secret"] = "SECRET\n"
	}

	prefix := time.Now().Format(time.RFC3339Nano) + " stdout F "
	files["pods/hidden_web_1/app/0.log"] = prefix + "unwanted\n"
	files["pods/shop_web_1/app/0.log"] = prefix + "DEBUG unwanted\n" + prefix + "password=unwanted\n"
	startDivvy(t, files, address)

	missing := []string{
		`^/metrics tenant=shop certificates=0 AWS4-HMAC-SHA256 Credential=ID/.*app_queue.*aggregated.*own_component`,
		`^/second tenant=shop certificates=1 .*app_queue.*aggregated.*own_component`,
		`^/logs tenant=shop certificates=0 Bearer ID-SECRET .*password=redacted`,
	}
	timeout := time.After(time.Minute)
	for len(missing) > 0 {
		select {
		case <-timeout:
			t.Fatalf("no request matches %q", missing)
		case request := <-requests:
			t.Log(request)
			if strings.Contains(request, "unwanted") {
				t.Fatal("the request has data that should be dropped")
			}
			missing = slices.DeleteFunc(missing, func(pattern string) bool {
				return regexp.MustCompile(pattern).MatchString(request)
			})
		}
	}
}

// startReceiver starts a server that issues OAuth 2 tokens, and describes each other request in a line.
func startReceiver(t *testing.T, certificate testcert.Certificate) (address string, _ <-chan string) {
	requests := make(chan string)
	mux := http.NewServeMux()
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "%s-%s"}`, id, secret)
	})
	mux.HandleFunc("/", func(_ http.ResponseWriter, r *http.Request) {
		// An unreadable body matches no expected request.
		compressed, _ := io.ReadAll(r.Body)
		body, _ := snappy.Decode(nil, compressed)
		line := fmt.Sprintf("%s tenant=%s certificates=%d %s %q",
			r.URL.Path, r.Header.Get("X-Scope-OrgID"), len(r.TLS.PeerCertificates), r.Header.Get("Authorization"), body)

		select {
		case requests <- line:
		case <-t.Context().Done():
		}
	})

	server := httptest.NewUnstartedServer(mux)
	server.TLS = certificate.NewServerConfig()
	server.TLS.ClientAuth = tls.RequestClientCert
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), requests
}

// startDivvy runs divvy in a directory with the given files, which stands for the volumes of a pod.
func startDivvy(t *testing.T, files map[string]string, receiver string) {
	t.Helper()
	dir := t.TempDir()
	locations := strings.NewReplacer("/etc/divvy-secrets", dir, "/var/log", dir, "RECEIVER", receiver)
	for name, text := range files {
		path := filepath.Join(dir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(locations.Replace(text)), 0o644))
	}

	cmd := exec.CommandContext(t.Context(), *binary, "run", dir, "--stability.level=experimental",
		"--server.http.listen-addr=127.0.0.1:0", "--storage.path="+t.TempDir())
	cmd.Env = append(os.Environ(), "AWS_EC2_METADATA_DISABLED=true")
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
}

func TestSpansGetExternalLabels(t *testing.T) {
	manifests := render(t, chart, `--set=traces.url=http://traces,externalLabels.cluster=eu"1,externalLabels.team=platform`)
	config := findObject(t, manifests, "ConfigMap").Data["config.alloy"]
	if !strings.Contains(config, "[otelcol.processor.transform.external_labels.input]") {
		t.Error("spans bypass the processor")
	}
	runRuleTests(t, config, "testdata/spans.yaml")
}
