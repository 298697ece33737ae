package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"time"
)

// Issue returns a certificate for ServerName that c has signed.
func (c Certificate) Issue(lifetime time.Duration) Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: ServerName},
		NotBefore: time.Unix(0, 0),
		NotAfter:  time.Now().Add(lifetime),
		DNSNames:  []string{ServerName},
	}
	return encode(must(x509.CreateCertificate(rand.Reader, template, c.Pair.Leaf, key.Public(), c.Pair.PrivateKey)), key)
}
