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

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Config configures a Node.
type Config struct {
	Name      string         // of this node; unique in the cluster
	Cluster   string         // name of the cluster; nodes of another cluster are rejected
	Advertise netip.AddrPort // where peers reach this node's HTTP listener
	Quorum    owner.Quorum   // members that are needed before any slot has an owner

	// Peers looks up host:port of peers to join. It is called again every Rejoin. If it is nil or
	// returns no address, this node starts a cluster, unless a peer saved in Dir responds.
	Peers    func(ctx context.Context) ([]string, error)
	Rejoin   time.Duration // 0: never, once peers were found
	MaxPeers int           // peers to contact at a time; 0: all

	// LookupLag is how long the result of Peers may be out of date after the start; 0: not at all.
	// During that time, a node that has found no participant does not serve while Peers fails
	// or, with ListsSelf, omits the IP address of Advertise.
	LookupLag time.Duration
	ListsSelf bool

	TLS     *tls.Config    // for connections to peers; nil: plain HTTP/2
	PeerCAs *x509.CertPool // if set, peers need a certificate from these CAs; the listener must request it
	Secret  []byte         // shared by all nodes, 16 bytes or more; nil: none. It excludes nodes of other software

	// These functions let the credentials change while the node runs. They may be nil.
	CurrentCAs    func() *x509.CertPool            // replaces PeerCAs and the RootCAs of TLS
	TLSGeneration func() uint64                    // changes when the connections to peers need a new handshake
	ReadSecrets   func() (credentials.List, error) // replaces Secret; it is called every few seconds

	Version string // of the program
	Zone    string // where the node is; see also Node.SetLocation
	Host    string // the machine that it runs on

	Locality owner.Locality

	Dir string // where the addresses of peers are saved; empty: they are not

	// OnMessage receives a message that a component on another node sent to the local component
	// with the same ID; see Node.SendMessage. It must not block. If it is nil, messages are
	// dropped.
	OnMessage func(component, from string, payload []byte)

	// Has reports whether a local component can do its share of the work, that is, has targets. It
	// must not block. Nil means that none can. See Node.AnyHas.
	Has func(component string) bool

	Log      *slog.Logger
	Registry prometheus.Registerer

	// Dial opens connections to peers; nil: a net.Dialer, which connects from Source if that is set.
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Source netip.Addr

	// Stall is the delay of the loop that counts as a pause; 0: 1.5 s.
	Stall time.Duration
}

// Timings and limits that are not worth a setting.
const (
	// The probes have Alloy's timings. They may be slow, because lifelines detect the death of a divvy node.
	probeInterval = 5 * time.Second // of the gossip
	probeTimeout  = 2 * time.Second // of the gossip

	// gossipInterval is longer than Alloy's 200 ms. Each packet is an HTTP request, and divvy nodes
	// send their changes to each other directly.
	gossipInterval = 500 * time.Millisecond

	// defaultFanOut is the number of peers in each round of the gossip, as in Alloy.
	defaultFanOut = 3

	// idleTimeout is how long an unused connection to a peer stays open. It is short because the
	// connection is pinged meanwhile, and a node contacts another peer every few seconds.
	idleTimeout = 5500 * time.Millisecond

	// batchDelay is the time for which a large cluster collects events, because each View costs all
	// components some work.
	batchDelay = 50 * time.Millisecond

	// tickInterval is the precision of the roster's timeouts, so it must be below roster.Config.Resend.
	tickInterval = 250 * time.Millisecond

	// A longer healInterval prolongs a partition, and a shorter one sends more requests to removed nodes.
	healInterval = 5 * time.Second

	// Five pulses fit into roster.Config.Silence, so a few late ones cause no suspicion.
	pulseInterval = 500 * time.Millisecond

	// messageTimeout equals the roster's lead, after which an announcement is too late anyway.
	messageTimeout = 5 * time.Second // for a request and its response

	// The requester waits 600 ms for a witness, and must receive the report of a failure in that time.
	witnessTimeout = 500 * time.Millisecond // for a witness's probe of a suspect

	// dialTimeout is below attemptTimeout, so that an attempt has time left for its request.
	dialTimeout = time.Second

	// These timeouts are short because they delay the exit. leaveTimeout spans two rounds of gossip.
	leaveTimeout = time.Second // for the gossip to spread that this node left
	drainTimeout = time.Second // for component messages that are queued when Run ends

	// An unresponsive peer occupies a sender until the timeout, so a few such peers must not occupy all.
	maxSending   = 64 // messages of the roster in flight
	queueWorkers = 16 // component messages in flight

	// The queue must hold the messages that several components send to all peers after a change.
	minQueueCapacity     = 256 // queued messages in a small cluster; the same limit applies to retries
	queueCapacityPerNode = 16  // queued messages for each node of a large cluster

	// The backoffs between these attempts cover most of the 5 s for which a new owner of a target waits.
	maxAttempts = 5 // for a component message, within about ten seconds

	// maxActiveMessages exceeds maxSending plus queueWorkers, so that one peer cannot use it up.
	maxActiveMessages = 256 // incoming messages that are handled concurrently

	// A recorded request allows guessing the secret offline, so the secret needs room for 128 bits.
	minSecretBytes = 16
)

func (c Config) withDefaults() Config {
	// With pulseInterval, this must stay below roster.Config.Silence. A node then asks its peers after every
	// pause that is long enough for them to find it silent.
	c.Stall = cmp.Or(c.Stall, 1500*time.Millisecond)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Registry == nil {
		c.Registry = prometheus.NewRegistry()
	}
	if c.Dial == nil {
		dialer := &net.Dialer{Timeout: dialTimeout}
		if c.Source.IsValid() {
			dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.Source, 0))
		}
		c.Dial = dialer.DialContext
	}
	if c.TLS != nil {
		c.TLS = forceClientCert(c.TLS)
	}
	return c
}

// Validate reports all errors in c.
func (c *Config) Validate() error {
	var errs []error
	if c.Name == "" {
		errs = append(errs, errors.New("node name is empty"))
	}
	if !c.Advertise.IsValid() {
		errs = append(errs, errors.New("advertise address is not set"))
	}
	if c.PeerCAs != nil && c.TLS == nil {
		errs = append(errs, errors.New("peer certificates are required, but connections to peers do not use TLS"))
	}
	if c.Secret != nil && len(c.Secret) < minSecretBytes {
		errs = append(errs, errors.New("cluster secret is shorter than 16 bytes"))
	}
	return errors.Join(errs...)
}
