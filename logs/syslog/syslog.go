// Package syslog takes messages that others send by syslog, over TCP, TLS and UDP.
//
//	connection ─► frames ─┐
//	                      ├─► Format.Parse ─► labels ─► stream ─► list ─► Sink
//	datagram ─────────────┘
//
// A Listener has one address. What comes in one read is appended in one list, and nothing
// more is read of a connection before the sink has taken it: so a slow sink slows senders
// over TCP down, and nothing is lost. Over UDP that is not possible; what does not fit into
// memory then the kernel drops, and counts.
//
// Invariant: any bytes pass. What has not the form that was configured is passed on as it
// came, with the label syslog_error, and is counted. Only empty messages, and what rules
// drop, go no further; both are counted.
// Invariant: a message has a bound, whatever length it claims, and so has a connection.
//
// The life of a Listener: New, Run, Update at any time.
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

	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/logsource"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/arrival"
	"github.com/divvy-collector/divvy/logs/internal/tiebreak"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// LabelError is on lines that are passed on as they came: its value says why.
const LabelError = "syslog_error"

// Values of LabelError.
const (
	problemNotParsed = "not_parsed" // the message has not the form that was configured
	problemTruncated = "cut"        // it was longer than allowed, or its connection ended too early
)

// Config is what a Listener does.
type Config struct {
	Address string                      // host:port
	UDP     bool                        // else TCP
	TLS     func() (*tls.Config, error) // nil: none; called for each connection
	Idle    time.Duration               // after which a connection is closed; 0: never

	Format     Format
	MaxMessage int               // bytes; what is longer is cut
	Labels     map[string]string // of every line

	LabelData    bool // make labels of structured data
	IncomingTime bool // keep the times of messages; else a line has that of its arrival
	Whole        bool // of RFC5424: pass on the whole message, not its text alone
	AllowEmpty   bool // of RFC5424: forward messages without text as empty lines, even if they have structured data

	Sockets *listener.Sockets // of the component; nil: the Listener has its own
	Index   int               // among the listeners of Sockets that have the same address
	Memory  *memory.Account   // admits connections and their buffers; may be nil

	Names   *Names        // finds names of senders; nil: nobody does
	Grace   time.Duration // for what has arrived when Run is to end
	Metrics *Metrics
	Log     *slog.Logger

	// Live is told of the lines that pass, Flow how many do. Both may be nil.
	Live *live.Feed
	Flow *live.Flow
}

// A Route says where lines go.
type Route struct {
	Rules []*relabel.Config // on the labels, those that begin with "__" included; valid
	Next  logs.Sink
}

// A Listener takes messages at one address.
type Listener struct {
	cfg   Config
	clock arrival.Clock
	state atomic.Pointer[routeState]

	forwarder *logsource.Forwarder
	waiting   logs.Origin // of times: when lines came that wait for the sink, Unix ns

	mu     sync.Mutex
	status Status
}

// A Status tells how a Listener is.
type Status struct {
	Address string // where it listens, or is to
	Ready   bool   // it listens
	Problem string // why it does not, or why lines wait; empty: all is well

	Lines   int64     // that were passed on
	Waiting time.Time // when the oldest line came that waits for the sink; zero: none does
}

// A routeState is what lines are worked on with. It is replaced, never changed, but for its
// tables.
type routeState struct {
	Route
	usage  labelUsage
	tables arrival.Tables
}

// New returns a Listener.
func New(cfg Config, route Route) *Listener {
	cfg.Sockets = cmp.Or(cfg.Sockets, new(listener.Sockets))
	l := &Listener{cfg: cfg, status: Status{Address: cfg.Address, Problem: "not started yet"}}
	l.forwarder = logsource.NewForwarder(logsource.Config{
		Sink: func() logs.Sink { return l.state.Load().Next }, Log: cfg.Log, Live: cfg.Live, Flow: cfg.Flow, Lines: cfg.Metrics.entries,
	})
	l.Update(route)
	return l
}

// Update replaces where lines go. Connections stay.
func (l *Listener) Update(route Route) {
	if route.Next == nil {
		route.Next = logs.Fanout(nil)
	}
	l.state.Store(&routeState{Route: route, usage: findLabelUsage(route.Rules, l.cfg.LabelData)})
}

// Status returns how the listener is.
func (l *Listener) Status() Status {
	l.mu.Lock()
	s := l.status
	l.mu.Unlock()
	s.Lines, s.Problem = l.forwarder.Lines(), cmp.Or(s.Problem, l.forwarder.Problem())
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
		l.cfg.Log.Error("cannot take syslog messages, trying again", "address", after.Address, "err", after.Problem)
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

// Run receives messages until ctx is done, and then forwards those that have arrived, for at most
// Grace. It retries while it cannot listen.
func (l *Listener) Run(ctx context.Context) {
	graceCtx, cancel := listener.WithGrace(ctx, l.cfg.Grace)
	defer cancel()
	serve := l.serveTCP
	if l.cfg.UDP {
		serve = l.serveUDP
	}
	listener.Retry(ctx, func() error { return serve(ctx, graceCtx) }, func(err error) {
		l.updateStatus(func(s *Status) { s.Ready, s.Problem = false, err.Error() })
	})
	l.updateStatus(func(s *Status) { s.Ready, s.Problem = false, "" })
}

// A batchBuilder makes lines of the messages of one sender, or of one socket. One goroutine uses
// it.
type batchBuilder struct {
	listener *Listener
	state    *routeState
	table    *arrival.Table
	peer     peer
	list     []logs.Entry
	message  Message
	key      []byte
	now      time.Time        // when what is worked on arrived
	times    tiebreak.History // recent times of messages
}

func (l *Listener) newBatchBuilder() *batchBuilder { return &batchBuilder{listener: l} }

// startBatch prepares for what has just arrived.
func (in *batchBuilder) startBatch() {
	in.now = time.Now()
	if st := in.listener.state.Load(); st != in.state {
		in.releaseTable()
		in.state, in.table = st, st.tables.Take()
	}
}

// releaseTable gives back what the intake has.
func (in *batchBuilder) releaseTable() {
	if in.state != nil {
		in.state.tables.Give(in.table)
		in.state = nil
	}
}

// addMessage makes a line of a message. The line is a part of b.
func (in *batchBuilder) addMessage(b []byte, truncated bool) {
	l, m := in.listener, &in.message
	b = trimEnd(b)
	if len(b) == 0 {
		l.cfg.Metrics.empty.Inc()
		return
	}
	problem := ""
	if !l.cfg.Format.Parse(b, in.now, m) || !isStructured(m.Data) {
		problem, m.Text = problemNotParsed, b
		l.cfg.Metrics.errors.Inc()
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

// assignTime returns the time of a line, or unsaid for that of its arrival. Recent messages with
// the same time are placed a nanosecond apart, because receivers keep only one of equal lines.
func (in *batchBuilder) assignTime(m *Message) int64 {
	if !in.listener.cfg.IncomingTime || m.Time == noTime {
		return noTime
	}
	return in.times.Assign(m.Time)
}

// trimEnd takes off what senders put behind a message.
func trimEnd(b []byte) []byte {
	for len(b) > 0 && (b[len(b)-1] == '\n' || b[len(b)-1] == '\r' || b[len(b)-1] == 0) {
		b = b[:len(b)-1]
	}
	return b
}

// flush passes on the lines. It tries until the sink takes them or ctx is done; then they
// are counted as lost, which is what it returns.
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
		l.cfg.Log.Error("syslog messages are lost: no receiver accepted them before the shutdown", "lines", len(in.list), "err", err)
	}
	return err
}
