package kubetest

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

const (
	adminToken   = "administrator"
	readyTimeout = 90 * time.Second // allows for a heavily loaded machine
)

// A Server is an API server and its etcd. Its methods fail the test rather than return an error.
// They are safe for concurrent use, except Stop and Restart.
type Server struct {
	t    testing.TB
	dir  string // keys, certificates, data, logs
	bin  string
	port string // of the API server; the same after Restart

	etcd, api *process
	etcdURL   string
	client    *kubernetes.Clientset
	dynamic   *dynamic.DynamicClient
}

// Start runs a server until the test ends. The test is an integration test, and -short skips it.
func Start(t testing.TB) *Server {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a Kubernetes API server")
	}
	testenv.RequireIntegration(t, "a Kubernetes API server from make and micromamba")
	s := &Server{t: t, bin: buildPrograms(t), dir: t.TempDir()}
	s.writeKeys()
	s.startEtcd()
	t.Cleanup(func() { s.etcd.kill() })
	s.port = strconv.Itoa(testnet.ReservePort(t))
	s.startAPIServer()
	t.Cleanup(s.Stop)
	s.waitUntilReady()
	s.createClients()
	return s
}

// With returns a copy of s that reports failures to the subtest t. Only the test that started the
// server may stop or restart it.
func (s *Server) With(t testing.TB) *Server {
	sub := *s
	sub.t = t
	return &sub
}

// path returns the path of a file in the server's directory.
func (s *Server) path(name string) string { return filepath.Join(s.dir, name) }

// writeKeys writes the signing key for service account tokens, and the administrator's token.
func (s *Server) writeKeys() {
	s.t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		s.t.Fatal(err)
	}
	block := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	s.writeFile("accounts.key", block)
	s.writeFile("tokens.csv", []byte(adminToken+`,administrator,1,"system:masters"`+"\n"))
}

func (s *Server) writeFile(name string, text []byte) {
	s.t.Helper()
	if err := os.WriteFile(s.path(name), text, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// startEtcd starts etcd without fsync, because its data need not survive a crash of the machine.
func (s *Server) startEtcd() {
	s.t.Helper()
	s.etcdURL = "http://" + testnet.ReserveAddr(s.t)
	peers := "http://" + testnet.ReserveAddr(s.t)
	s.etcd = startProcess(s.t, s.path("etcd.log"), filepath.Join(s.bin, "etcd"),
		"--data-dir="+s.path("etcd"), "--unsafe-no-fsync", "--log-level=warn",
		"--listen-client-urls="+s.etcdURL, "--advertise-client-urls="+s.etcdURL,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers)
}

// startAPIServer starts the API server. It advertises an unroutable address, so that it does not
// try to detect one.
func (s *Server) startAPIServer() {
	s.t.Helper()
	s.api = startProcess(s.t, s.path("apiserver.log"), filepath.Join(s.bin, "apiserver"),
		"--etcd-servers="+s.etcdURL, "--bind-address=127.0.0.1", "--secure-port="+s.port, "--cert-dir="+s.dir,
		"--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none",
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file="+s.path("accounts.key"), "--service-account-signing-key-file="+s.path("accounts.key"),
		"--token-auth-file="+s.path("tokens.csv"), "--authorization-mode=RBAC",
		"--disable-admission-plugins=ServiceAccount", "--service-cluster-ip-range=10.96.0.0/16", "--profiling=false")
}

// waitUntilReady waits until the API server reports that it is ready.
func (s *Server) waitUntilReady() {
	s.t.Helper()
	deadline := time.Now().Add(readyTimeout)
	s.WaitUntil(2*readyTimeout, "the API server is ready", func() bool {
		err := s.checkReady()
		isLate := err != nil && time.Now().After(deadline)
		if s.api.hasExited() || s.etcd.hasExited() || isLate {
			s.t.Fatalf("the API server does not start: %v\n%s\n%s", err, s.readLogTail("etcd.log"), s.readLogTail("apiserver.log"))
		}
		return err == nil
	})
}

// checkReady requests /readyz. It avoids client-go, which caches a transport for
// each certificate file, even if it has read the file before it was complete.
func (s *Server) checkReady() error {
	certificates, err := os.ReadFile(s.Config().CAFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificates)
	client := &http.Client{
		Timeout:   5 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
	}
	resp, err := client.Get(s.URL() + "/readyz") // open to anonymous clients
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(resp.Body)
		return fmt.Errorf("%s: %s", resp.Status, body)
	}
	return nil
}

// readLogTail returns the end of a log file.
func (s *Server) readLogTail(name string) string {
	text, _ := os.ReadFile(s.path(name))
	return string(text[max(0, len(text)-4000):])
}

// createClients creates the administrator's clients.
func (s *Server) createClients() {
	s.t.Helper()
	var err error
	if s.client, err = kubernetes.NewForConfig(s.Config()); err != nil {
		s.t.Fatal(err)
	}
	if s.dynamic, err = dynamic.NewForConfig(s.Config()); err != nil {
		s.t.Fatal(err)
	}
	hc, err := rest.HTTPClientFor(s.Config())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(hc.CloseIdleConnections) // clients of one configuration share them
}

// URL returns the base URL of the API server.
func (s *Server) URL() string { return "https://127.0.0.1:" + s.port }

// Client returns the administrator's client, which has no rate limit.
func (s *Server) Client() kubernetes.Interface { return s.client }

// CountListsAndWatches returns the number of list and watch requests for the given resources, from all clients,
// since the API server started.
func (s *Server) CountListsAndWatches(resources ...string) (n int) {
	s.t.Helper()
	return s.countRequests(func(verb, resource string) bool {
		return (strings.HasPrefix(verb, "LIST") || strings.HasPrefix(verb, "WATCH")) && slices.Contains(resources, resource)
	})
}

// CountPodGets returns the number of requests for a single pod or a container log, from all clients, since
// the API server started. A log stream is counted when it ends.
func (s *Server) CountPodGets() (n int) {
	s.t.Helper()
	return s.countRequests(func(verb, resource string) bool { return (verb == "GET" || verb == "CONNECT") && resource == "pods" })
}

// countRequests sums the matching series of apiserver_request_total.
func (s *Server) countRequests(matches func(verb, resource string) bool) (n int) {
	s.t.Helper()
	text, err := s.client.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	label := func(line, name string) string {
		_, value, _ := strings.Cut(line, name+`="`)
		value, _, _ = strings.Cut(value, `"`)
		return value
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "apiserver_request_total{") && matches(label(line, "verb"), label(line, ",resource")) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			n += int(value)
		}
	}
	return n
}

// CPU returns the processor time that the API server has used since it was started.
func (s *Server) CPU() time.Duration { return s.api.cpuTime() }

// Stop kills the API server: open connections break, and new ones are refused. The data in etcd is
// kept.
func (s *Server) Stop() { s.api.kill() }

// Restart starts the API server again with the same port and data, and waits until it is ready.
func (s *Server) Restart() {
	s.t.Helper()
	s.startAPIServer()
	s.waitUntilReady()
}

// WaitUntil waits for ok to return true, and fails the test after timeout.
func (s *Server) WaitUntil(timeout time.Duration, description string, ok func() bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for !ok() {
		select {
		case <-ctx.Done():
			s.t.Fatal(fmt.Errorf("wait until %s: %w", description, ctx.Err()))
		case <-ticker.C:
		}
	}
}
