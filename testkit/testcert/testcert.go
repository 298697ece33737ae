// Package testcert creates certificates and TLS servers for tests and benchmarks.
package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

// ServerName is a name for which every Certificate is valid, besides localhost and 127.0.0.1.
const ServerName = "server.test"

// A Certificate is valid for servers and clients.
type Certificate struct {
	CertPEM, KeyPEM []byte
	Pair            tls.Certificate
}

// New returns a self-signed Certificate with a new key.
func New(commonName string) Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, NotBefore: time.Unix(0, 0), NotAfter: time.Now().AddDate(1, 0, 0),
		DNSNames: []string{ServerName, "localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true,
	}
	return encode(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)), key)
}

func encode(der []byte, key *ecdsa.PrivateKey) Certificate {
	c := Certificate{
		CertPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		KeyPEM:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}),
	}
	c.Pair = must(tls.X509KeyPair(c.CertPEM, c.KeyPEM))
	return c
}

// NewServerConfig returns the configuration of a server that presents c and offers the protocols.
func (c Certificate) NewServerConfig(protocols ...string) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{c.Pair}, NextProtos: protocols}
}

// NewClientConfig returns the configuration of a client that trusts only c.
func (c Certificate) NewClientConfig() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(c.Pair.Leaf)
	return &tls.Config{RootCAs: roots}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic("BUG: create a certificate: " + err.Error())
	}
	return v
}
