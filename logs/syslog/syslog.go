// Package syslog receives syslog messages over TCP, TLS and UDP.
//
//	connection ─► framer ─┐
//	                      ├─► Format.Parse ─► labels ─► stream ─► list ─► Sink
//	datagram ─────────────┘
//
// A Listener has one address. The messages of one read are appended as one batch, and a connection
// is not read again until the sink has accepted it. A slow sink therefore applies backpressure to
// TCP senders without loss. UDP has no backpressure: when the buffers are full, the kernel drops
// and counts datagrams.
//
// Invariant: any input is accepted. A message that does not have the configured format is counted
// and forwarded unchanged, with the label syslog_error. Only empty messages and messages that rules
// drop are not forwarded; both are counted.
//
// Invariant: the memory for a message and for a connection is bounded, regardless of the declared
// length.
//
// Create a Listener with New and start it with Run. Update may be called at any time.
package syslog

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/timestamps"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// LabelError marks lines that could not be parsed or were truncated. Its value is the reason.
const LabelError = "syslog_error"

// Values of LabelError.
const (
	problemNotParsed = "not_parsed" // the message does not have the configured format
	problemTruncated = "cut"        // it was longer than allowed, or its connection ended too early
)

// Config configures a Listener.
type Config struct {
	Address string                      // host:port
	UDP     bool                        // else TCP
	TLS     func() (*tls.Config, error) // nil: none; called for each connection
	Idle    time.Duration               // after which a connection is closed; 0: never

	TLSSettings any // see listener.Config.Security

	Format     Format
	MaxMessage int               // bytes; longer messages are truncated
	Labels     map[string]string // of every line

	LabelData    bool // turn structured data into labels
	IncomingTime bool // use the time of the message instead of the arrival time
	Whole        bool // of RFC5424: forward the whole message, not only its text
	AllowEmpty   bool // of RFC5424: forward messages without text as empty lines, even if they have structured data

	Sockets *listener.Sockets // of the component; nil: the Listener has its own
	Index   int               // among the listeners of Sockets that have the same address
	Memory  *memory.Account   // admits connections and their buffers; may be nil

	Names   *Names        // resolves the host names of senders; may be nil
	Grace   time.Duration // for forwarding received messages when Run stops
	Metrics *Metrics
	Log     *slog.Logger

	// Live receives lines for live debugging, and Flow counts them. Both may be nil.
	Live *live.Feed
	Flow *live.Flow
}

// A Route holds the rules and the destination of lines.
type Route struct {
	Rules []*relabel.Config // must be valid; they also see labels with the prefix "__"
	Next  logs.Sink
}

// A Listener receives messages on one address.
type Listener struct {
	cfg   Config
	clock logsource.ArrivalClock
	state atomic.Pointer[routeState]

	forwarder *logsource.Forwarder
	waiting   logs.Origin // holds the arrival times, in Unix ns, of batches that wait for the sink

	mu     sync.Mutex
	status Status
}

// A Status is the current state of a Listener.
type Status struct {
	Address string // the bound address, or the configured one before that
	Ready   bool   // the socket is open
	Problem string // why listening or forwarding fails; empty if healthy

	Lines   int64     // forwarded so far
	Waiting time.Time // arrival of the oldest line that waits for the sink; zero if there is none
}

// A routeState is a Route with the data derived from it. It is immutable, except for its tables.
type routeState struct {
	Route
	usage  labelUsage
	tables logsource.StreamTables
}

// New returns a Listener.
func New(cfg Config, route Route) *Listener {
	cfg.Sockets = cmp.Or(cfg.Sockets, new(listener.Sockets))
	l := &Listener{cfg: cfg, status: Status{Address: cfg.Address, Problem: "not started yet"}}
	l.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:  func() logs.Sink { return l.state.Load().Next },
		Log:   cfg.Log,
		Live:  cfg.Live,
		Flow:  cfg.Flow,
		Lines: cfg.Metrics.entries,
	})
	l.Update(route)
	return l
}

// Update replaces the route. Connections stay open.
func (l *Listener) Update(route Route) {
	if route.Next == nil {
		route.Next = logs.Fanout(nil)
	}
	l.state.Store(&routeState{Route: route, usage: findLabelUsage(route.Rules, l.cfg.LabelData)})
}

// Status returns the current status.
func (l *Listener) Status() Status {
	l.mu.Lock()
	s := l.status
	l.mu.Unlock()

	s.Lines = l.forwarder.Lines()
	s.Problem = cmp.Or(s.Problem, l.forwarder.Problem())
	if first := l.waiting.Position(math.MaxInt64); first != math.MaxInt64 {
		s.Waiting = time.Unix(0, first)
	}
	return s
}

// updateStatus changes the status, and logs a problem that is new.
func (l *Listener) updateStatus(change func(*Status)) {
	l.mu.Lock()
	before := l.status
	change(&l.status)
	after := l.status
	l.mu.Unlock()

	if after.Problem != "" && after.Problem != before.Problem {
		l.cfg.Log.Error("cannot receive syslog messages, trying again", "address", after.Address, "err", after.Problem)
	}
}

// Address returns the configured socket.
func (l *Listener) Address() listener.Address {
	a := listener.Address{Network: "tcp", Address: l.cfg.Address, Server: strconv.Itoa(l.cfg.Index)}
	if l.cfg.UDP {
		a.Network = "udp"
	}
	return a
}

// Run receives messages until ctx is done, and then forwards pending messages for at most Grace. It
// retries while it cannot listen.
func (l *Listener) Run(ctx context.Context) {
	graceCtx, cancel := listener.WithGrace(ctx, l.cfg.Grace)
	defer cancel()

	serve := l.serveTCP
	if l.cfg.UDP {
		serve = l.serveUDP
	}

	listener.Retry(ctx, func() error { return serve(ctx, graceCtx) }, func(err error) {
		l.setNotReady(err.Error())
	})
	l.setNotReady("")
}

// setNotReady records that the socket is closed. problem is the reason, or empty after a shutdown.
func (l *Listener) setNotReady(problem string) {
	l.updateStatus(func(s *Status) {
		s.Ready = false
		s.Problem = problem
	})
}

// A batchBuilder converts the messages of one connection or UDP socket to batches of lines. It is
// not safe for concurrent use.
type batchBuilder struct {
	listener *Listener
	state    *routeState
	table    *logsource.StreamTable
	peer     peer
	list     []logs.Entry
	message  Message
	key      []byte
	now      time.Time          // the arrival time of the batch
	times    timestamps.History // recent times of messages
}

func (l *Listener) newBatchBuilder() *batchBuilder { return &batchBuilder{listener: l} }

// startBatch records the arrival time and loads the current route.
func (in *batchBuilder) startBatch() {
	in.now = time.Now()
	if st := in.listener.state.Load(); st != in.state {
		in.releaseTable()
		in.state = st
		in.table = st.tables.Take()
	}
}

// releaseTable returns the stream table to its pool.
func (in *batchBuilder) releaseTable() {
	if in.state != nil {
		in.state.tables.Give(in.table)
		in.state = nil
	}
}

// noteUnparsed makes the status say that messages have another format.
func (l *Listener) noteUnparsed() {
	const remedy = ", and are forwarded unparsed: set syslog_format to the format of the senders"
	detail := "some messages are not " + string(l.cfg.Format.Kind) + remedy
	l.cfg.Flow.Ledger().Conditions().Record(condition.Condition{Code: condition.Remark, Detail: detail})
}

// addMessage parses a message and adds its line, which is a slice of b, to the batch.
func (in *batchBuilder) addMessage(b []byte, truncated bool) {
	l := in.listener
	m := &in.message

	b = trimEnd(b)
	if len(b) == 0 {
		l.cfg.Metrics.empty.Inc()
		return
	}

	problem := ""
	if !l.cfg.Format.Parse(b, in.now, m) || !isStructured(m.Data) {
		problem = problemNotParsed
		m.Text = b
		l.cfg.Metrics.errors.Inc()
		l.noteUnparsed()
	}
	if truncated {
		problem = problemTruncated
		l.cfg.Metrics.truncated.Inc()
	}

	line := m.Text
	if len(line) == 0 && !l.cfg.AllowEmpty {
		line = m.Data // Junos and Check Point put the whole event into structured data.
	}
	if len(line) == 0 {
		l.cfg.Metrics.empty.Inc()
		if l.cfg.Format.Kind != RFC5424 || !l.cfg.AllowEmpty {
			return
		}
	}
	if l.cfg.Whole && l.cfg.Format.Kind == RFC5424 {
		line = b
	}

	stream := in.findStream(m, problem)
	if stream == nil {
		l.cfg.Metrics.dropped.Inc()
		return
	}
	in.list = append(in.list, logs.Entry{Stream: stream, Line: line, Time: in.assignTime(m)})
}

// assignTime returns the time of a line, or noTime to use the arrival time. Recent messages with
// the same time are placed a nanosecond apart, because receivers deduplicate equal lines.
func (in *batchBuilder) assignTime(m *Message) int64 {
	if !in.listener.cfg.IncomingTime || m.Time == noTime {
		return noTime
	}
	return in.times.Assign(m.Time)
}

// trimEnd removes trailing line breaks and zero bytes.
func trimEnd(b []byte) []byte {
	for len(b) > 0 && isLineEnd(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	return b
}

func isLineEnd(c byte) bool { return c == '\n' || c == '\r' || c == 0 }

// flush forwards the batch, and retries until the sink accepts it. If ctx is done first, it counts
// the lines as lost and returns an error.
func (in *batchBuilder) flush(ctx context.Context) error {
	l := in.listener
	if len(in.list) == 0 {
		return nil
	}

	defer func() {
		clear(in.list)
		in.list = in.list[:0]
	}()

	at := l.clock.Take(in.now.UnixNano(), len(in.list))
	for i := range in.list {
		if in.list[i].Time == noTime {
			in.list[i].Time = at + int64(i)
		}
	}

	l.waiting.Hold(in.now.UnixNano())
	defer l.waiting.Release(in.now.UnixNano())
	err := l.forwarder.Forward(ctx, in.list)
	if err != nil {
		l.cfg.Metrics.lost.Add(float64(len(in.list)))
		l.cfg.Log.Error("syslog messages are lost: no receiver accepted them before the shutdown",
			"lines", len(in.list), "err", err)
	}
	return err
}
