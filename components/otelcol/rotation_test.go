package otelcol

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

const rotationConfig = `
otelcol.receiver.otlp "plain" {
	http { endpoint = %[1]q }
	output { logs = [otelcol.exporter.otlp.a.input]; traces = [otelcol.exporter.otlphttp.a.input] }
}

otelcol.auth.basic "client" { client_auth { username = "u"; password_file = "DIR/password" } }
otelcol.exporter.otlp "a" { client { endpoint = %[2]q; CLIENT_TLS }; RETRY }
otelcol.exporter.otlphttp "a" { client { endpoint = "https://%[3]s"; auth = otelcol.auth.basic.client.handler; CLIENT_TLS }; RETRY }

otelcol.auth.basic "server" { htpasswd { file = "DIR/users" } }
otelcol.receiver.otlp "secure" {
	grpc { endpoint = %[2]q; SERVER_TLS }
	http { endpoint = %[3]q; auth = otelcol.auth.basic.server.handler; SERVER_TLS }
	output { logs = [test.inbox.end.input]; traces = [test.inbox.end.input] }
}

test.inbox "end" { }
`

func TestReceiversAndExportersFollowTheirCredentials(t *testing.T) {
	t.Parallel()
	dir, addrs := t.TempDir(), reserveAddrs(t, 3)
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	awaitServers := func(want testcert.Certificate) {
		t.Helper()
		for _, addr := range addrs[1:] {
			waitFor(t, func() bool {
				conn, err := tls.Dial("tcp", addr.(string), want.NewClientConfig())
				if err == nil {
					conn.Close()
				}
				return err == nil
			}, func() string { return fmt.Sprint(addr, " does not present ", want.Pair.Leaf.Subject) })
		}
	}

	old, next := testcert.New("old"), testcert.New("new")
	write("cert", old.CertPEM)
	write("key", old.KeyPEM)
	write("password", []byte("old"))
	write("users", []byte("u:old"))

	config := strings.NewReplacer(
		"CLIENT_TLS", `tls { cert_file = "DIR/cert"; key_file = "DIR/key"; ca_file = "DIR/cert" }`,
		"SERVER_TLS", `tls { cert_file = "DIR/cert"; key_file = "DIR/key"; client_ca_file = "DIR/cert" }`,
		"RETRY", `retry_on_failure { initial_interval = "100ms"; max_interval = "200ms" }`,
	).Replace(fmt.Sprintf(rotationConfig, addrs...))
	var inbox recorder
	startNode(t, t.TempDir(), strings.NewReplacer("DIR", filepath.ToSlash(dir), "; ", "\n").Replace(config), inbox.kind())
	awaitServers(old)

	write("cert", next.CertPEM)
	awaitServers(old)
	write("key", next.KeyPEM)
	awaitServers(next)

	// The server must know the password first, because an exporter may wait for a minute after a 401.
	write("password", []byte("renewed"))
	write("users", []byte("u:renewed"))
	awaitLogin(t, fmt.Sprintf("https://u:renewed@%s/v1/logs", addrs[2]), next)

	sendItem(t, addrs[0], "logs", "grpc")
	sendItem(t, addrs[0], "traces", "http")
	inbox.await(t, "grpc", "http")
}

// awaitLogin waits until a receiver accepts a client certificate and the password in url.
func awaitLogin(t *testing.T, url string, cert testcert.Certificate) {
	t.Helper()
	cfg := cert.NewClientConfig()
	cfg.Certificates = []tls.Certificate{cert.Pair}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: cfg}}
	defer client.CloseIdleConnections()

	waitFor(t, func() bool {
		resp, err := client.Post(url, "application/json", strings.NewReader("{}"))
		if err != nil {
			return false
		}
		defer resp.Body.Close()

		_, _ = io.Copy(io.Discard, resp.Body) // keeps the connection open
		return resp.StatusCode == http.StatusOK
	}, func() string { return "the receiver rejects the new credentials" })
}
