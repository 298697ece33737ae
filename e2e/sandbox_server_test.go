package e2e

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/testkit/dockerfake"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// Addresses in a sandbox.
const (
	fakeServerAddress = "192.0.2.1" // of every name
	kubernetesAddress = "192.0.2.2"
	sinkAddress       = "192.0.2.3" // accepts and records all requests
)

// zooKeeperGreeting starts the first request of ZooKeeper's client: its length and its version.
var zooKeeperGreeting = []byte{0, 0, 0, 44, 0, 0, 0, 0}

// A fakeServer replaces all servers in a sandbox. It serves DNS, the APIs of Kubernetes and Docker,
// and on its TCP ports HTTP and gRPC with or without TLS. Other protocols fail.
type fakeServer struct {
	certPEM, keyPEM string // of the authority, which also serves as any other certificate
	authority       *x509.Certificate
	key             *ecdsa.PrivateKey
	kubernetes      *kubefake.Server

	failures sync.Map // by address, or "" for all: the status of errors that echo the request

	mu       sync.Mutex
	received map[string][]byte // by path: the decompressed bodies that the sink has received
}

// startFakeServer fills the directories of a sandbox, and serves the ports until the test ends.
func startFakeServer(t *testing.T, ports ...int) *fakeServer {
	t.Helper()
	s := &fakeServer{kubernetes: kubefake.Start(t), received: map[string][]byte{}}
	s.createAuthority(t)
	s.createFiles(t)
	meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "monitoring", Name: name} }
	s.kubernetes.Set("configmaps", &corev1.ConfigMap{ObjectMeta: meta("divvy-settings"), Data: map[string]string{"loki-url": "http://logs.example.com/push"}})
	s.kubernetes.Set("secrets", &corev1.Secret{ObjectMeta: meta("loki-credentials"), Data: map[string][]byte{"password": []byte("from-kubernetes")}})

	docker := dockerfake.Start(t)
	docker.Create("web", false, map[string]string{"app": "web", "metrics": "true"})
	docker.Run("web")
	docker.Write("web", dockerfake.Stdout, time.Now().UnixNano(), "a line\n")
	if err := os.Symlink(strings.TrimPrefix(docker.Host, "unix://"), "/run/docker.sock"); err != nil {
		t.Fatal(err)
	}
	serveDNS(t)
	for _, port := range ports {
		s.listen(t, fmt.Sprint(":", port))
	}
	s.listen(t, kubernetesAddress+":6443")
	s.listen(t, sinkAddress+":9999")
	return s
}

func (s *fakeServer) createAuthority(t *testing.T) {
	var err error
	if s.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "fake server"}, NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, s.key.Public(), s.key)
	if err != nil {
		t.Fatal(err)
	}
	if s.authority, err = x509.ParseCertificate(cert); err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(s.key)
	if err != nil {
		t.Fatal(err)
	}
	s.certPEM = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	s.keyPEM = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
}

// issueCertificate returns a certificate for the name or address that a client has dialled.
func (s *fakeServer) issueCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	template := &x509.Certificate{NotAfter: s.authority.NotAfter, IPAddresses: []net.IP{hello.Conn.LocalAddr().(*net.TCPAddr).IP}}
	if hello.ServerName != "" {
		template.DNSNames = []string{hello.ServerName}
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, s.authority, s.key.Public(), s.key)
	return &tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: s.key}, err
}

const targetList = `[{"targets": ["10.0.0.5:9100"], "labels": {"hostname": "a"}}]`

// createFiles writes the system files, and the files that configurations refer to.
func (s *fakeServer) createFiles(t *testing.T) {
	const account = "/run/secrets/kubernetes.io/serviceaccount/"
	for text, paths := range map[string][]string{
		"nameserver 127.0.0.1\n":                   {"/etc/resolv.conf"},
		"127.0.0.1 localhost\n":                    {"/etc/hosts"},
		"root:x:0:0::/run/tmp:/bin/sh\n":           {"/etc/passwd"},
		"0123456789abcdef0123456789abcdef\n":       {"/etc/machine-id"},
		"11111111-2222-3333-4444-555555555555":     {"/etc/divvy/scaleway-secret"},
		"mappings: []\n":                           {"/etc/divvy/statsd.yml"},
		"a_metric 1\n":                             {"/var/lib/divvy/textfile/a.prom"},
		"0 00:00:5e:00:53:01 192.168.1.7 host *\n": {"/var/lib/misc/dnsmasq.leases"},
		"monitoring":                               {account + "namespace"},

		s.certPEM:                                {"/etc/ssl/certs/ca-certificates.crt", "/etc/ssl/example-ca.pem", account + "ca.crt", "/etc/divvy/client.pem", "/etc/divvy/server.pem", "/etc/divvy/triton.pem"},
		s.keyPEM:                                 {"/etc/divvy/client-key.pem", "/etc/divvy/server-key.pem", "/etc/divvy/triton-key.pem"},
		targetList:                               {"/etc/divvy/targets/a.json", "/etc/divvy/machines.json"},
		"2026-01-01T00:00:00Z stdout F a line\n": {"/var/log/app.log", "/var/log/app/a.log", "/var/log/pods/shop_web_1/web/0.log"},
		"from-a-file": {
			account + "token", "/etc/divvy/password", "/etc/divvy/config-password", "/etc/divvy/config-token", "/etc/divvy/digitalocean-token",
			"/etc/divvy/github-token", "/etc/divvy/hetzner-token", "/etc/divvy/ionos-token", "/etc/divvy/linode-token", "/etc/divvy/loki-password",
			"/etc/divvy/mimir-password", "/etc/divvy/pyroscope-password", "/etc/divvy/redis-password", "/etc/divvy/search-password",
		},
		`{current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: "https://` + kubernetesAddress + `:6443"}}]}`: {"/etc/divvy/kubeconfig"},
		`{"type": "authorized_user", "client_id": "a", "client_secret": "b", "refresh_token": "c"}`:                                                              {"/etc/divvy/google.json"},
	} {
		for _, path := range paths {
			createFile(t, path, text)
		}
	}
	if err := os.Mkdir("/var/log/journal", 0o755); err != nil {
		t.Fatal(err)
	}
}

// sandboxEnvironment has the variables that the examples and the libraries of clouds read.
var sandboxEnvironment = []string{
	"KUBERNETES_SERVICE_HOST=" + kubernetesAddress, "KUBERNETES_SERVICE_PORT=6443", "GOOGLE_APPLICATION_CREDENTIALS=/etc/divvy/google.json",
	"AWS_ACCESS_KEY_ID=AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY=from-environment", "AWS_REGION=eu-central-1",
	"OS_PASSWORD=from-environment", "OVH_APPLICATION_SECRET=from-environment", "OVH_CONSUMER_KEY=from-environment",
	"PASSWORD=from-environment", "TOKEN=from-environment", "UYUNI_PASSWORD=from-environment", "VAULT_SECRET_ID=from-environment",
}

// serveDNS resolves every name to fakeServerAddress.
func serveDNS(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
		response, q := new(dns.Msg).SetReply(request), request.Question[0]
		response.RecursionAvailable = true
		switch header := (dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET}); q.Qtype {
		case dns.TypeA:
			response.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(fakeServerAddress)}}
		case dns.TypeSRV:
			response.Answer = []dns.RR{&dns.SRV{Hdr: header, Port: 9100, Target: "a.example.com."}}
		}
		w.WriteMsg(response)
	})}
	var wg sync.WaitGroup
	wg.Go(func() { server.ActivateAndServe() })
	t.Cleanup(func() { conn.Close(); wg.Wait() })
}

// An httpListener accepts the connections on which HTTP was recognised.
type httpListener struct {
	net.Listener
	conns chan net.Conn
	ctx   context.Context
}

func (l httpListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// A peekedConn is a connection whose first bytes are in a buffer.
type peekedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

func (s *fakeServer) listen(t *testing.T, address string) {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	listener := httpListener{tcp, make(chan net.Conn), t.Context()}
	server := &http.Server{Handler: s, Protocols: new(http.Protocols), ErrorLog: log.New(io.Discard, "", 0)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true) // serveConn ends TLS
	var wg sync.WaitGroup
	wg.Go(func() { server.Serve(listener) })
	wg.Go(func() {
		for conn, err := tcp.Accept(); err == nil; conn, err = tcp.Accept() {
			wg.Go(func() { s.serveConn(conn, listener) })
		}
	})
	t.Cleanup(func() { server.Close(); tcp.Close(); wg.Wait() })
}

var httpMethod = regexp.MustCompile(`^(GET|PUT|POST|HEAD|DELETE|PATCH|PRI|CONNECT) `)

// serveConn recognises the protocol by its first bytes. A client of another protocol than HTTP
// gets these bytes back in an error, which has the format of Redis.
func (s *fakeServer) serveConn(conn net.Conn, listener httpListener) {
	reader := bufio.NewReader(conn)
	conn.SetReadDeadline(time.Now().Add(3 * time.Second)) // some clients wait for a greeting
	reader.Peek(1)
	conn.SetReadDeadline(time.Time{})
	first, _ := reader.Peek(reader.Buffered())
	conn = peekedConn{conn, reader}
	switch {
	case bytes.HasPrefix(first, []byte{22, 3}):
		s.serveConn(tls.Server(conn, &tls.Config{GetCertificate: s.issueCertificate, NextProtos: []string{"h2", "http/1.1"}}), listener)
		return
	case httpMethod.Match(first):
		select {
		case listener.conns <- conn:
			return
		case <-listener.ctx.Done():
		}
	case bytes.HasPrefix(first, zooKeeperGreeting):
		// Its client would take "-ERR" for a length, and allocate 760 MB at each attempt.
	case len(first) > 0:
		fmt.Fprintf(conn, "-ERR %s\r\n", bytes.Join(bytes.Fields(first), []byte(" ")))
	}
	conn.Close()
}

func (s *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	address := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).IP.String()
	status, fails := s.failures.Load(address)
	if !fails {
		status, fails = s.failures.Load("")
	}
	switch {
	case address == kubernetesAddress:
		s.kubernetes.ServeHTTP(w, r)
	case address == sinkAddress:
		s.recordBody(r)
	case fails:
		echoRequest(w, r, status.(int))
	default:
		io.Copy(io.Discard, r.Body)
		writeSuccess(w, r)
	}
}

// recordBody keeps the body of a request to the sink.
func (s *fakeServer) recordBody(r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if plain, err := snappy.Decode(nil, body); err == nil {
		body = plain
	} else if zipped, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
		body, _ = io.ReadAll(zipped)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received[r.URL.Path] = append(s.received[r.URL.Path], body...)
}

// readSink returns the bodies that the sink has received at a path.
func (s *fakeServer) readSink(path string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received[path]
}

func isGRPC(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// echoRequest responds with an error that quotes the request. Clients keep only the start of an
// error, so it leaves out the headers that never carry credentials, and binary bodies.
func echoRequest(w http.ResponseWriter, r *http.Request, status int) {
	kind, quoted := r.Header.Get("Content-Type"), r.Clone(r.Context())
	for name := range r.Header {
		if strings.HasPrefix(name, "Content-") || strings.HasPrefix(name, "Accept") || name == "User-Agent" {
			quoted.Header.Del(name)
		}
	}
	text, _ := httputil.DumpRequest(quoted, strings.Contains(kind, "json") || strings.Contains(kind, "form-urlencoded") || strings.Contains(kind, "xml"))
	if isGRPC(r) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set("Grpc-Status", map[bool]string{true: "14", false: "3"}[status >= 500]) // Unavailable, InvalidArgument
		w.Header().Set("Grpc-Message", url.PathEscape(string(text)))
		return
	}
	http.Error(w, string(text), status)
}

// responses has the bodies of successful responses, by a pattern for the method, host and path.
var responses = []struct {
	request *regexp.Regexp
	body    string
}{
	{regexp.MustCompile(`/targets\.json$`), `[{"__address__": "10.0.0.5:9100"}]`},
	{regexp.MustCompile(`inventory.*/prometheus$`), targetList},
	{regexp.MustCompile(`ionos.*/servers$`), `{"items": []}`},
	{regexp.MustCompile(`/v1/agent/self$`), `{"Config": {"Datacenter": "a"}}`},
	{regexp.MustCompile(`/v1/(health/service/.*|services)$`), "[]"},
	{regexp.MustCompile(`/v1/auth/`), `{"auth": {"client_token": "from-vault", "lease_duration": 3600}}`},
	{regexp.MustCompile(`/v1/secret/`), `{"data": {"data": {"password": "from-vault"}}}`},
	{regexp.MustCompile(`/token$`), `{"access_token": "from-login", "token_type": "Bearer", "expires_in": 3600}`},
	{regexp.MustCompile(`^GET .*/metrics$`), "a_metric{a=\"b\"} 1\n"},
	{regexp.MustCompile(`^GET `), "{}"},
}

// writeSuccess accepts any request.
func writeSuccess(w http.ResponseWriter, r *http.Request) {
	if isGRPC(r) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		w.Write(make([]byte, 5)) // an empty message
		return
	}
	if strings.HasPrefix(r.URL.Path, "/debug/pprof/") {
		pprof.Lookup("threadcreate").WriteTo(w, 0)
		return
	}
	for _, name := range []string{"X-Consul-Index", "X-Consul-LastContact", "X-Nomad-Index", "X-Nomad-LastContact"} {
		w.Header().Set(name, "1")
	}
	for _, response := range responses {
		if response.request.MatchString(r.Method + " " + r.Host + r.URL.Path) {
			if strings.ContainsAny(response.body[:1], "[{") {
				w.Header().Set("Content-Type", "application/json")
			}
			io.WriteString(w, response.body)
			return
		}
	}
}
