package exporter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors/version"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/statsd"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Statsd returns the component type prometheus.exporter.statsd.
func Statsd() component.Kind {
	return component.Of[statsdArguments, Exports]("prometheus.exporter.statsd", newStatsd).
		As(accounting.RoleExporter, component.NamesInstance).Listens()
}

type statsdArguments struct {
	ListenUDP      string `alloy:"listen_udp,attr,optional" check:"host and port"`
	ListenTCP      string `alloy:"listen_tcp,attr,optional" check:"host and port"`
	ListenUnixgram string `alloy:"listen_unixgram,attr,optional"`
	UnixSocketMode string `alloy:"unix_socket_mode,attr,optional"`
	ReadBuffer     int    `alloy:"read_buffer,attr,optional"` // in bytes

	MappingFile string `alloy:"mapping_config_path,attr,optional"` // read when arguments change
	CacheSize   int    `alloy:"cache_size,attr,optional"`
	CacheType   string `alloy:"cache_type,attr,optional"`

	QueueSize      int           `alloy:"event_queue_size,attr,optional"`      // in packets
	FlushThreshold int           `alloy:"event_flush_threshold,attr,optional"` // no effect: lines are applied immediately
	FlushInterval  time.Duration `alloy:"event_flush_interval,attr,optional"`  // no effect

	DogStatsD bool `alloy:"parse_dogstatsd_tags,attr,optional"`
	InfluxDB  bool `alloy:"parse_influxdb_tags,attr,optional"`
	Librato   bool `alloy:"parse_librato_tags,attr,optional"`
	SignalFX  bool `alloy:"parse_signalfx_tags,attr,optional"`

	RelayAddress string `alloy:"relay_addr,attr,optional"`
	RelayLength  int    `alloy:"relay_packet_length,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *statsdArguments) SetToDefault() {
	*a = statsdArguments{
		ListenUDP: ":9125", ListenTCP: ":9125", UnixSocketMode: "755", CacheSize: 1000, CacheType: "lru",
		QueueSize: 10000, FlushThreshold: 1000, FlushInterval: 200 * time.Millisecond,
		DogStatsD: true, InfluxDB: true, Librato: true, SignalFX: true, RelayLength: 1400,
	}
}

// Validate reports all invalid arguments.
func (a *statsdArguments) Validate() error {
	var errs []error
	for name, address := range map[string]string{"listen_udp": a.ListenUDP, "listen_tcp": a.ListenTCP, "relay_addr": a.RelayAddress} {
		if _, _, err := net.SplitHostPort(address); err != nil && address != "" {
			errs = append(errs, fmt.Errorf("%s must be HOST:PORT: %w", name, err))
		}
	}
	if a.ListenUDP == "" && a.ListenTCP == "" && a.ListenUnixgram == "" {
		errs = append(errs, errors.New("set at least one of listen_udp, listen_tcp and listen_unixgram"))
	}

	if _, err := strconv.ParseUint(a.UnixSocketMode, 8, 9); err != nil {
		errs = append(errs, fmt.Errorf("unix_socket_mode must be octal, such as 755, not %q", a.UnixSocketMode))
	}
	if a.CacheType != "lru" && a.CacheType != "random" {
		errs = append(errs, fmt.Errorf("cache_type must be lru or random, not %q", a.CacheType))
	}

	for name, n := range map[string]int{"cache_size": a.CacheSize, "event_queue_size": a.QueueSize, "read_buffer": a.ReadBuffer} {
		if n < 0 {
			errs = append(errs, fmt.Errorf("%s must not be negative", name))
		}
	}
	return errors.Join(errs...)
}

func (a *statsdArguments) loadSettings() (statsd.Settings, error) {
	s := statsd.Settings{
		ReadBuffer:  a.ReadBuffer,
		Queue:       a.QueueSize,
		CacheSize:   a.CacheSize,
		CacheByUse:  a.CacheType == "lru",
		DogStatsD:   a.DogStatsD,
		InfluxDB:    a.InfluxDB,
		Librato:     a.Librato,
		SignalFX:    a.SignalFX,
		Relay:       a.RelayAddress,
		RelayLength: a.RelayLength,
	}

	if a.ListenUDP != "" {
		s.Sockets = append(s.Sockets, statsd.Socket{Network: "udp", Address: a.ListenUDP})
	}
	if a.ListenTCP != "" {
		s.Sockets = append(s.Sockets, statsd.Socket{Network: "tcp", Address: a.ListenTCP})
	}
	if a.ListenUnixgram != "" {
		mode, _ := strconv.ParseUint(a.UnixSocketMode, 8, 9)
		s.Sockets = append(s.Sockets, statsd.Socket{Network: "unixgram", Address: a.ListenUnixgram, Mode: fs.FileMode(mode)})
	}

	if a.MappingFile != "" {
		text, err := charset.ReadStream(a.MappingFile)
		if err != nil {
			return s, fmt.Errorf("read mapping_config_path: %w", err)
		}
		s.Mapping = string(text)
	}
	return s, nil
}

// A statsdExporter keeps the same receiver across updates of its arguments.
type statsdExporter struct {
	receiver  *statsd.Receiver
	buildInfo *prometheus.Registry
	memory    *memory.Account
}

func newStatsd(env component.Env, a statsdArguments) (component.Instance[statsdArguments], error) {
	e := &statsdExporter{receiver: statsd.New(env.Log), buildInfo: prometheus.NewRegistry(), memory: env.Memory}
	e.receiver.Ledger = env.Flow.Ledger()
	e.buildInfo.MustRegister(version.NewCollector("statsd_exporter"))
	if err := e.Update(a); err != nil {
		return nil, err
	}
	exportercore.ExportTargets(env, "statsd", env.ID, nil)
	return e, nil
}

// HasStarted implements component.Listener.
func (e *statsdExporter) HasStarted() bool { return e.receiver.HasStarted() }

// Run receives lines until ctx is done.
func (e *statsdExporter) Run(ctx context.Context) error {
	e.receiver.Run(ctx)
	return nil
}

// Update applies new settings to the receiver.
func (e *statsdExporter) Update(a statsdArguments) error {
	s, err := a.loadSettings()
	if err != nil {
		return err
	}
	s.Memory = e.memory
	return e.receiver.Set(s)
}

// Health reports the addresses on which the receiver cannot listen.
func (e *statsdExporter) Health() component.Health {
	since, err := e.receiver.Problem()
	if err != nil {
		return component.Health{State: component.Unhealthy, Message: err.Error(), Since: since}
	}
	return component.Health{State: component.Healthy, Message: "receiving lines", Since: since}
}

// Handler serves /metrics.
func (e *statsdExporter) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/metrics", exportercore.NewGathererHandler(prometheus.Gatherers{e.buildInfo, e.receiver}))
	return mux
}
