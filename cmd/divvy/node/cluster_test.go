package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"
)

// asNode configures a collector as the cluster node called name that joins peers.
func asNode(name string, peers ...string) func(*Config) {
	return func(cfg *Config) {
		cfg.Cluster.Enabled = true
		cfg.Cluster.Node.Name = name
		cfg.Cluster.Node.Cluster = "test"
		cfg.Cluster.Peers.Join = peers
	}
}

func (c *testCollector) isReady() bool {
	status, _ := c.get("/-/ready")
	return status == 200
}

// listPeers returns "name state" of every node that c shows, its own with a star.
func (c *testCollector) listPeers() []string {
	c.t.Helper()
	var list []struct {
		Name, Addr, State string
		IsSelf            bool
	}
	_, body := c.get("/api/v0/web/peers")
	if err := json.Unmarshal([]byte(body), &list); err != nil {
		c.t.Fatalf("%v: %s", err, body)
	}
	var out []string
	for _, p := range list {
		if p.IsSelf {
			p.Name += "*"
		}
		if _, _, err := net.SplitHostPort(p.Addr); err != nil {
			c.t.Errorf("peer %s has no address: %v", p.Name, err)
		}
		out = append(out, p.Name+" "+p.State)
	}
	return out
}

// A single node serves and stops without delay, and its pages show its state.
func TestSingleNodeStartsAndStopsImmediately(t *testing.T) {
	c := startCollector(t, "", asNode("lone"))
	waitFor(t, 3*time.Second, "it serves", c.isReady)
	if diff := cmp.Diff([]string{"lone* participant"}, c.listPeers()); diff != "" {
		t.Errorf("peers (-want +got):\n%s", diff)
	}
	if _, page := c.get("/clustering"); !strings.Contains(page, `<strong>lone</strong> <span class="dim">this node</span>`) {
		t.Errorf("page lacks the node:\n%s", page)
	}
	if _, metrics := c.get("/metrics"); !strings.Contains(metrics, `cluster_name="test"`) {
		t.Error("metrics lack the cluster's name")
	}
	start := time.Now()
	c.cancel()
	err := <-c.ended
	c.ended <- err
	if took := time.Since(start); took > 3*time.Second {
		t.Errorf("took %s to stop", took)
	}
}

// A node participates only after it has discovered its targets.
func TestNodeIsReadyWithItsFirstTargets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "targets.json")
	c := startCollector(t, fmt.Sprintf(`
discovery.file "f" {
	files            = [%q]
	refresh_interval = "1s"
}

prometheus.scrape "f" {
	targets    = discovery.file.f.targets
	forward_to = []

	clustering {
		enabled = true
	}
}
`, file), asNode("a"))
	waitFor(t, waitTimeout, "it is known why it is not ready", func() bool {
		status, body := c.get("/-/ready")
		return status == 503 && strings.Contains(body, "Its state in the cluster is viewing.")
	})
	if diff := cmp.Diff([]string{"a* viewer"}, c.listPeers()); diff != "" {
		t.Errorf("peers (-want +got):\n%s", diff)
	}
	if err := os.WriteFile(file, []byte(`[{"targets": ["127.0.0.1:1"]}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	waitFor(t, waitTimeout, "it serves", c.isReady)
}

// Components that never get ready delay a node by a minute, and are named.
func TestAwaitPrimedTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		calls := 0
		never := func([]string) bool { return false }
		if got := awaitPrimed(t.Context(), func() []string {
			calls++
			if calls > 9 {
				return nil
			}
			return []string{"slow"}
		}, never); got != nil || time.Since(start) != 8*primePollInterval+primePollInterval {
			t.Errorf("returned %v after %s", got, time.Since(start))
		}
		start = time.Now()
		stuck := func() []string { return []string{"stuck"} }
		if got := awaitPrimed(t.Context(), stuck, never); !slices.Equal(got, []string{"stuck"}) || time.Since(start) != primeTimeout {
			t.Errorf("returned %v after %s", got, time.Since(start))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start = time.Now()
		if got := awaitPrimed(ctx, stuck, never); got != nil || time.Since(start) != time.Second {
			t.Errorf("returned %v after %s", got, time.Since(start))
		}
	})
}

// tlsBlock returns an http block with TLS and a password. more is added to its tls block.
func tlsBlock(cert, key, more string) string {
	return fmt.Sprintf(`http {
	tls {
		cert_file = %q
		key_file  = %q
%s
	}
	auth {
		basic {
			username = "user"
			password = "word"
		}
	}
}
`, cert, key, more)
}

// Users need the password and any certificate that the http block requires. Peers need a
// certificate from the cluster's CA and no password.
func TestPeersAndUsersAuthenticateSeparately(t *testing.T) {
	dir := t.TempDir()
	clusterCA, userCA := newTestCA(t), newTestCA(t)
	cert, key := clusterCA.issueCert(dir, "node")
	ca := filepath.Join(dir, "ca.pem")
	if err := os.WriteFile(ca, []byte(clusterCA.pem), 0o600); err != nil {
		t.Fatal(err)
	}
	load := func(files ...string) []tls.Certificate {
		pair, err := tls.LoadX509KeyPair(files[0], files[1])
		if err != nil {
			t.Fatal(err)
		}
		return []tls.Certificate{pair}
	}
	userCert, userKey := userCA.issueCert(dir, "user")
	anonymous := clusterCA.newClient()
	peer := clusterCA.newClient(load(cert, key)...)
	user := clusterCA.newClient(load(userCert, userKey)...)
	f := func(more string, want map[string]int) {
		t.Helper()
		c := startCollector(t, tlsBlock(cert, key, more), func(cfg *Config) {
			asNode("a")(cfg)
			cfg.Cluster.TLS = ClusterTLS{Enabled: true, CAPath: ca, CertPath: cert, KeyPath: key}
		})
		for name, status := range want {
			role, path, _ := strings.Cut(name, " ")
			client := map[string]*http.Client{"anonymous": anonymous, "peer": peer, "user": user}[role]
			if got := post(client, "https://"+c.Addr()+path); got != status {
				t.Errorf("%s: %s gets %d, want %d", more, name, got, status)
			}
		}
		for _, client := range []*http.Client{anonymous, peer, user} {
			client.CloseIdleConnections()
		}
	}
	const gossip, message = " /api/v1/ckit/transport/message", " /api/v1/divvy/letter"
	const metrics = " /metrics"
	f("", map[string]int{
		"anonymous" + gossip: 403, "anonymous" + message: 403, "user" + gossip: 403, "user" + message: 403,
		"peer" + gossip: 400, "peer" + message: 409,
		"anonymous" + metrics: 200, "peer" + metrics: 200, "user" + metrics: 200,
	})
	quoted := "client_ca_pem = " + fmt.Sprintf("%q", userCA.pem) + "\n"
	f(quoted+`client_auth_type = "VerifyClientCertIfGiven"`, map[string]int{
		"anonymous" + gossip: 403, "user" + gossip: 403, "peer" + gossip: 400,
		"anonymous" + metrics: 200, "peer" + metrics: 403, "user" + metrics: 200,
	})
	f(quoted+`client_auth_type = "RequireAndVerifyClientCert"`, map[string]int{
		"anonymous" + gossip: 0, "user" + gossip: 403, "peer" + gossip: 400,
		"anonymous" + metrics: 0, "peer" + metrics: 403, "user" + metrics: 200,
	})
}

// post sends an invalid body and returns the status code, or 0 if the request fails.
func post(client *http.Client, url string) int {
	req, err := http.NewRequest(http.MethodPost, url, bytes.NewReader([]byte("nonsense")))
	if err != nil {
		return 0
	}
	if strings.HasSuffix(url, "/metrics") {
		req.SetBasicAuth("user", "word")
	}
	res, err := client.Do(req)
	if err != nil {
		return 0
	}
	res.Body.Close()
	return res.StatusCode
}

// Peers connect over TLS, so a server configuration without it is rejected.
func TestClusterTLSNeedsTLSBlock(t *testing.T) {
	dir := t.TempDir()
	a := newTestCA(t)
	cert, key := a.issueCert(dir, "node")
	ca := filepath.Join(dir, "ca.pem")
	path := filepath.Join(dir, "a.alloy")
	for name, text := range map[string]string{ca: a.pem, path: ""} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg := testConfig(dir)
	asNode("a")(&cfg)
	cfg.Cluster.TLS = ClusterTLS{Enabled: true, CAPath: ca, CertPath: cert, KeyPath: key}
	c, err := Open(cfg, path, &safeBuffer{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Load(); err == nil || !strings.Contains(err.Error(), "--cluster.enable-tls needs a tls block") {
		t.Errorf("got %v", err)
	}
}

// Two nodes join although users need a password, both over TLS and with a shared secret.
func TestNodesJoinBehindAuthentication(t *testing.T) {
	if testing.Short() {
		t.Skip("real time")
	}
	dir := t.TempDir()
	a := newTestCA(t)
	ca, secret := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "secret")
	for name, text := range map[string]string{ca: a.pem, secret: "a secret of some length\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f := func(what, text string, set func(*Config)) {
		t.Helper()
		one := startCollector(t, text, asNode("one"), set)
		two := startCollector(t, text, asNode("two", one.Addr()), set)
		waitFor(t, waitTimeout, what+": both serve", func() bool {
			return one.cluster.node.View().Load().Size(time.Now()) == 2 && two.cluster.node.View().Load().Size(time.Now()) == 2
		})
	}
	cert, key := a.issueCert(dir, "node")
	f("TLS", tlsBlock(cert, key, ""), func(cfg *Config) {
		cfg.Cluster.TLS = ClusterTLS{Enabled: true, CAPath: ca, CertPath: cert, KeyPath: key}
	})
	f("secret", "http {\n auth {\n  basic {\n   username = \"a\"\n   password = \"b\"\n  }\n }\n}\n", func(cfg *Config) {
		cfg.Cluster.SecretFile = secret
	})
}

func TestClusterBeyondLoopbackNeedsASecretOrTLS(t *testing.T) {
	f := func(listen string, cfg ClusterConfig, variable string, want bool) {
		t.Helper()
		t.Setenv(secretVariable, variable)
		cfg.applyDefaults()

		err := cfg.checkClosed(netip.MustParseAddrPort(listen))
		if (err == nil) != want || (err != nil && !strings.Contains(err.Error(), "--cluster.secret-file")) {
			t.Errorf("%s: %v", listen, err)
		}
	}
	f("127.0.0.2:80", ClusterConfig{}, "", true)
	f("[::1]:80", ClusterConfig{}, "", true)
	f("0.0.0.0:80", ClusterConfig{}, "", false)
	f("[::]:80", ClusterConfig{}, "", false)
	f("10.0.0.1:80", ClusterConfig{}, "", false)
	f("10.0.0.1:80", ClusterConfig{SecretFile: "secret"}, "", true)
	f("10.0.0.1:80", ClusterConfig{}, "secret", true)
	f("10.0.0.1:80", ClusterConfig{TLS: ClusterTLS{Enabled: true}}, "", true)
}

func TestNodeNameValidation(t *testing.T) {
	f := func(name string, want bool) {
		t.Helper()
		cfg := defaultClusterConfig(testVariant().PeerProviders)
		cfg.Node.Name = name
		if err := cfg.Validate(); (err == nil) != want {
			t.Errorf("name %q: %v; want that it is allowed: %t", name, err, want)
		}
	}
	f("a", true)
	f("node-0.divvy.example", true)
	f(`ä/ "x%2F<b>`, true)
	f(strings.Repeat("n", 200), true)
	f(strings.Repeat("n", 201), false)
	f(" ", false)
	f("a\n", false)
	f("a\x00b", false)
	f("\xff", false)
}

// An empty flag, as produced by an unset variable, counts as omitted.
func TestEmptyClusterFlagsUseDefaults(t *testing.T) {
	cfg := DefaultConfig(testVariant())
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	cfg.RegisterFlags(fs)
	err := fs.Parse([]string{
		"--cluster.enabled", "--cluster.node-name=", "--cluster.join-addresses=a:1, b:2,", "--cluster.advertise-interfaces=",
	})
	cfg.Cluster.applyDefaults()
	if err := errors.Join(err, cfg.Validate()); err != nil {
		t.Fatal(err)
	}
	want := DefaultConfig(testVariant()).Cluster
	if cfg.Cluster.Node.Name != want.Node.Name || !slices.Equal(cfg.Cluster.Self.Interfaces, want.Self.Interfaces) {
		t.Errorf("name %q, interfaces %q", cfg.Cluster.Node.Name, cfg.Cluster.Self.Interfaces)
	}
	if got := cfg.Cluster.Peers.Join; !slices.Equal(got, []string{"a:1", "b:2"}) {
		t.Errorf("join %q", got)
	}
}
