package fleetcmd

import (
	"bytes"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// checkOutput runs divvy fleet coverage with args, and checks that it exits with code and prints
// want.
func checkOutput(t *testing.T, code int, want string, args ...string) {
	t.Helper()
	var out bytes.Buffer
	got := execute(t, &out, "", append([]string{"fleet", "coverage"}, args...))
	if got != code || !strings.Contains(out.String(), want) {
		t.Errorf("%v ends with %d; want %d and %q:\n%s", args, got, code, want, out.String())
	}
}

// statusHandler serves the status of a node without targets. It requires a token.
var statusHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/api/v0/fleet/status" && r.Header.Get("Authorization") == "Bearer token" {
		w.Write([]byte(`{"nodes":[{"name":"a"}]}`))
		return
	}
	http.Error(w, "no", http.StatusForbidden)
})

func TestCertificateIsVerifiedAndTokenSent(t *testing.T) {
	node := httptest.NewUnstartedServer(statusHandler)
	node.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // handshake failures are expected
	node.StartTLS()
	defer node.Close()
	dir := t.TempDir()
	file := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	ca := file("ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}))
	token := file("token", []byte("token\n"))
	addr := "--addr=" + node.URL
	checkOutput(t, 2, "name the authority that signed its certificate with --tls-ca", addr)
	checkOutput(t, 2, "set the expected name with --tls-server-name", addr, "--tls-ca", ca, "--tls-server-name", "elsewhere")
	checkOutput(t, 2, "403 Forbidden: no; give --username and --password-file, or --bearer-token-file", addr, "--tls-ca", ca)
	checkOutput(t, 0, "no targets are shared", addr, "--tls-ca", ca, "--bearer-token-file", token)
	checkOutput(t, 0, "no targets are shared", addr, "--tls-insecure-skip-verify", "--bearer-token-file", token)
}

// A node rejects a tap with 403 while live debugging is off. Credentials would not help.
func TestForbiddenTapSuggestsNoCredentials(t *testing.T) {
	node := httptest.NewServer(statusHandler)
	defer node.Close()

	var out bytes.Buffer
	execute(t, &out, node.URL, []string{"fleet", "tap", "loki.process.app"})
	if !strings.HasSuffix(out.String(), "403 Forbidden: no\n") {
		t.Errorf("got %q; want the node's reason and no remedy", out.String())
	}
}

func TestErrorPageOfAProxyIsReportedByItsStatus(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(http.StatusBadRequest)
		w.Write([]byte("<html>\r\n<head><title>400 Bad Request</title></head>\r\n</html>"))
	}))
	defer proxy.Close()

	checkOutput(t, 2, "the server returned 400 Bad Request\n", "--addr", proxy.URL)
}

func TestRequestTimesOut(t *testing.T) {
	done := make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-done }))
	defer node.Close()
	defer close(done)
	checkOutput(t, 2, "no response within --timeout 50ms", "--addr", node.URL, "--timeout", "50ms")
}

func TestInvalidResponseIsRejected(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Write([]byte(text)) }))
		defer page.Close()
		checkOutput(t, 2, want, "--addr", page.URL)
	}
	f("<html>", "the response is not from a divvy node")
	f("", "the response is not from a divvy node")
	f(`{"nodes":7}`, "the response is not from a divvy node")
}

// A password in an address is used, and never shown.
func TestPasswordIsNotShown(t *testing.T) {
	var out bytes.Buffer
	execute(t, &out, "http://me:hunter2@127.0.0.1:1/ui", []string{"fleet", "status"})
	execute(t, &out, "http://me:hunter2@127.0.0.1:1/ui", []string{"fleet", "status", "--help"})
	execute(t, &out, "", []string{"fleet", "status", "--addr", "ftp://me:hunter2@127.0.0.1:1"})
	if text := out.String(); strings.Contains(text, "hunter2") || !strings.Contains(text, "me:xxxxx@") {
		t.Errorf("got %s", text)
	}
}
