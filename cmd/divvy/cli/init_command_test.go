package cli

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// executeExpecting runs a command line, checks its exit code, and returns its standard output.
func executeExpecting(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	var out, errs bytes.Buffer
	if code := execute(args, console{variant: testVariant(), out: &out, err: &errs}); code != wantCode {
		t.Fatalf("divvy %q: got exit code %d, want %d\n%s%s", args, code, wantCode, &out, &errs)
	}
	return out.String()
}

func TestInitWritesWorkingConfigurations(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, name := range []string{"REMOTE_WRITE_URL", "LOKI_URL", "OTLP_URL", "DOCKER_HOST", "KUBERNETES_API"} {
		t.Setenv(name, server.URL)
	}
	t.Setenv("OTLP_GRPC_ADDRESS", "127.0.0.1:0")
	t.Setenv("OTLP_HTTP_ADDRESS", "localhost:0")
	t.Setenv("LOG_FILES", filepath.Join(t.TempDir(), "*.log"))

	for _, kind := range []string{"host", "docker", "kubernetes", "otlp"} {
		t.Run(kind, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "new")
			config := filepath.Join(dir, kind+".alloy")
			executeExpecting(t, 0, "init", kind, dir)

			executeExpecting(t, 0, "fmt", "--test", config)
			executeExpecting(t, 0, "test", config)
			if out := executeExpecting(t, 0, "validate", "--json", config); !strings.Contains(out, `"diagnostics": []`) {
				t.Errorf("got %s", out)
			}
			if out := executeExpecting(t, 0, "__complete", "try", config, ""); !strings.Contains(out, ".") {
				t.Errorf("completion offers no component: %s", out)
			}

			text, err := os.ReadFile(config)
			if err != nil {
				t.Fatal(err)
			}
			checkBecomesReady(t, config)

			before, after, found := strings.Cut(string(text), "// livedebugging")
			if !found {
				t.Fatal("no comment has the livedebugging block")
			}
			writeWorkingFiles(t, map[string]string{"live.alloy": before + "livedebugging" + after})
			executeExpecting(t, 0, "validate", "live.alloy")
		})
	}
}

func TestInitWritesASecretOnce(t *testing.T) {
	readSecret := func(kind, dir string) string {
		t.Helper()
		path := filepath.Join(dir, "cluster.secret")
		if out := executeExpecting(t, 0, "init", kind, dir); !strings.Contains(out, "--cluster.secret-file="+quotePath(path)) {
			t.Errorf("no command has the secret:\n%s", out)
		}

		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Fatalf("got %v, %v; want a private file", info, err)
		}
		text, _ := os.ReadFile(path)
		if _, err := credentials.Parse(text); err != nil {
			t.Error(err)
		}
		return string(text)
	}

	dir := t.TempDir()
	first := readSecret("host", dir)
	if readSecret("otlp", dir) != first || readSecret("host", t.TempDir()) == first {
		t.Error("want one secret for each directory")
	}
}

func TestInitOverwritesNothing(t *testing.T) {
	for _, name := range []string{"host.alloy", "host.test.yaml"} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}

		executeExpecting(t, 1, "init", "host", dir)

		entries, _ := os.ReadDir(dir)
		text, _ := os.ReadFile(path)
		if len(entries) != 1 || string(text) != "mine" {
			t.Errorf("got %v, and %q in %s", entries, text, name)
		}
	}
}

// checkBecomesReady runs the configuration at path until the node is ready.
func checkBecomesReady(t *testing.T, path string) {
	cfg := node.DefaultConfig(testVariant())
	cfg.HTTP.ListenAddr = "127.0.0.1:0"
	cfg.StoragePath = t.TempDir()
	c, err := node.Open(cfg, path, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Load(); err != nil {
		t.Fatal(errors.Join(err, c.Close()))
	}

	ended := make(chan error, 1)
	go func() { ended <- c.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := errors.Join(<-ended, c.Close()); err != nil {
			t.Error(err)
		}
	})

	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	waitFor(t, waitTimeout, "the node is ready", func() bool {
		response, err := client.Get("http://" + c.Addr() + "/-/ready")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}
