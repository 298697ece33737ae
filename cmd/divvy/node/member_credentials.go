package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member"
)

// secretVariable has the default of --cluster.secret-file.
const secretVariable = "DIVVY_CLUSTER_SECRET_FILE"

// readSecrets reads the file of --cluster.secret-file as bytes. Decoding it as text could change the secret of
// a running cluster.
func (c *ClusterConfig) readSecrets() (credentials.List, error) {
	content, err := os.ReadFile(c.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("read --cluster.secret-file or $%s: %w", secretVariable, err)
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

// checkClosed returns an error if a stranger on another machine could join a node that listens on this address.
func (c *ClusterConfig) checkClosed(listen netip.AddrPort) error {
	if c.SecretFile != "" || c.TLS.Enabled || listen.Addr().IsLoopback() {
		return nil
	}

	return fmt.Errorf("any client that reaches port %d could join this cluster and get its data. Create a secret with\n\n"+
		"  (umask 077; head -c 32 /dev/urandom | base64 > cluster.secret)\n\n"+
		"copy it to all nodes, and set --cluster.secret-file=cluster.secret or $%s; or use --cluster.enable-tls.\n"+
		"To join running nodes of Alloy, or of divvy without a secret, see divvy doc cluster-settings",
		listen.Port(), secretVariable)
}

// configureTrust sets the credentials of node, which listens on the given address.
func (m *clusterMember) configureTrust(node *member.Config, listen netip.Addr) error {
	if m.cfg.SecretFile != "" {
		list, err := m.cfg.readSecrets()
		if err != nil {
			return err
		}
		if slip := list.FindSlip(); slip != "" {
			m.log.Warn("--cluster.secret-file has "+slip+", which counts as part of the secret; all nodes need the same bytes",
				"path", m.cfg.SecretFile)
		}

		m.isGossipOpen = list.IsOpen()
		node.ReadSecrets = m.cfg.readSecrets
	}
	if !m.cfg.TLS.Enabled {
		return nil
	}

	// Without a name, peers compare the certificate with the address that a connection comes from.
	m.certificateName = cmp.Or(m.cfg.TLS.ServerName, node.Advertise.Addr().String())
	if m.cfg.TLS.ServerName == "" && listen == node.Advertise.Addr() {
		node.Source = listen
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

// describeOpenRoutes says what clients without credentials can do through the routes for peers, or returns "".
func (m *clusterMember) describeOpenRoutes() string {
	switch {
	case m.node == nil || m.cfg.TLS.Enabled:
		return ""
	case m.isGossipOpen:
		return "--cluster.secret-file has the word none, so any client that reaches the port can join and take targets: " +
			"remove it when the last Alloy node has left"
	case m.cfg.SecretFile == "" && m.listener.HasPassword():
		return "the password of the http block does not protect the routes for peers, " +
			"so anyone who reaches the port can read labels and log lines: set --cluster.secret-file on all nodes"
	}
	return ""
}

// certificateInterval is how often the certificates of the server and the cluster are read.
const certificateInterval = 2 * time.Second

// followCredentials applies renewed certificates, and warns of an open cluster, until ctx is done.
func (m *clusterMember) followCredentials(ctx context.Context) {
	failure := rate.Sometimes{Interval: time.Minute}
	var warned string
	var hasFailed bool
	for wait := time.Duration(0); backoff.Sleep(ctx, wait); wait = certificateInterval {
		warning := m.describeOpenRoutes()
		if warning != "" && warning != warned {
			m.log.Warn(warning)
		}
		warned = warning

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
		invalid = m.certificates.Verify(m.certificateName)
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
