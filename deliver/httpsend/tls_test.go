package httpsend

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

func writeFile(t *testing.T, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRotatedFilesApplyToTheNextRequest(t *testing.T) {
	var handshakes atomic.Int32
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, r.Proto, r.TLS.PeerCertificates[0].Subject, r.Header.Get("Authorization"), handshakes.Load())
	}))
	cert, dir := testcert.New("server"), t.TempDir()
	srv.TLS = cert.NewServerConfig("h2", "http/1.1")
	srv.TLS.ClientAuth = tls.RequireAnyClientCert
	srv.TLS.VerifyConnection = func(tls.ConnectionState) error { handshakes.Add(1); return nil }
	cert.Start(srv, "https")
	defer srv.Close()
	writeClient := func(c testcert.Certificate) string {
		return writeFile(t, dir+"/client", append(c.CertPEM, c.KeyPEM...))
	}
	pair := writeClient(testcert.New("a"))
	ca := writeFile(t, dir+"/ca", cert.CertPEM)
	token := writeFile(t, dir+"/token", []byte("x"))
	c := newClient(t, Config{URL: srv.URL, HTTP: config.HTTPClientConfig{
		EnableHTTP2: true, BearerTokenFile: token, TLSConfig: config.TLSConfig{CAFile: ca, CertFile: pair, KeyFile: pair},
	}}, nil)
	expect := func(want string) {
		t.Helper()
		if r := c.Post(t.Context(), Request{}); !strings.Contains(fmt.Sprint(r.Text, r.Err), want) {
			t.Errorf("%+v; want %q", r, want)
		}
	}
	expect("HTTP/1.1 CN=a Bearer x 1")
	writeFile(t, token, []byte("y"))
	expect("HTTP/1.1 CN=a Bearer y 1")
	writeClient(testcert.New("b"))
	expect("HTTP/1.1 CN=b Bearer y 2")
	writeFile(t, token, []byte("a\nb"))
	expect("invalid header field value")
	os.Remove(token)
	expect("unable to read authorization credentials")
	writeFile(t, token, []byte("z"))
	writeFile(t, ca, nil)
	expect("unable to use specified CA")
	writeFile(t, ca, testcert.New("other").CertPEM)
	expect("unknown authority")
	writeFile(t, ca, cert.CertPEM)
	expect("HTTP/1.1 CN=b Bearer z 3")
	c = newClient(t, Config{URL: srv.URL, HTTP: config.HTTPClientConfig{TLSConfig: config.TLSConfig{CAFile: ca}}}, nil)
	expect("certificate required")
}

func TestHTTP2OnlyReceiverGetsEachRequestOnce(t *testing.T) {
	var received atomic.Int32
	cert := testcert.New("server")
	cert.RunWithHTTP2Only(t, func(http.ResponseWriter, *http.Request) { received.Add(1) }, func(t *testing.T, addr string) {
		c := newClient(t, Config{URL: "https://" + addr, HTTP: config.HTTPClientConfig{
			EnableHTTP2: true, TLSConfig: config.TLSConfig{CA: string(cert.CertPEM)},
		}}, nil)
		for range 3 {
			if r := c.Post(t.Context(), Request{Body: []byte("a")}); r.Status != http.StatusOK || received.Swap(0) != 1 {
				t.Errorf("%+v", r)
			}
		}
	})
}
