package member

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// Config says how a Node takes part in its cluster.
type Config struct {
	Name      string         // of this node; unique in the cluster
	Cluster   string         // name of the cluster; nodes of another one are refused
	Advertise netip.AddrPort // where peers reach this node's HTTP listener
	Quorum    owner.Quorum   // members that are needed before anybody owns anything

	// Peers looks up host:port of peers to join; nil or an empty answer: this
	// node starts a cluster, unless a peer remembered in Dir responds. It is
	// called again every Rejoin.
	Peers    func(ctx context.Context) ([]string, error)
	Rejoin   time.Duration // 0: never, once peers were found
	MaxPeers int           // peers to contact at a time; 0: all

	TLS     *tls.Config    // for connections to peers; nil: plain HTTP/2
	PeerCAs *x509.CertPool // who signs the peers' certificates, which are then demanded: the listener has to ask for them
	Secret  []byte         // shared by all nodes, 16 bytes or more; nil: none. It excludes nodes of other software

	Version string // of the program
	Zone    string // where the node is; see also Node.SetLocation
	Host    string // the machine that it runs on

	Locality owner.Locality

	Dir string // where peers are remembered; empty: they are not

	// OnMessage takes what a component of another node sent to the one of the same ID
	// here; see Tell. It returns at once. Nil: nobody listens.
	OnMessage func(component, from string, note []byte)

	// Has reports whether a component here can do its share of the work: it has
	// targets. It returns at once. Nil: none can. See AnyHas.
	Has func(component string) bool

	Log      *slog.Logger
	Registry prometheus.Registerer

	Dial  func(ctx context.Context, network, addr string) (net.Conn, error) // nil: a net.Dialer
	Stall time.Duration                                                     // lateness that counts as having been stopped; 0: 1.5 s

	// Deprecated: Use OnMessage.
	Told func(component, from string, note []byte)
}

// Timings and limits that are not worth a setting.
const (
	probeInterval = 5 * time.Second // of the gossip, as is
	probeTimeout  = 2 * time.Second // this one

	// gossipInterval is longer than Alloy's 200 ms. Each packet is an HTTP request, and divvy nodes
	// send their changes to each other directly.
	gossipInterval = 500 * time.Millisecond

	// idleTimeout is how long an unused connection to a peer stays open. It is short because the
	// connection is pinged meanwhile, and a node contacts another peer every few seconds.
	idleTimeout = 5500 * time.Millisecond

	// batchDelay is the time for which a large cluster collects events, because each View costs all
	// components some work.
	batchDelay = 50 * time.Millisecond

	tickInterval         = 250 * time.Millisecond
	healInterval         = 5 * time.Second
	pulseInterval        = 500 * time.Millisecond
	messageTimeout       = 5 * time.Second        // a letter and its answer
	witnessTimeout       = 500 * time.Millisecond // of a witness that tries to reach a suspect
	dialTimeout          = time.Second
	leaveTimeout         = time.Second // for the gossip to spread that this node left
	drainTimeout         = time.Second // for notes that wait when Run ends
	maxSending           = 64          // letters on their way at the same time, without notes
	queueWorkers         = 16          // notes on their way at the same time
	minQueueCapacity     = 256         // queued messages in a small cluster; the same limit applies to retries
	queueCapacityPerNode = 16          // queued messages for each node of a large cluster
	maxAttempts          = 5           // of a note, in some ten seconds
	maxActiveMessages    = 256         // requests that are answered at the same time, without lifelines
	minSecretBytes       = 16          // bytes
)

func (c Config) withDefaults() Config {
	c.Stall = cmp.Or(c.Stall, 1500*time.Millisecond)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Registry == nil {
		c.Registry = prometheus.NewRegistry()
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	if c.TLS != nil {
		c.TLS = forceClientCert(c.TLS)
	}
	return c
}

// Validate reports everything that is wrong with c.
func (c *Config) Validate() error {
	var errs []error
	if c.Name == "" {
		errs = append(errs, errors.New("node name is empty"))
	}
	if !c.Advertise.IsValid() {
		errs = append(errs, errors.New("advertise address is not set"))
	}
	if c.PeerCAs != nil && c.TLS == nil {
		errs = append(errs, errors.New("peers' certificates are demanded, but there is no TLS to peers"))
	}
	if c.Secret != nil && len(c.Secret) < minSecretBytes {
		errs = append(errs, errors.New("cluster secret is shorter than 16 bytes"))
	}
	return errors.Join(errs...)
}
