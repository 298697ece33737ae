package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member"
)

// readSecrets reads the file of --cluster.secret-file.
func (c *ClusterConfig) readSecrets() (credentials.List, error) {
	content, err := os.ReadFile(c.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("read --cluster.secret-file: %w", err)
	}

	list, err := credentials.Parse(content)
	if err != nil {
		return nil, fmt.Errorf("--cluster.secret-file %s %w", c.SecretFile, err)
	}
	return list, nil
}

// loadCertificates reads the files for TLS between nodes, and passes the authorities to the listener.
func (m *clusterMember) loadCertificates() error {
	cfg := m.cfg.TLS
	text, err := os.ReadFile(cfg.CAPath)
	if err != nil {
		return fmt.Errorf("read --cluster.tls-ca-path: %w", err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(text) {
		return fmt.Errorf("--cluster.tls-ca-path %s holds no certificate", cfg.CAPath)
	}

	own, err := tls.LoadX509KeyPair(cfg.CertPath, cfg.KeyPath)
	if err != nil {
		return fmt.Errorf("load --cluster.tls-cert-path and --cluster.tls-key-path: %w", err)
	}

	m.certificates.Set(&own, authorities)
	m.listener.AdmitPeers(text)
	return nil
}

// configureTrust sets the credentials of node.
func (m *clusterMember) configureTrust(node *member.Config) error {
	m.isOpen = !m.cfg.TLS.Enabled
	if m.cfg.SecretFile != "" {
		list, err := m.cfg.readSecrets()
		if err != nil {
			return err
		}
		if slip := list.FindSlip(); slip != "" {
			m.log.Warn("--cluster.secret-file has "+slip+", which counts as part of the secret; all nodes need the same bytes",
				"path", m.cfg.SecretFile)
		}

		m.isOpen = m.isOpen && list.IsOpen()
		node.ReadSecrets = m.cfg.readSecrets
	}
	if !m.cfg.TLS.Enabled {
		return nil
	}

	node.CurrentCAs = m.certificates.Authorities
	node.TLSGeneration = m.certificates.Generation
	node.TLS = &tls.Config{
		ServerName:           m.cfg.TLS.ServerName,
		MinVersion:           tls.VersionTLS12,
		GetClientCertificate: m.certificates.Own,
	}
	return m.loadCertificates()
}

// isOpenDespitePassword reports whether the routes for peers give anyone the data that the password of the http
// block protects.
func (m *clusterMember) isOpenDespitePassword() bool { return m.isOpen && m.listener.HasPassword() }

// certificateInterval is how often the certificates of the server and the cluster are read.
const certificateInterval = 2 * time.Second

// followCredentials applies renewed certificates, and warns of an open cluster, until ctx is done.
func (m *clusterMember) followCredentials(ctx context.Context) {
	failure := rate.Sometimes{Interval: time.Minute}
	var wasOpen, hasFailed bool
	for wait := time.Duration(0); backoff.Sleep(ctx, wait); wait = certificateInterval {
		isOpen := m.isOpenDespitePassword()
		if isOpen && !wasOpen {
			m.log.Warn("the password of the http block does not protect the routes for peers, " +
				"through which anyone can read labels and log lines; set --cluster.secret-file or --cluster.enable-tls")
		}
		wasOpen = isOpen

		// One failure is normal, because a certificate and its key are two files.
		err := m.renewCertificates()
		if err != nil && hasFailed {
			m.certificateError.Store(&err)
			failure.Do(func() { m.log.Warn("a certificate needs attention", "err", err) })
		} else {
			m.certificateError.Store(nil)
		}
		hasFailed = err != nil
	}
}

// renewCertificates applies the current files, and checks this node's certificate.
func (m *clusterMember) renewCertificates() error {
	var unread, invalid error
	if m.cfg.Enabled && m.cfg.TLS.Enabled {
		unread = m.loadCertificates()
		invalid = m.certificates.Verify()
	}
	if m.listener.IsOutdated() {
		unread = cmp.Or(unread, m.listener.Refresh())
	}

	switch {
	case unread != nil:
		return fmt.Errorf("the previous certificate stays in use: %w", unread)
	case invalid != nil:
		return fmt.Errorf("its certificate is not valid for the cluster: renew --cluster.tls-cert-path %s: %w",
			m.cfg.TLS.CertPath, invalid)
	}
	return nil
}
