// Package statsd receives StatsD lines and aggregates them into metrics, using the parser, mapper
// and registry of statsd_exporter.
//
//	socket ─► reader ─► queue ─► line ─► events ─► mapping ─► metrics
//	                                └─► relay
//
// A Receiver keeps its metrics and open sockets for as long as it runs. New settings open and close
// only the sockets that have changed, so no line is lost.
//
// The listeners of statsd_exporter are not used: they exit the program when a socket fails, and
// their goroutines cannot be stopped.
//
// Invariant: a socket that cannot be opened is retried at least every second.
package statsd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/statsd_exporter/pkg/event"
	"github.com/prometheus/statsd_exporter/pkg/exporter"
	"github.com/prometheus/statsd_exporter/pkg/line"
	"github.com/prometheus/statsd_exporter/pkg/mapper"
	"github.com/prometheus/statsd_exporter/pkg/mappercache/lru"
	"github.com/prometheus/statsd_exporter/pkg/mappercache/randomreplacement"
	"github.com/prometheus/statsd_exporter/pkg/registry"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
)

// Settings configure the sockets of a Receiver and the parsing and mapping of lines.
type Settings struct {
	Sockets    []Socket
	ReadBuffer int // the kernel buffer of a datagram socket, in bytes; 0: the default
	Queue      int // the limit of pending packets; applies only to sockets opened later

	Mapping    string // in statsd_exporter's format
	CacheSize  int    // the number of names in the mapping cache; 0: no cache
	CacheByUse bool   // evict the least recently used name, instead of a random one

	DogStatsD, InfluxDB, Librato, SignalFX bool // the enabled tag formats

	Relay       string // the UDP address to forward all lines to; empty: none
	RelayLength int    // the maximum size of a relayed packet, in bytes

	Memory *memory.Account // admits new series; may be nil
}

// A Receiver receives StatsD lines. It is safe for concurrent use.
type Receiver struct {
	Ledger *accounting.Ledger // counts the lines; it may be set before Run

	log             *slog.Logger
	receivedMetrics *prometheus.Registry // aggregated from the lines
	selfMetrics     *prometheus.Registry // about the Receiver
	stats           stats
	sockets         listener.Sockets

	udp              atomic.Pointer[net.UDPConn] // the latest socket
	udpAttempted     <-chan struct{}
	markUDPAttempted func()

	servers *cell.Cell[[]socketServer] // is set with each change of the settings

	mu       sync.Mutex
	settings Settings
	parser   *line.Parser
	mapper   *mapper.MetricMapper
	exporter *exporter.Exporter
	registry guardedRegistry
	cache    prometheus.Gatherer
	relay    *relay           // nil: none
	problems map[Socket]error // of the sockets that are not open
	since    time.Time
}

// stats are counters about a Receiver, with the names of statsd_exporter.
type stats struct {
	packets, lines, samples, tags, tagErrors, connections, tooLong prometheus.Counter
	unixPackets, readErrors, flushes                               prometheus.Counter
	sampleErrors                                                   *prometheus.CounterVec
}

// New returns a Receiver without sockets.
func New(log *slog.Logger) *Receiver {
	r := &Receiver{
		log:             log,
		receivedMetrics: prometheus.NewRegistry(),
		selfMetrics:     prometheus.NewRegistry(),
		servers:         cell.New[[]socketServer](nil),
		problems:        map[Socket]error{},
	}
	attempted := make(chan struct{})
	r.udpAttempted = attempted
	r.markUDPAttempted = sync.OnceFunc(func() { close(attempted) })

	f := promauto.With(r.selfMetrics)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "statsd_exporter_" + name, Help: help})
	}
	counters := func(name, help, label string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "statsd_exporter_" + name, Help: help}, []string{label})
	}

	r.stats = stats{
		packets:      counter("udp_packets_total", "The total number of StatsD packets received over UDP."),
		unixPackets:  counter("unixgram_packets_total", "The total number of StatsD packets received over Unixgram."),
		readErrors:   counter("tcp_connection_errors_total", "The number of errors encountered reading from TCP."),
		flushes:      counter("event_queue_flushed_total", "Number of times events were flushed to exporter"),
		lines:        counter("lines_total", "The total number of StatsD lines received."),
		samples:      counter("samples_total", "The total number of StatsD samples received."),
		tags:         counter("tags_total", "The total number of DogStatsD tags processed."),
		tagErrors:    counter("tag_errors_total", "The number of errors parsing DogStatsD tags."),
		connections:  counter("tcp_connections_total", "The total number of TCP connections handled."),
		tooLong:      counter("tcp_too_long_lines_total", "The number of lines discarded due to being too long."),
		sampleErrors: counters("sample_errors_total", "The total number of errors parsing StatsD samples.", "reason"),
	}

	f.NewCounterFunc(prometheus.CounterOpts{
		Name: "statsd_exporter_udp_packet_drops_total", Help: "The total number of dropped StatsD packets which received over UDP.",
	}, func() float64 {
		if socket := r.udp.Load(); socket != nil {
			return float64(countDrops(socket))
		}
		return 0
	})

	r.mapper = &mapper.MetricMapper{Logger: log, MappingsCount: f.NewGauge(prometheus.GaugeOpts{
		Name: "statsd_exporter_loaded_mappings", Help: "The current number of configured metric mappings.",
	})}
	r.exporter = exporter.NewExporter(r.receivedMetrics, r.mapper, log,
		counters("events_actions_total", "The total number of StatsD events by action.", "action"),
		counter("events_unmapped_total", "The total number of StatsD events no mapping was found for."),
		counters("events_error_total", "The total number of StatsD events discarded due to errors.", "reason"),
		counters("events_total", "The total number of StatsD events seen.", "type"),
		r.newConflictCounter(),
		f.NewGaugeVec(prometheus.GaugeOpts{Name: "statsd_exporter_metrics_total", Help: "The total number of metrics."}, []string{"type"}))

	r.registry.Registry = registry.NewRegistry(r.receivedMetrics, r.mapper)
	r.exporter.Registry = &r.registry
	return r
}

// newConflictCounter leaves the label metric_name empty. Senders choose these names, and neither a
// TTL nor the memory budget would limit their series.
func (r *Receiver) newConflictCounter() *prometheus.CounterVec {
	conflicts := prometheus.V2.NewCounterVec(prometheus.CounterVecOpts{
		Name: "statsd_exporter_events_conflict_total",
		Help: "The total number of StatsD events with conflicting names.",
		VariableLabels: prometheus.ConstrainedLabels{
			{Name: "type"},
			{Name: "metric_name", Constraint: func(string) string { return "" }},
		},
	})
	r.selfMetrics.MustRegister(conflicts)
	return conflicts
}

// Set replaces the settings. If the mapping is invalid, the old settings remain.
func (r *Receiver) Set(s Settings) error {
	mapping, err := translateMapping(s.Mapping)
	if err != nil {
		return fmt.Errorf("mapping: %w", err)
	}

	cached := prometheus.NewRegistry()
	var cache mapper.MetricMapperCache
	switch {
	case s.CacheSize == 0:
	case s.CacheByUse:
		cache, err = lru.NewMetricMapperLRUCache(cached, s.CacheSize)
	default:
		cache, err = randomreplacement.NewMetricMapperRRCache(cached, s.CacheSize)
	}
	if err != nil {
		return err
	}

	parser := line.NewParser()
	for _, style := range []struct {
		on     bool
		enable func()
	}{
		{s.DogStatsD, parser.EnableDogstatsdParsing},
		{s.InfluxDB, parser.EnableInfluxdbParsing},
		{s.Librato, parser.EnableLibratoParsing},
		{s.SignalFX, parser.EnableSignalFXParsing},
	} {
		if style.on {
			style.enable()
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.mapper.InitFromYAMLString(mapping); err != nil {
		return fmt.Errorf("mapping: %w", err)
	}
	r.mapper.UseCache(cache)

	if r.registry.memory != s.Memory {
		r.registry.served.Release()
		r.registry.memory = s.Memory
		r.registry.served = s.Memory.ReserveForFlush()
	}

	r.settings = s
	r.parser = parser
	r.cache = cached

	servers := make([]socketServer, len(s.Sockets))
	for i, socket := range s.Sockets {
		servers[i] = socketServer{r, socket}
	}
	r.servers.Set(servers)
	return nil
}

func (r *Receiver) loadSettings() Settings {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.settings
}

// Gather returns the received metrics and the Receiver's own. It first removes the series that have
// not been updated within the TTL of their mapping.
func (r *Receiver) Gather() ([]*dto.MetricFamily, error) {
	r.mu.Lock()
	r.exporter.Registry.RemoveStaleMetrics()
	all := prometheus.Gatherers{r.selfMetrics, r.cache, r.receivedMetrics}
	r.mu.Unlock()
	return all.Gather()
}

func (r *Receiver) handlePacket(text string) {
	for l := range strings.Lines(text) {
		r.handleLine(l)
	}
}

// handleLine relays and parses a line, and updates the metrics. The text may include the line
// terminator.
func (r *Receiver) handleLine(text string) {
	text = strings.TrimRight(text, "\r\n")
	if text == "" {
		return
	}

	r.stats.lines.Inc()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relay != nil {
		r.relay.addLine(text)
	}

	if err := r.applyLineLocked(text); err != nil {
		r.Ledger.AddFailed(accounting.Lines, 1, accounting.Failure{Error: err.Error(), Content: text})
		return
	}
	r.Ledger.Add(accounting.Entry{Unit: accounting.Lines, Out: 1, Merged: 1})
}

var errInvalidLine = errors.New("the line is not valid StatsD")

// applyLineLocked updates the metrics with a line. It returns an error if the line is invalid or
// one of its series is rejected. The caller must hold mu.
func (r *Receiver) applyLineLocked(text string) (err error) {
	if hasTooManyEvents(text) {
		r.stats.sampleErrors.WithLabelValues("invalid_sample_factor").Inc()
		return errInvalidLine
	}

	defer func() {
		if panicValue := recover(); panicValue != nil { // the parser panics for a name like a]b[
			r.stats.sampleErrors.WithLabelValues("malformed_line").Inc()
			r.log.Debug("line rejected", "line", text, "panic", panicValue)
			err = errInvalidLine
		}
	}()

	list := r.parser.LineToEvents(removeExtensions(text), *r.stats.sampleErrors, r.stats.samples, r.stats.tagErrors, r.stats.tags, r.log)
	events := make(chan event.Events, 1)
	events <- list
	close(events)

	r.registry.rejection = nil
	r.exporter.Listen(events) // returns when the events are applied
	r.stats.flushes.Inc()

	if len(list) == 0 {
		return errInvalidLine
	}
	if slices.ContainsFunc(list, r.decrementsCounterLocked) {
		return errors.New("a counter cannot decrease; send the value as a gauge")
	}
	return r.registry.rejection
}

// decrementsCounterLocked reports whether e is a negative increment that no mapping drops or makes
// positive. The exporter discards such events without an error. The caller must hold mu.
func (r *Receiver) decrementsCounterLocked(e event.Event) bool {
	if isNegative := e.Value() < 0; !isNegative || e.MetricType() != mapper.MetricTypeCounter {
		return false
	}
	m, _, _ := r.mapper.GetMapping(e.MetricName(), e.MetricType())
	if m == nil {
		return true
	}

	keepsSign := !m.Scale.Set || m.Scale.Val > 0
	return m.Action != mapper.ActionTypeDrop && keepsSign
}

// Run receives lines until ctx is done.
func (r *Receiver) Run(ctx context.Context) {
	defer func() {
		_ = r.updateRelay(Settings{})
		r.mu.Lock()
		defer r.mu.Unlock()
		r.registry.served.Release()
	}()

	_, changed := r.servers.Get()
	r.setProblem(Socket{}, r.updateRelay(r.loadSettings()))

	servers := supervise.NewGroup(ctx)
	defer servers.Wait()
	servers.Go(func() { listener.Follow(ctx, &r.sockets, r.servers) })

	for tick := time.Tick(time.Second); ; {
		select {
		case <-changed:
			_, changed = r.servers.Get()
		case <-tick:
			r.flushRelay()
		case <-ctx.Done():
			return
		}
		r.setProblem(Socket{}, r.updateRelay(r.loadSettings()))
	}
}
