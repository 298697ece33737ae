package credentials

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync"
	"time"
)

// This file holds the certificates for TLS between nodes while their files change. It does no I/O.

// expiryMargin is how long before its end a replaced certificate is no longer used. It covers the requests under
// way and the difference between clocks.
const expiryMargin = 5 * time.Second

// Certificates has a node's own certificate and the authorities of its cluster. It is safe for concurrent use.
type Certificates struct {
	mu          sync.Mutex
	own         *tls.Certificate
	authorities *x509.CertPool
	generation  uint64
	reconnectAt time.Time // zero: no change is waiting
}

// Set records the current content of the files. It must be called before the other methods.
func (s *Certificates) Set(own *tls.Certificate, authorities *x509.CertPool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	hasChanged := s.own != nil && !(own.Leaf.Equal(s.own.Leaf) && authorities.Equal(s.authorities))
	if hasChanged && s.reconnectAt.IsZero() {
		remaining := time.Until(s.own.Leaf.NotAfter) - expiryMargin
		s.reconnectAt = time.Now().Add(min(Propagation, remaining))
	}

	s.own = own
	s.authorities = authorities
}

// Own is for tls.Config.GetClientCertificate.
func (s *Certificates) Own(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.own, nil
}

// Authorities returns the current authorities.
func (s *Certificates) Authorities() *x509.CertPool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.authorities
}

// Generation increases when open connections should be replaced: after a change has had time to reach the peers,
// and before the previous certificate expires.
func (s *Certificates) Generation() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.reconnectAt.IsZero() && !time.Now().Before(s.reconnectAt) {
		s.generation++
		s.reconnectAt = time.Time{}
	}
	return s.generation
}

// Verify returns the reason why a peer with the same authorities rejects this node's certificate, or nil.
// The peer expects it to be valid for name.
func (s *Certificates) Verify(name string) error {
	s.mu.Lock()
	der := slices.Concat(s.own.Certificate...)
	authorities := s.authorities
	s.mu.Unlock()

	chain, err := x509.ParseCertificates(der)
	if err != nil {
		return err
	}
	return cmp.Or(VerifyChain(chain, authorities), chain[0].VerifyHostname(name))
}

// VerifyChain verifies a node's certificate, which is the first of chain, at the current time.
func VerifyChain(chain []*x509.Certificate, authorities *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}

	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         authorities,
		Intermediates: intermediates,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err
}
