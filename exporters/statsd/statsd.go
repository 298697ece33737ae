// Package statsd receives StatsD lines and keeps what they say as metrics, with what parses,
// maps and counts them in statsd_exporter.
//
//	socket ─► reader ─► queue ─► line ─► events ─► mapping ─► metrics
//	                                └─► relay
//
// A Receiver has all its metrics and its open sockets for as long as it runs. New settings
// open and close only what has changed, so they lose no line.
//
// The listeners of statsd_exporter are not used: they end the program when a socket fails,
// and what they start never ends.
//
// Invariant: a socket that cannot be opened is retried at least every second.
package statsd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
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

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// Settings say where lines come from and what they mean.
type Settings struct {
	Sockets    []Socket
	ReadBuffer int // of the system for a datagram socket, in bytes; 0: its default
	Queue      int // packets that wait to be counted, for sockets that are opened from now on

	Mapping    string // in statsd_exporter's format
	CacheSize  int    // of names whose mapping is remembered; 0: none
	CacheByUse bool   // forget what was not used for long; otherwise by chance

	DogStatsD, InfluxDB, Librato, SignalFX bool // styles of tags

	Relay       string // where to send all lines on, as UDP; empty: nowhere
	RelayLength int    // longest packet of it, in bytes

	Memory *memory.Account // admits new series; may be nil
}

// A Receiver receives lines. Any number of goroutines may use it.
type Receiver struct {
	Ledger *accounting.Ledger // counts the lines; it may be set before Run

	log             *slog.Logger
	receivedMetrics *prometheus.Registry // what lines say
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

// New returns a Receiver that listens nowhere.
func New(log *slog.Logger) *Receiver {
	r := &Receiver{log: log, receivedMetrics: prometheus.NewRegistry(), selfMetrics: prometheus.NewRegistry(), servers: cell.New[[]socketServer](nil), problems: map[Socket]error{}}
	attempted := make(chan struct{})
	r.udpAttempted, r.markUDPAttempted = attempted, sync.OnceFunc(func() { close(attempted) })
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
		counters("events_conflict_total", "The total number of StatsD events with conflicting names.", "type"),
		f.NewGaugeVec(prometheus.GaugeOpts{Name: "statsd_exporter_metrics_total", Help: "The total number of metrics."}, []string{"type"}))
	r.registry.Registry = registry.NewRegistry(r.receivedMetrics, r.mapper)
	r.exporter.Registry = &r.registry
	return r
}

// Set replaces the settings. If the mapping is wrong, nothing changes.
func (r *Receiver) Set(s Settings) error {
	cached := prometheus.NewRegistry()
	var cache mapper.MetricMapperCache
	var err error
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
		{s.DogStatsD, parser.EnableDogstatsdParsing}, {s.InfluxDB, parser.EnableInfluxdbParsing},
		{s.Librato, parser.EnableLibratoParsing}, {s.SignalFX, parser.EnableSignalFXParsing},
	} {
		if style.on {
			style.enable()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.mapper.InitFromYAMLString(s.Mapping); err != nil {
		return fmt.Errorf("mapping: %w", err)
	}
	r.mapper.UseCache(cache)
	if r.registry.memory != s.Memory {
		r.registry.served.Release()
		r.registry.memory, r.registry.served = s.Memory, s.Memory.ReserveForFlush()
	}
	r.settings, r.parser, r.cache = s, parser, cached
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

// Gather returns what the lines said, and how receiving them went. What was not heard of
// for the time that its mapping says is forgotten.
func (r *Receiver) Gather() ([]*dto.MetricFamily, error) {
	r.mu.Lock()
	r.exporter.Registry.RemoveStaleMetrics()
	all := prometheus.Gatherers{r.selfMetrics, r.cache, r.receivedMetrics}
	r.mu.Unlock()
	return all.Gather()
}

// handlePacket counts the lines of a packet.
func (r *Receiver) handlePacket(text string) {
	for l := range strings.Lines(text) {
		r.handleLine(l)
	}
}

// handleLine counts what a line says. Its end may be there.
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
	var list event.Events
	defer func() { r.countLine(text, len(list) > 0) }()
	if hasTooManyEvents(text) {
		r.stats.sampleErrors.WithLabelValues("invalid_sample_factor").Inc()
		return
	}
	defer func() {
		if panicValue := recover(); panicValue != nil { // the parser panics for a name like a]b[
			r.stats.sampleErrors.WithLabelValues("malformed_line").Inc()
			r.log.Debug("line rejected", "line", text, "panic", panicValue)
		}
	}()
	list = r.parser.LineToEvents(text, *r.stats.sampleErrors, r.stats.samples, r.stats.tagErrors, r.stats.tags, r.log)
	events := make(chan event.Events, 1)
	events <- list
	close(events)
	r.exporter.Listen(events) // until it has counted them
	r.stats.flushes.Inc()
}

func (r *Receiver) countLine(text string, isValid bool) {
	if isValid {
		r.Ledger.Add(accounting.Entry{Unit: accounting.Lines, Counts: accounting.Counts{Out: 1, Merged: 1}})
	} else {
		r.Ledger.AddFailed(accounting.Lines, 1, accounting.Failure{Error: "the line is not valid StatsD", Content: text})
	}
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
