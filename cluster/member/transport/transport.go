package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
)

// Limits that are not worth a setting.
const (
	// The limits on packets and requests bound memory. The limits for one address are lower than the totals,
	// so that many packets from one peer leave room for the others.
	laneLen      = 256      // packets that wait for one peer, or from one address
	laneBytes    = 64 << 20 // bytes of packets that wait, in each direction
	readingBytes = 64 << 20 // bytes of packets that are being read from requests
	batchBytes   = 64 << 10 // bytes of packets in one request

	// sendTimeout equals the interval of the gossip's probes, after which their packets are useless. It covers
	// a connection and a handshake.
	sendTimeout = 5 * time.Second
	dialTimeout = 2 * time.Second // connection and TLS handshake, each

	// bodyTimeout limits the wait for the frames of a message, and for memberlist to accept a stream.
	// It exceeds sendTimeout, so that it ends only requests that a healthy peer has already abandoned.
	bodyTimeout = 10 * time.Second

	maxMessages = 1024 // concurrent requests with packets
	maxSenders  = 128  // the same from one address
)

// errGate is the error of streams while the gate is closed or the node is stale.
var errGate = errors.New("gate is closed")

// Config configures a Transport. The zero value uses HTTP/2 without TLS. Advertise is required
// unless memberlist's configuration has an address.
type Config struct {
	Advertise netip.AddrPort // where peers reach this node
	TLS       *tls.Config    // of the client's side; nil: HTTP/2 without TLS
	// Dial opens connections to peers; nil: a net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Stale is called before every packet and every read or write of a stream. While it returns
	// true they fail as if the gate were closed, so that a node cannot communicate before it has
	// noticed that it was paused. It may be nil.
	Stale func() bool

	MaxFrame       int     // longest payload of a frame, in bytes; 0: 20 MiB
	MaxStreams     int     // incoming streams that may be open in total; 0: 256
	MaxPeerStreams int     // streams that one address holds open; 0: 32
	PeerStreamRate float64 // streams a second that one address may open; 0: 100

	Log      *slog.Logger          // nil: none
	Registry prometheus.Registerer // nil: metrics are not registered

	CurrentCAs    func() *x509.CertPool // replaces the RootCAs of TLS for each connection; may be nil
	TLSGeneration func() uint64         // changes when the connections need a new handshake; may be nil
}

// withDefaults returns c with defaults in its zero fields.
func (c Config) withDefaults() Config {
	if c.Dial == nil {
		c.Dial = (&net.Dialer{}).DialContext
	}
	if c.MaxFrame == 0 {
		c.MaxFrame = 20 << 20 // memberlist's limit for an exchange of state
	}

	// Each stream can make memberlist buffer a whole state. One address gets an eighth of them, so
	// that a faulty peer leaves room for the others.
	if c.MaxStreams == 0 {
		c.MaxStreams = 256
	}
	if c.MaxPeerStreams == 0 {
		c.MaxPeerStreams = 32
	}
	if c.PeerStreamRate == 0 {
		c.PeerStreamRate = 100
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// A Transport carries the gossip of one memberlist. It implements memberlist.NodeAwareTransport and
// is safe for concurrent use.
type Transport struct {
	cfg            Config
	metrics        *transportMetrics
	packetClient   *http.Client
	streamClient   *http.Client
	packets        chan *memberlist.Packet
	streams        chan net.Conn
	in, out        laneSet // by address of the sender; by address of the peer
	messageLimiter requestLimiter
	streamLimiter  requestLimiter
	reading        atomic.Int64 // bytes reserved by requests with packets

	gating sync.Mutex // held during SetGate; locked before mu

	mu       sync.Mutex
	open     *epoch // nil while the gate is closed
	shutDown bool
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

// An epoch is the time from an opening of the gate to its closing.
type epoch struct {
	ctx    context.Context // done when the gate closes
	cancel context.CancelFunc
	work   sync.WaitGroup // all work of the epoch; added to while Transport.mu is held
}

// newEpoch returns an epoch that begins now.
func newEpoch() *epoch {
	ctx, cancel := context.WithCancel(context.Background())
	return &epoch{ctx: ctx, cancel: cancel}
}

// New returns a Transport with an open gate. It registers its metrics with
// cfg.Registry, which panics if another Transport is registered there.
func New(cfg Config) *Transport {
	cfg = cfg.withDefaults()
	t := &Transport{
		cfg:            cfg,
		packets:        make(chan *memberlist.Packet),
		streams:        make(chan net.Conn),
		in:             laneSet{maxPackets: laneLen, maxBytes: laneBytes, maxBatch: 1},
		out:            laneSet{maxPackets: laneLen, maxBytes: laneBytes, maxBatch: batchBytes},
		messageLimiter: requestLimiter{maxOpen: maxMessages, maxByAddr: maxSenders},
		streamLimiter: requestLimiter{
			maxOpen:   cfg.MaxStreams,
			maxByAddr: cfg.MaxPeerStreams,
			rate:      cfg.PeerStreamRate,
		},
		open: newEpoch(),
	}

	t.metrics = newTransportMetrics(cfg.Registry, t.in.countPackets, t.out.countPackets)
	t.packetClient = t.newClient(packetPing, packetIdle)
	t.streamClient = t.newClient(streamPing, streamIdle)
	return t
}

// SetGate closes or opens the gate. While it is closed, packets are dropped in both directions and
// streams are rejected. Closing it also closes the open streams and the connections to peers, and
// waits for that. After Shutdown the gate stays closed.
func (t *Transport) SetGate(closed bool) {
	t.gating.Lock()
	defer t.gating.Unlock()

	t.mu.Lock()
	previous := t.open
	switch {
	case closed:
		t.open = nil
	case previous == nil && !t.shutDown:
		t.open = newEpoch()
	}
	t.mu.Unlock()

	if !closed || previous == nil {
		return
	}

	previous.cancel()
	t.metrics.rxFailed.Add(float64(t.in.clear()))
	t.metrics.txFailed.Add(float64(t.out.clear()))
	previous.work.Wait()
}

// Shutdown closes the gate permanently and unregisters the metrics. It returns nil after all work
// has stopped.
func (t *Transport) Shutdown() error {
	t.mu.Lock()
	t.shutDown = true
	t.mu.Unlock()

	t.SetGate(true)
	t.packetClient.CloseIdleConnections()
	t.streamClient.CloseIdleConnections()

	if t.cfg.Registry != nil {
		for _, c := range t.metrics.all {
			t.cfg.Registry.Unregister(c)
		}
	}
	return nil
}

// isStale reports whether Config.Stale currently blocks all traffic.
func (t *Transport) isStale() bool { return t.cfg.Stale != nil && t.cfg.Stale() }

// enterEpoch adds one unit of work to the current epoch and returns it. The caller must call
// work.Done. The result is nil while the gate is closed or the node is stale.
func (t *Transport) enterEpoch() *epoch {
	if t.isStale() {
		return nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open != nil {
		t.open.work.Add(1)
	}
	return t.open
}

// FinalAdvertiseAddr returns Config.Advertise if it is set, and otherwise ip and port. It fails if
// ip is invalid, or if the address or port is missing.
func (t *Transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	addr := t.cfg.Advertise.Addr()
	switch {
	case t.cfg.Advertise.IsValid():
		port = int(t.cfg.Advertise.Port())
	case ip != "":
		var err error
		addr, err = netip.ParseAddr(ip)
		if err != nil {
			return nil, 0, fmt.Errorf("read advertise address: %w", err)
		}
	}

	if !addr.IsValid() || port == 0 {
		return nil, 0, errors.New("advertise address is missing")
	}
	return addr.Unmap().AsSlice(), port, nil
}

// WriteTo is WriteToAddress for a peer without a name.
func (t *Transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress queues b as a packet to a and returns the time. It never blocks or fails; lost
// packets are counted in the metrics.
func (t *Transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	now := time.Now()
	if len(b) > t.cfg.MaxFrame {
		t.metrics.txFailed.Inc()
		return now, nil
	}

	t.enqueuePacket(&t.out, a.Addr, packet{buf: appendFrame(nil, b), at: now})
	return now, nil
}

// enqueuePacket adds p to the lane of peer, and starts the lane's worker if necessary.
func (t *Transport) enqueuePacket(ls *laneSet, peer string, p packet) {
	failed := t.metrics.txFailed
	deliver := t.sendPackets
	if ls == &t.in {
		failed = t.metrics.rxFailed
		deliver = t.deliverPackets
	}

	if t.isStale() {
		failed.Inc()
		return
	}

	t.mu.Lock() // held until the worker is started, so that a lane never lacks one
	defer t.mu.Unlock()
	if t.open == nil {
		failed.Inc()
		return
	}

	dropped, start := ls.push(peer, p)
	failed.Add(float64(dropped))
	if !start {
		return
	}

	ctx := t.open.ctx
	t.open.work.Go(func() {
		for batch := ls.popBatch(peer); batch != nil; batch = ls.popBatch(peer) {
			deliver(ctx, peer, batch)
		}
	})
}

// deliverPackets passes received packets to memberlist.
func (t *Transport) deliverPackets(ctx context.Context, _ string, batch []packet) {
	for _, p := range batch {
		if t.isStale() {
			t.metrics.rxFailed.Inc()
			continue
		}

		select {
		case t.packets <- &memberlist.Packet{Buf: p.buf, From: p.from, Timestamp: p.at}:
			t.metrics.rxPackets.Inc()
			t.metrics.rxBytes.Add(float64(len(p.buf)))
		case <-ctx.Done():
			t.metrics.rxFailed.Inc()
		}
	}
}

// PacketCh returns the received packets.
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the streams that peers opened.
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams }
