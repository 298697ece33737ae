package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/testkit/testcert"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// enableTLS adds the flags for the files of setCertificates, and returns the block that the configuration needs.
func (d *divvy) enableTLS() string {
	d.args = append(d.args, "--cluster.enable-tls", "--cluster.tls-server-name="+testcert.ServerName,
		"--cluster.tls-ca-path="+d.path("ca.pem"),
		"--cluster.tls-cert-path="+d.path("cert.pem"),
		"--cluster.tls-key-path="+d.path("key.pem"))
	return fmt.Sprintf("http {\ntls {\ncert_file = %q\nkey_file = %q\n}\n}\n", d.path("cert.pem"), d.path("key.pem"))
}

func (d *divvy) setCertificates(own testcert.Certificate, authorities ...testcert.Certificate) {
	d.tls = &tls.Config{ServerName: testcert.ServerName, RootCAs: x509.NewCertPool()}
	var bundle []byte
	for _, ca := range authorities {
		d.tls.RootCAs.AddCert(ca.Pair.Leaf)
		bundle = append(bundle, ca.CertPEM...)
	}

	d.replaceFile("ca.pem", string(bundle))
	d.replaceFile("cert.pem", string(own.CertPEM))
	d.replaceFile("key.pem", string(own.KeyPEM))
}

// checkNoRejections fails the test if a node has responded to a peer with this status.
func (d *divvy) checkNoRejections(status int) {
	d.fx.t.Helper()
	code, page := d.get("/metrics")
	pattern := regexp.MustCompile(`(?m)^divvy_cluster_refused_requests_total.*"` + http.StatusText(status) + `".* [1-9].*`)
	if line := pattern.FindString(page); line != "" || code != http.StatusOK {
		d.fx.t.Errorf("%s responds with %d: %s", d.addr, code, line)
	}
}

// Without a restart or a reload, the nodes get a new authority, new certificates and, at different times, a new
// secret. The old certificates expire meanwhile.
func TestNewCredentialsCostNoSlot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	names := []string{"a", "b", "c"}
	oldCA, newCA := testcert.New("old"), testcert.New("new")
	short := oldCA.Issue(40 * time.Second)
	for _, name := range nameNodes(4) {
		d := c.node(name)
		config, _ := os.ReadFile(d.path("config.alloy")) // node has just written it
		d.configure(string(config) + d.enableTLS())
		d.setCertificates(short, oldCA)
	}
	c.node("a").start()
	from := c.startAndWarmUp(names...)

	renewed := newCA.Issue(time.Hour)
	for i, files := range [][]testcert.Certificate{{short, oldCA, newCA}, {renewed, oldCA, newCA}, {renewed, newCA}} {
		for _, d := range c.nodes {
			d.setCertificates(files[0], files[1:]...)
		}
		c.node(names[i]).setSecret(secondSecret)
		c.wait(slotInterval)
	}

	c.waitUntil(time.Minute, "the old credentials have ended", func() bool {
		hasOldSecret := func(name string) bool { return len(c.node(name).grepLog("secrets have changed.*accepted=1")) == 0 }
		return !slices.ContainsFunc(names, hasOldSecret) && time.Now().After(short.Pair.Leaf.NotAfter)
	})
	c.node("c").stop()
	c.node("c").start()
	c.wait(slotInterval + slotLate)
	c.checkExactlyOnce(from)
	c.node("a").checkNoRejections(http.StatusForbidden)

	c.node("d").launch()
	c.waitUntil(30*time.Second, "the old secret is rejected", func() bool { return len(c.node("d").grepLog("another secret")) > 0 })
	if !c.hasConverged(names...) {
		t.Errorf("the members are %v", c.node("a").listPeers())
	}
}

// restartWithSecret gives all nodes this file, and then restarts one after the other with a program.
func (c *cluster) restartWithSecret(content, program string, names []string) {
	c.t.Helper()
	for _, name := range names {
		c.node(name).setSecret(content)
	}
	for _, name := range names {
		c.node(name).stop()
		c.node(name).program = program
		c.node(name).start()
	}
}

// checkClosed checks that the cluster has missed no slot, and rejects a request without the secret.
func (c *cluster) checkClosed(from time.Time) {
	c.t.Helper()
	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
	if code, text := c.node("a").postBacklog("b"); code != http.StatusUnauthorized {
		c.t.Errorf("a request without the secret gets %d: %s", code, text)
	}
}

// These are the three rolling restarts of the manual for a cluster of 0.6.0 without a secret.
func TestUpgradeOfAnOpenClusterCostsNoSlot(t *testing.T) {
	testenv.RequireLong(t)
	old := buildRelease(t, release060)
	names := []string{"a", "b", "c"}
	c := newCluster(t, len(names))
	for _, name := range names {
		c.node(name).removeSecret()
		c.node(name).program = old
	}
	c.node("a").start()
	from := c.startAndWarmUp(names...)

	c.restartWithSecret(openGossip, old, names)
	c.restartWithSecret(firstSecret+"\naccept: none", old, names)
	c.restartWithSecret(firstSecret, "", names)
	c.checkClosed(from)
}

// These are the two rolling restarts of the manual after the last node of Alloy has left.
func TestClosingTheGossipCostsNoSlot(t *testing.T) {
	testenv.RequireLong(t)
	names := []string{"a", "b", "c"}
	c := newCluster(t, len(names))
	for _, name := range names {
		c.node(name).setSecret(openGossip)
	}
	c.node("a").start()
	from := c.startAndWarmUp(names...)
	checkNote := func(want bool) {
		t.Helper()
		if _, status := c.node("a").get("/api/v0/fleet/status"); strings.Contains(status, string(condition.PeerRoutesOpen)) != want {
			t.Errorf("the status is %s", status)
		}
	}
	checkNote(true)

	c.restartWithSecret(firstSecret+"\naccept: none", "", names)
	c.restartWithSecret(firstSecret, "", names)
	c.checkClosed(from)
	checkNote(false)
}
