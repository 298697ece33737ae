package member

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// issueCert returns a certificate that parent signed, or that signed itself.
func issueCert(t *testing.T, until time.Time, parent *x509.Certificate, by *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: until.Add(-time.Hour), NotAfter: until, IsCA: parent == nil, BasicConstraintsValid: true}
	c.DNSNames = []string{"divvy.example"}
	c.IPAddresses = []net.IP{net.IPv4(10, 0, 0, 1)}
	if parent == nil {
		parent, by = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	c, err = x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c, key
}

func TestPeersNeedACertificateOfTheAuthorityForTheirName(t *testing.T) {
	soon, past := time.Now().Add(time.Minute), time.Now().Add(-time.Minute)
	ca, key := issueCert(t, soon, nil, nil)
	good, _ := issueCert(t, soon, ca, key)
	expired, _ := issueCert(t, past, ca, key)
	foreign, _ := issueCert(t, soon, nil, nil)

	client, server := newTestPair()
	if err := server.verifyPeer(&http.Request{}); err != nil {
		t.Errorf("where no certificate is demanded: %v", err)
	}

	server.cfg.PeerCAs = x509.NewCertPool()
	server.cfg.PeerCAs.AddCert(ca)
	if server.verifyPeer(&http.Request{}) == nil {
		t.Error("plain HTTP passes")
	}

	f := func(name, from, want string, chain ...*x509.Certificate) {
		t.Helper()
		server.cfg.TLS = &tls.Config{ServerName: name}
		err := server.verifyPeer(&http.Request{RemoteAddr: from + ":5000", TLS: &tls.ConnectionState{PeerCertificates: chain}})
		if text := fmt.Sprint(err); !strings.Contains(text, want) {
			t.Errorf("name %q, from %s: %s; want %q", name, from, text, want)
		}
	}
	f("divvy.example", "10.0.0.7", "<nil>", good)
	f("divvy.example", "10.0.0.1", "require a client certificate")
	f("divvy.example", "10.0.0.1", "expired", expired)
	f("divvy.example", "10.0.0.1", "unknown authority", foreign)
	f("wiki.example", "10.0.0.1", "not for --cluster.tls-server-name", good)
	f("", "10.0.0.1", "<nil>", good)
	f("", "10.0.0.7", "not for its address", good)

	server.state.mergeEntries(roster.Message{Kind: roster.Send, Entries: client.state.listEntries()})
	f("", "10.0.0.7", "<nil>", good)
}
