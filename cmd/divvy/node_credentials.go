package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/fleet/member"
	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/fleet/secrets"
	"github.com/divvy-collector/divvy/web"
)

// readSecrets reads the file of --cluster.secret-file.
func (c *ClusterConfig) readSecrets() (secrets.List, error) {
	content, err := os.ReadFile(c.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("read --cluster.secret-file: %w", err)
	}

	list, err := secrets.Parse(content)
	if err != nil {
		return nil, fmt.Errorf("--cluster.secret-file %s %w", c.SecretFile, err)
	}
	return list, nil
}

// peerCertificates holds the latest valid content of the files for TLS between nodes.
type peerCertificates struct {
	own         atomic.Pointer[tls.Certificate]
	authorities atomic.Pointer[x509.CertPool]
}

// load reads the files, and passes the authorities to the listener.
func (p *peerCertificates) load(cfg ClusterTLS, listener *web.Listener) error {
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

	p.own.Store(&own)
	p.authorities.Store(authorities)
	listener.AdmitPeers(text)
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
		m.isOpen = m.isOpen && list.IsOpen()
		node.ReadSecrets = m.cfg.readSecrets
	}
	if !m.cfg.TLS.Enabled {
		return nil
	}

	node.CurrentCAs = m.certificates.authorities.Load
	node.TLS = &tls.Config{
		ServerName: m.cfg.TLS.ServerName,
		MinVersion: tls.VersionTLS12,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return m.certificates.own.Load(), nil
		},
	}
	return m.certificates.load(m.cfg.TLS, m.listener)
}

// isOpenDespitePassword reports whether the routes for peers give anyone the data that the password of the http
// block protects.
func (m *clusterMember) isOpenDespitePassword() bool { return m.isOpen && m.listener.HasPassword() }

// certificateInterval is how often the certificates of the server and the cluster are read.
const certificateInterval = 2 * time.Second

// followCredentials applies renewed certificates, and warns of an open cluster, until ctx is done.
func (m *clusterMember) followCredentials(ctx context.Context) {
	failure := rate.Sometimes{Interval: time.Minute}
	wasOpen := false
	for wait := time.Duration(0); backoff.Sleep(ctx, wait); wait = certificateInterval {
		isOpen := m.isOpenDespitePassword()
		if isOpen && !wasOpen {
			m.log.Warn("the password of the http block does not protect the routes for peers, " +
				"through which anyone can read labels and log lines; set --cluster.secret-file or --cluster.enable-tls")
		}
		wasOpen = isOpen

		if err := m.renewCertificates(); err != nil {
			failure.Do(func() { m.log.Warn("cannot renew a certificate; keeping the previous one", "err", err) })
		}
	}
}

func (m *clusterMember) renewCertificates() (err error) {
	if m.cfg.Enabled && m.cfg.TLS.Enabled {
		err = m.certificates.load(m.cfg.TLS, m.listener)
	}
	if m.listener.IsOutdated() {
		err = errors.Join(err, m.listener.Refresh())
	}
	return err
}
