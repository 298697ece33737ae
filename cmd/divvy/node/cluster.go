package node

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/divvy-collector/divvy/cluster/lookup"
	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/standaside"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/fleet/balancer"
)

// ClusterConfig holds the cluster settings of this node. The zero value is a single-node cluster.
// Flags write directly into the nested configurations; the other fields are set when the node is
// opened.
//
// Peers.Join lists peers or their DNS names, and Peers.Provider names a discovery provider. At most
// one of them may be set. With neither, this node waits for peers to contact it.
type ClusterConfig struct {
	Enabled      bool
	Node         member.Config // flags set Name, Cluster, Zone, Host, Locality, Quorum, Rejoin and MaxPeers
	Peers        lookup.Config // flags set Join and Provider
	Self         lookup.Self   // flags set Address and Interfaces
	TLS          ClusterTLS
	Balance      balancer.Mode
	StandAside   standaside.Mode
	ShareBacklog string        // "on" or "off"
	SecretFile   string        // file with the secret that all nodes share; empty: no secret
	OrderTimeout time.Duration // 0: the default

	balanceInterval time.Duration // 0: the default
}

// ClusterTLS holds the TLS settings for connections between peers.
type ClusterTLS struct {
	Enabled                   bool
	CAPath, CertPath, KeyPath string // PEM files
	ServerName                string // expected in peers' certificates; empty: their address
}

// HostName returns the name of this host, which is the default node name.
func HostName() string {
	host, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	return host
}

// defaultClusterConfig names the node after the host.
func defaultClusterConfig(providers map[string]lookup.Provider) ClusterConfig {
	return ClusterConfig{
		Node:  member.Config{Name: HostName(), Rejoin: time.Minute, MaxPeers: 5},
		Peers: lookup.Config{Providers: providers},
		Self:  lookup.Self{Interfaces: defaultInterfaces()},

		Balance:      balancer.On,
		StandAside:   standaside.On,
		ShareBacklog: "on",
		OrderTimeout: order.DefaultTimeout,
	}
}

func (c *ClusterConfig) registerFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&c.Enabled, "cluster.enabled", c.Enabled, "join a cluster, or start one")
	fs.StringVar(&c.Node.Name, "cluster.node-name", c.Node.Name, "`name` of this node, unique in the cluster")
	fs.StringVar(&c.Self.Address, "cluster.advertise-address", c.Self.Address,
		"`host[:port]` by which peers reach this node")
	fs.StringSliceVar(&c.Self.Interfaces, "cluster.advertise-interfaces", c.Self.Interfaces,
		"`interfaces` to take the advertised address from, or \"all\"")

	fs.StringSliceVar(&c.Peers.Join, "cluster.join-addresses", c.Peers.Join, "`addresses` of peers to join")
	fs.StringVar(&c.Peers.Provider, "cluster.discover-peers", c.Peers.Provider,
		"how to look up peers, as `key=value pairs`; not together with --cluster.join-addresses")
	fs.DurationVar(&c.Node.Rejoin, "cluster.rejoin-interval", c.Node.Rejoin,
		"how often to look for peers again; 0 means never")
	fs.IntVar(&c.Node.MaxPeers, "cluster.max-join-peers", c.Node.MaxPeers,
		"`number` of peers to contact when joining; 0 means all")
	fs.StringVar(&c.Node.Cluster, "cluster.name", c.Node.Cluster,
		"`name` of the cluster; nodes with another name are rejected")
	fs.IntVar(&c.Node.Quorum.Size, "cluster.wait-for-size", c.Node.Quorum.Size,
		"scrape no shared targets until the cluster has `n` nodes")
	fs.DurationVar(&c.Node.Quorum.Timeout, "cluster.wait-timeout", c.Node.Quorum.Timeout,
		"scrape shared targets after this long even if the cluster is smaller; 0 waits forever")

	fs.StringVar(&c.Node.Zone, "cluster.zone", c.Node.Zone,
		"`name` of the zone that this node is in; in Kubernetes, by default that of its host")
	fs.StringVar(&c.Node.Host, "cluster.host", c.Node.Host,
		"`name` of the Kubernetes node or machine that this node runs on; by default $K8S_NODE_NAME")
	fs.TextVar(&c.Node.Locality, "cluster.locality", c.Node.Locality,
		"`scope` from which a target is scraped whenever a node serves there: off (anywhere), zone or host")

	fs.StringVar((*string)(&c.Balance), "cluster.balance", string(c.Balance),
		"whether nodes balance their load by lending each other targets: "+
			"off, advise (only report the proposed moves) or on")
	fs.StringVar((*string)(&c.StandAside), "cluster.stand-aside", string(c.StandAside),
		"whether this node leaves its targets to its peers while it has a fault that they do not have: "+
			"off, advise (only report the fault) or on")
	fs.StringVar(&c.ShareBacklog, "cluster.share-backlog", c.ShareBacklog,
		"whether undelivered data moves to a peer when this node stops or cannot reach a receiver, "+
			"and from peers to this node: on or off")
	fs.DurationVar(&c.OrderTimeout, "cluster.order-timeout", c.OrderTimeout,
		"the longest time for which new data waits for the older data of a peer that delivers nothing, "+
			"while the receiver is reachable; for a crashed peer, no longer than its backlog was old")

	fs.StringVar(&c.SecretFile, "cluster.secret-file", c.SecretFile,
		"`file` with a secret that all nodes share; required unless they use TLS or listen on loopback; "+
			"by default $"+secretVariable)
	c.TLS.registerFlags(fs)

	fs.DurationVar(&c.balanceInterval, "cluster.balance-interval", c.balanceInterval,
		"for tests: the time between two plans of the balancer")
	fs.Lookup("cluster.balance-interval").Hidden = true
}

func (c *ClusterTLS) registerFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&c.Enabled, "cluster.enable-tls", c.Enabled, "use TLS between peers")
	fs.StringVar(&c.CAPath, "cluster.tls-ca-path", c.CAPath, "PEM `file` with the authorities that sign peers' certificates")
	fs.StringVar(&c.CertPath, "cluster.tls-cert-path", c.CertPath, "PEM `file` with this node's certificate")
	fs.StringVar(&c.KeyPath, "cluster.tls-key-path", c.KeyPath, "PEM `file` with the key of this node's certificate")
	fs.StringVar(&c.ServerName, "cluster.tls-server-name", c.ServerName, "`name` expected in peers' certificates")
}

// applyDefaults treats empty flags as omitted, because unset environment variables expand to empty
// values. The node name defaults to the host name, and empty list items are ignored.
func (c *ClusterConfig) applyDefaults() {
	c.Node.Name = cmp.Or(c.Node.Name, HostName())
	c.Node.Host = cmp.Or(c.Node.Host, os.Getenv("K8S_NODE_NAME"))
	c.SecretFile = cmp.Or(c.SecretFile, os.Getenv(secretVariable))
	c.Balance = cmp.Or(c.Balance, balancer.On)
	c.ShareBacklog = cmp.Or(c.ShareBacklog, "on")
	c.StandAside = cmp.Or(c.StandAside, standaside.On)

	c.Peers.Join = trimItems(c.Peers.Join)
	c.Self.Interfaces = trimItems(c.Self.Interfaces)
	if len(c.Self.Interfaces) == 0 {
		c.Self.Interfaces = defaultInterfaces()
	}
}

// defaultInterfaces are the usual names of the first network interface.
func defaultInterfaces() []string { return []string{"eth0", "en0"} }

// trimItems trims the white space around each item and removes blank items.
func trimItems(list []string) []string {
	var out []string
	for _, item := range list {
		if trimmed := strings.TrimSpace(item); trimmed != "" {
			out = append(out, trimmed)
		}
	}
	return out
}

// Validate returns all errors in c, joined. Invalid values are rejected even if clustering is
// disabled, so that they are found early. The TLS files are read only if they are used.
func (c *ClusterConfig) Validate() error {
	var errs []error
	rejectIf := func(wrong bool, format string, args ...any) {
		if wrong {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}

	rejectIf(len(c.Peers.Join) > 0 && c.Peers.Provider != "",
		"--cluster.join-addresses and --cluster.discover-peers cannot be used together; leave one out")
	errs = append(errs, c.validateNames()...)

	rejectIf(c.Node.Rejoin < 0, "--cluster.rejoin-interval %s is negative", c.Node.Rejoin)
	rejectIf(c.OrderTimeout < 0, "--cluster.order-timeout %s is negative", c.OrderTimeout)
	rejectIf(c.Node.MaxPeers < 0, "--cluster.max-join-peers %d is negative", c.Node.MaxPeers)
	rejectIf(c.Node.Quorum.Size < 0, "--cluster.wait-for-size %d is negative", c.Node.Quorum.Size)
	rejectIf(c.Node.Quorum.Timeout < 0, "--cluster.wait-timeout %s is negative", c.Node.Quorum.Timeout)

	rejectIf(!slices.Contains([]balancer.Mode{balancer.Off, balancer.Advise, balancer.On}, c.Balance),
		"--cluster.balance %q is none of off, advise and on", c.Balance)
	rejectIf(!slices.Contains([]standaside.Mode{"", standaside.Off, standaside.Advise, standaside.On}, c.StandAside),
		"--cluster.stand-aside %q is none of off, advise and on", c.StandAside)
	rejectIf(!slices.Contains([]string{"", "on", "off"}, c.ShareBacklog),
		"--cluster.share-backlog %q is neither on nor off", c.ShareBacklog)

	rejectIf(!isValidAdvertiseAddr(c.Self.Address),
		"--cluster.advertise-address %q is not host or host:port", c.Self.Address)
	errs = append(errs, c.validatePeers()...)

	if c.Enabled && c.TLS.Enabled {
		errs = append(errs, c.TLS.validate())
	}
	if c.Enabled && c.SecretFile != "" {
		_, err := c.readSecrets()
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// validateNames rejects names that are unprintable or too long for cluster messages. A truncated
// name could collide with that of another node.
func (c *ClusterConfig) validateNames() (errs []error) {
	for _, f := range []struct {
		flag, text string
		maxBytes   int
	}{
		{"node-name", c.Node.Name, roster.MaxName},
		{"name", c.Node.Cluster, maxClusterName},
		{"zone", c.Node.Zone, roster.MaxZone},
		{"host", c.Node.Host, maxHostName},
		{"advertise-address", c.Self.Address, roster.MaxName},
	} {
		if n := len(f.text); n > f.maxBytes {
			errs = append(errs, fmt.Errorf("--cluster.%s has %d bytes; at most %d are allowed", f.flag, n, f.maxBytes))
		}
		if !isPrintable(f.text) {
			errs = append(errs,
				fmt.Errorf("--cluster.%s %q has spaces around it or characters that cannot be printed", f.flag, f.text))
		}
	}
	return errs
}

// isPrintable reports whether text is printable UTF-8 without surrounding white space.
func isPrintable(text string) bool {
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return utf8.ValidString(text) && !strings.ContainsFunc(text, isUnprintable) && strings.TrimSpace(text) == text
}

// maxHostName is the length of the longest name in DNS and in Kubernetes, in bytes.
const maxHostName = 253

// maxClusterName is the maximum length of the label that precedes each gossip packet, in bytes.
const maxClusterName = 255

// validatePeers checks the peer discovery flags.
func (c *ClusterConfig) validatePeers() []error {
	flag := "join-addresses"
	if len(c.Peers.Join) == 0 {
		flag = "discover-peers"
	} else if c.Peers.Provider != "" {
		return nil // Validate reports this conflict
	}

	var errs []error
	if err := c.Peers.Validate(); err != nil {
		for _, e := range configfile.FlattenErrors(err) {
			errs = append(errs, fmt.Errorf("--cluster.%s: %w", flag, e))
		}
	}
	return errs
}

// isValidAdvertiseAddr reports whether addr is empty, or an IP address or host name with an
// optional port. It checks only the syntax: reachability is unknown until peers connect.
func isValidAdvertiseAddr(addr string) bool {
	if addr == "" || net.ParseIP(addr) != nil {
		return true
	}

	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return !strings.ContainsAny(addr, ":/ ")
	}

	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0 && host != ""
}

// validate reads the three files and checks that they belong together.
func (c *ClusterTLS) validate() error {
	var errs []error
	for _, f := range []struct{ flag, path string }{
		{"cluster.tls-ca-path", c.CAPath},
		{"cluster.tls-cert-path", c.CertPath},
		{"cluster.tls-key-path", c.KeyPath},
	} {
		if f.path == "" {
			errs = append(errs, fmt.Errorf("--cluster.enable-tls needs --%s", f.flag))
		} else if _, err := os.ReadFile(f.path); err != nil {
			errs = append(errs, fmt.Errorf("read --%s: %w", f.flag, err))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}

	if _, err := tls.LoadX509KeyPair(c.CertPath, c.KeyPath); err != nil {
		errs = append(errs, fmt.Errorf("load --cluster.tls-cert-path and --cluster.tls-key-path: %w", err))
	}
	if pem, err := os.ReadFile(c.CAPath); err == nil && !x509.NewCertPool().AppendCertsFromPEM(pem) {
		errs = append(errs, fmt.Errorf("--cluster.tls-ca-path %s holds no certificate", c.CAPath))
	}
	return errors.Join(errs...)
}
