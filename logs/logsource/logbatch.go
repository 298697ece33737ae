package logsource

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/timestamps"
	"github.com/divvy-collector/divvy/telemetry"
)

// This file turns decoded messages into log entries, for sources whose sender or broker
// repeats the messages after an error.
//
// Invariant: Collect returns nil only after the sink has accepted every line that the rules keep.

// A Route holds the settings that a reload may change.
type Route struct {
	Next           logs.Sink
	Labels         map[string]string // of every line; the rules see them
	Rules          []*relabel.Config
	IncomingTime   bool // lines keep the timestamps of their sender
	RecentTime     bool // lines keep those that a timestamps.Retainer accepts
	RulesSetTenant bool // the rules may change __tenant_id__
}

// A Source labels, timestamps and forwards the lines of one component. It is safe for concurrent use.
type Source struct {
	*Forwarder
	ledger *accounting.Ledger
	route  atomic.Pointer[Route]
	clock  ArrivalClock
	tables StreamTables
}

// NewSource returns a Source that needs a Route before its first Batch. It ignores cfg.Sink.
func NewSource(cfg Config) *Source {
	s := &Source{ledger: cfg.Flow.Ledger()}
	cfg.Sink = func() logs.Sink { return s.route.Load().Next }
	s.Forwarder = NewForwarder(cfg)
	return s
}

// SetRoute replaces the settings. Open batches keep their labels and rules.
func (s *Source) SetRoute(r Route) { s.route.Store(&r) }

// A Batch is forwarded in parts of at most this size.
const (
	maxLines = 8192
	maxBytes = 4 << 20
)

// A Batch collects the lines of one request or fetch. After the sink has returned an error, it
// ignores further lines.
type Batch struct {
	Tenant   string       // of the following streams; may be empty
	Origin   *logs.Origin // of the following lines; nil if they cannot be read again
	Position int64        // of the following lines in Origin

	ctx     context.Context
	source  *Source
	route   *Route
	table   *StreamTable
	stream  *logs.Stream // nil: the rules drop the following lines
	entries []logs.Entry
	bytes   int
	times   timestamps.Retainer
	skipped accounting.Entry // is counted on success, so that a retry does not count it again
	err     error
}

// Collect calls fill with a new Batch, and forwards its lines. An error of the sink is an
// listener.RequestError with the status 503. The sink never keeps the lines in memory only.
func (s *Source) Collect(ctx context.Context, fill func(*Batch) error) error {
	b := &Batch{ctx: telemetry.WithSender(ctx), source: s, route: s.route.Load(), table: s.tables.Take()}
	defer s.tables.Give(b.table)

	if err := fill(b); err != nil {
		return err
	}
	b.flush()
	if b.err != nil {
		return listener.RequestErrorf(http.StatusServiceUnavailable, "forward lines: %w", b.err)
	}

	b.skipped.Unit = accounting.Lines
	s.ledger.Add(b.skipped)
	return nil
}

// SelectStream sets the labels of the following lines, as pairs of name and value before the rules.
func (b *Batch) SelectStream(pairs ...string) {
	tenant := cmp.Or(telemetry.Text(b.Tenant), b.route.Labels[logs.LabelTenant])
	builder := labels.NewBuilder(labels.EmptyLabels()).Set(logs.LabelTenant, tenant)
	for pair := range slices.Chunk(pairs, 2) {
		builder.Set(telemetry.Text(pair[0]), telemetry.Text(pair[1][:min(len(pair[1]), maxValueBytes)]))
	}
	for name, value := range b.route.Labels {
		builder.Set(name, value)
	}

	b.stream = nil
	if !relabel.ProcessBuilder(builder, b.route.Rules...) {
		return
	}
	if b.route.RulesSetTenant {
		tenant = builder.Get(logs.LabelTenant)
	}

	builder.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") {
			builder.Del(l.Name)
		}
	})
	lset := builder.Set(logs.LabelTenant, tenant).Labels()

	// Each origin has its own streams, so that stage.multiline does not join lines of two partitions.
	key := fmt.Appendf(nil, "%p %s", b.Origin, lset.Bytes(nil))
	b.stream = b.table.Find(key, func() FoundStream {
		b.bytes += len(key)
		return FoundStream{Stream: &logs.Stream{Labels: lset}}
	}).Stream
}

// maxValueBytes is the length at which values from senders are cut. It is Loki's default limit.
const maxValueBytes = 2048

// Add adds a line to the selected stream. sent is zero if the sender has given no timestamp.
// The bytes must not change until Collect returns.
func (b *Batch) Add(line []byte, sent time.Time) {
	if b.stream == nil {
		b.skipped.Dropped++
		return
	}

	e := logs.Entry{
		Stream: b.stream,
		Line:   bytes.TrimSuffix(line, []byte("\n")),
		Time:   sent.UnixNano(),
		Origin: b.Origin,
		At:     b.Position,
	}

	now := time.Now().UnixNano()
	isValid := e.Time > 0 && time.Unix(0, e.Time).Equal(sent)
	isKept := isValid && b.route.IncomingTime
	if isValid && b.route.RecentTime {
		e.Time, isKept = b.times.Retain(e.Time, now)
	}
	if !isKept {
		e.Time = b.source.clock.Take(now, 1)
	}

	b.entries = append(b.entries, e)
	b.bytes += len(line)
	if len(b.entries) >= maxLines || b.bytes >= maxBytes {
		b.flush()
	}
}

// Reject counts a line that cannot be decoded.
func (b *Batch) Reject(err error) {
	b.skipped.Failed++
	b.skipped.Failure.Error = err.Error()
}

func (b *Batch) flush() {
	if b.err == nil {
		b.err = b.source.TryForward(b.ctx, b.entries)
	}

	clear(b.entries)
	b.entries = b.entries[:0]
	b.bytes = 0
}
