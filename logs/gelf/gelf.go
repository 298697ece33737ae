// Package gelf receives messages in Graylog's format, GELF, over UDP.
//
//	datagram ─► chunkAssembler ─► queue ─► decompress ─► parse ─► labels ─► Sink
//
// A line is the unchanged JSON text of a message. One goroutine reads datagrams while another waits
// for the sink. When the buffers between them are full, the kernel drops datagrams.
//
// Invariant: an invalid message is counted, and does not affect other messages.
//
// Invariant: the size of a message and the memory for incomplete messages are bounded.
//
// Create a Listener with New and start it with Run. Update may be called at any time.
package gelf

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config configures a Listener.
type Config struct {
	Address string // host:port
	Job     string // the label job of all lines

	Memory  *memory.Account   // admits decompression; may be nil
	Sockets *listener.Sockets // of the component; nil: the Listener has its own
	Grace   time.Duration     // for forwarding received messages when Run stops
	Metrics *Metrics
	Log     *slog.Logger

	// Live receives lines for live debugging, and Flow counts them. Both may be nil.
	Live *live.Feed
	Flow *live.Flow
}

// A Route holds the settings that can change while a Listener runs.
type Route struct {
	Rules        []*relabel.Config // must be valid; they also see labels with the prefix "__"
	Next         logs.Sink
	IncomingTime bool // use the time of the message instead of the arrival time
}

// A Listener receives messages on one address.
type Listener struct {
	cfg       Config
	route     atomic.Pointer[Route]
	clock     logsource.ArrivalClock
	forwarder *logsource.Forwarder

	mu      sync.Mutex
	address string // the bound address; empty if not listening
	problem string // the reason for not listening; empty if healthy
}

// New returns a Listener.
func New(cfg Config, route Route) *Listener {
	cfg.Sockets = cmp.Or(cfg.Sockets, new(listener.Sockets))
	l := &Listener{cfg: cfg, problem: "not started yet"}
	l.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:  func() logs.Sink { return l.route.Load().Next },
		Log:   cfg.Log,
		Live:  cfg.Live,
		Flow:  cfg.Flow,
		Lines: cfg.Metrics.entries,
	})
	l.Update(route)
	return l
}

// Update replaces the route.
func (l *Listener) Update(route Route) { l.route.Store(&route) }

// Status returns the bound address, the current problem, if any, and the number of forwarded lines.
func (l *Listener) Status() (address, problem string, lines int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.address, cmp.Or(l.problem, l.forwarder.Problem()), l.forwarder.Lines()
}

// setStatus changes the status, and logs a problem that is new.
func (l *Listener) setStatus(address, problem string) {
	l.mu.Lock()
	before := l.problem
	l.address = address
	l.problem = problem
	l.mu.Unlock()

	if problem != "" && problem != before {
		l.cfg.Log.Error("cannot receive GELF messages, trying again", "address", l.cfg.Address, "err", problem)
	}
}

const (
	queueSize     = 1000 // messages between the two goroutines
	maxBatchLines = 500
	maxBatchBytes = 4 << 20 // a batch is forwarded once its lines reach this size

	kernelBuffer = 8 << 20 // requested bytes; the kernel may grant fewer
)

// Address returns the configured socket.
func (l *Listener) Address() listener.Address {
	return listener.Address{Network: "udp", Address: l.cfg.Address}
}

// Run receives messages until ctx is done, and then forwards pending messages for at most Grace.
func (l *Listener) Run(ctx context.Context) {
	graceCtx, cancel := listener.WithGrace(ctx, l.cfg.Grace)
	defer cancel()
	defer l.setStatus("", "")

	queue := make(chan []byte, queueSize)
	forwarder := supervise.NewGroup(ctx)
	defer forwarder.Wait()
	defer close(queue)
	forwarder.Go(func() { l.forwardMessages(graceCtx, queue) })

	receive := func() error { return l.receiveMessages(ctx, queue) }
	listener.Retry(ctx, receive, func(err error) { l.setStatus("", err.Error()) })
}

// receiveMessages puts messages into the queue until ctx is done or there is an error.
func (l *Listener) receiveMessages(ctx context.Context, queue chan<- []byte) error {
	cfg := listener.PacketConfig{Address: l.Address(), ReadBuffer: kernelBuffer, Queue: queueSize}
	socket, err := l.cfg.Sockets.ListenPacket(ctx, cfg)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	l.setStatus(socket.Conn.LocalAddr().String(), "")

	var parts chunkAssembler
	return listener.ServePackets(ctx, socket, func(whole []byte, _ net.Addr) {
		if isChunk(whole) {
			var lost int
			whole, lost = parts.addChunk(whole, time.Now())
			l.cfg.Metrics.incomplete.Add(float64(lost))
		}
		if whole != nil && !enqueueMessage(ctx, queue, whole) {
			l.cfg.Metrics.lost.Inc()
		}
	})
}

// enqueueMessage waits for room in the queue. Once ctx is done, it returns false if the queue is
// full.
func enqueueMessage(ctx context.Context, queue chan<- []byte, m []byte) bool {
	select {
	case queue <- m:
		return true
	default:
	}

	select {
	case queue <- m:
		return true
	case <-ctx.Done():
		return false
	}
}

// forwardMessages sends queued messages to the sink in batches, until the queue is closed.
func (l *Listener) forwardMessages(ctx context.Context, queue <-chan []byte) {
	batch := batchBuilder{listener: l}
	for first := range queue {
		batch.startBatch()
		batch.addMessage(first)

		for more := true; more && len(batch.list) < maxBatchLines && batch.bytes < maxBatchBytes; {
			select {
			case m, open := <-queue:
				more = open
				if open {
					batch.addMessage(m)
				}
			default:
				more = false
			}
		}

		batch.flush(ctx)
	}
}

// A batchBuilder converts messages to a batch of lines. It is not safe for concurrent use.
type batchBuilder struct {
	listener *Listener
	route    *Route
	table    logsource.StreamTable
	list     []logs.Entry
	bytes    int // of the lines in list
}

// startBatch loads the current route. A new route invalidates the cached streams.
func (in *batchBuilder) startBatch() {
	if route := in.listener.route.Load(); route != in.route {
		in.route = route
		in.table = logsource.StreamTable{}
	}
}

// addMessage parses a message and adds its line to the batch.
func (in *batchBuilder) addMessage(b []byte) {
	metrics := in.listener.cfg.Metrics
	text, err := decompress(b, in.listener.cfg.Memory)
	var m message
	if err == nil {
		text = bytes.TrimRight(text, "\x00\r\n")
		m, err = parse(text)
	}
	if err != nil {
		metrics.errors.Inc()
		return
	}

	stream := in.table.Find([]byte(strings.Join(m.headers[:], "\x00")), func() logsource.FoundStream {
		return logsource.FoundStream{Stream: in.buildStream(m)}
	}).Stream
	if stream == nil {
		metrics.dropped.Inc()
		return
	}

	e := logs.Entry{Stream: stream, Line: text, Time: m.time}
	if !in.route.IncomingTime || m.time == 0 {
		e.Time = in.listener.clock.Take(time.Now().UnixNano(), 1)
	}
	in.list = append(in.list, e)
	in.bytes += len(text)
}

// buildStream returns the stream of a message, or nil if the rules drop it.
func (in *batchBuilder) buildStream(m message) *logs.Stream {
	b := labels.NewBuilder(labels.FromStrings("job", in.listener.cfg.Job))
	for i, value := range m.headers {
		b.Set(headerLabels[i], telemetry.Text(value))
	}

	after, keep := logsource.RelabelStream(in.route.Rules, b.Labels())
	if !keep {
		return nil
	}
	return in.table.Stream(after)
}

// flush forwards the batch. It retries until the sink accepts it, and counts the lines as lost if
// ctx is done first.
func (in *batchBuilder) flush(ctx context.Context) {
	l := in.listener
	n := len(in.list)
	defer func() {
		clear(in.list)
		in.list = in.list[:0]
		in.bytes = 0
	}()

	if err := l.forwarder.Forward(ctx, in.list); err != nil {
		l.cfg.Metrics.lost.Add(float64(n))
		l.cfg.Log.Error("GELF messages are lost: no receiver accepted them before the shutdown",
			"lines", n, "err", err)
	}
}
