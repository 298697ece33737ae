// Package hostinfo is otelcol.connector.host_info: the gauge traces_host_info has a point for
// each host that has sent spans in the last interval. Grafana Cloud counts hosts by it.
package hostinfo

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
)

// Config configures the connector.
type Config struct {
	Identifiers []string      `mapstructure:"host_identifiers"` // resource attributes; the first one present identifies the host
	Interval    time.Duration `mapstructure:"metrics_flush_interval"`
}

// Validate reports all errors.
func (c *Config) Validate() error {
	var errs []error
	if len(c.Identifiers) == 0 {
		errs = append(errs, errors.New("'host_identifiers' needs at least one name"))
	}
	if c.Interval <= 0 {
		errs = append(errs, errors.New("'metrics_flush_interval' must be positive"))
	}
	return errors.Join(errs...)
}

const name = "hostinfoconnector"

// NewFactory returns the factory of the connector.
func NewFactory() connector.Factory {
	newConfig := func() component.Config { return &Config{Identifiers: []string{"host.id"}, Interval: time.Minute} }
	return connector.NewFactory(component.MustNewType(name), newConfig,
		connector.WithTracesToMetrics(newHostCounter, component.StabilityLevelStable))
}

func newHostCounter(
	_ context.Context, set connector.Settings, cfg component.Config, next consumer.Metrics,
) (connector.Traces, error) {
	return &hostCounter{
		cfg:   cfg.(*Config),
		next:  next,
		log:   set.Logger,
		stop:  make(chan struct{}),
		hosts: map[string]bool{},
	}, nil
}

// A hostCounter records the hosts that spans come from.
type hostCounter struct {
	cfg     *Config
	next    consumer.Metrics
	log     *zap.Logger
	stop    chan struct{}
	running supervise.Group

	mu       sync.Mutex
	hosts    map[string]bool    // since the last flush
	reserved memory.Reservation // for them and their flush
}

// Capabilities reports that the connector does not modify spans.
func (*hostCounter) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

// hostBytes is the memory of a host and its data point, without its name.
const hostBytes = 1024

// ConsumeTraces records the hosts of spans.
func (c *hostCounter) ConsumeTraces(_ context.Context, d ptrace.Traces) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, r := range d.ResourceSpans().All() {
		for _, name := range c.cfg.Identifiers {
			if id, ok := r.Resource().Attributes().Get(name); ok {
				if host := id.AsString(); !c.hosts[host] && c.reserved.Grow(hostBytes+4*len(host)) == nil {
					c.hosts[host] = true
				}
				break
			}
		}
	}
	return nil
}

// Start starts the periodic flush.
func (c *hostCounter) Start(ctx context.Context, host component.Host) error {
	if p, ok := host.(memory.Provider); ok {
		c.reserved = p.MemoryAccount().ReserveForFlush()
	}

	c.running.Attach(ctx)
	c.running.Go(func() {
		tick := time.Tick(c.cfg.Interval)
		for {
			select {
			case <-c.stop:
				return
			case <-tick:
			}

			if err := c.flush(ctx); err != nil {
				c.log.Warn("the next component has rejected the host metric", zap.Error(err))
			}
		}
	})
	return nil
}

// Shutdown flushes a last time.
func (c *hostCounter) Shutdown(ctx context.Context) error {
	close(c.stop)
	c.running.Wait()
	return c.flush(ctx)
}

// flush sends a point for each host, and clears the set of hosts.
func (c *hostCounter) flush(ctx context.Context) error {
	c.mu.Lock()
	hosts := slices.Sorted(maps.Keys(c.hosts))
	clear(c.hosts)
	reserved := c.reserved.Move()
	defer reserved.Release()
	c.mu.Unlock()

	if len(hosts) == 0 {
		return nil
	}

	d := pmetric.NewMetrics()
	scope := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty()
	scope.Scope().SetName(name)
	m := scope.Metrics().AppendEmpty()
	m.SetName("traces_host_info")

	now := pcommon.NewTimestampFromTime(time.Now())
	points := m.SetEmptyGauge().DataPoints()

	for _, host := range hosts {
		p := points.AppendEmpty()
		p.Attributes().PutStr("grafana.host.id", host)
		p.SetIntValue(1)
		p.SetStartTimestamp(now)
		p.SetTimestamp(now)
	}
	return c.next.ConsumeMetrics(ctx, d)
}
