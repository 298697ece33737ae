// Package consulagent discovers the services that are registered with one Consul agent. It queries
// only that agent, because listing the catalog of a large cluster is slow.
package consulagent

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// Config selects the agent and its services.
type Config struct {
	URL        string // such as http://localhost:8500
	Datacenter string // "": the agent's own
	Token      string
	Separator  string // between the tags of a service
	Services   []string
	Tags       []string // a service must have all of these tags
	Every      time.Duration
	HTTP       config.HTTPClientConfig
}

// Name returns the name of the mechanism.
func (*Config) Name() string { return "consulagent" }

// rpcMetrics are the same metrics as in Alloy.
type rpcMetrics struct {
	reg      prometheus.Registerer
	duration *prometheus.SummaryVec
	failures prometheus.Counter
}

// NewDiscovererMetrics returns the RPC metrics.
func (*Config) NewDiscovererMetrics(reg prometheus.Registerer, _ sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return &rpcMetrics{
		reg: reg,
		duration: prometheus.NewSummaryVec(prometheus.SummaryOpts{
			Name:       "discovery_consulagent_rpc_duration_seconds",
			Help:       "The duration of a Consul Agent RPC call in seconds.",
			Objectives: map[float64]float64{0.5: 0.05, 0.9: 0.01, 0.99: 0.001},
		}, []string{"endpoint", "call"}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "discovery_consulagent_rpc_failures_total",
			Help: "The number of Consul Agent RPC call failures.",
		}),
	}
}

// Register registers the metrics.
func (m *rpcMetrics) Register() error {
	if err := m.reg.Register(m.duration); err != nil {
		return err
	}
	return m.reg.Register(m.failures)
}

// Unregister undoes Register.
func (m *rpcMetrics) Unregister() {
	m.reg.Unregister(m.duration)
	m.reg.Unregister(m.failures)
}

// NewDiscoverer returns a discoverer without contacting the agent.
func (c *Config) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	client, err := httpauth.NewPollingClient(c.HTTP, "consulagent")
	if err != nil {
		return nil, fmt.Errorf("set up HTTP client: %w", err)
	}
	client.Timeout = 30 * time.Second
	return &agentDiscoverer{conf: *c, client: client, log: opts.Logger, metrics: opts.Metrics.(*rpcMetrics)}, nil
}

// An agentDiscoverer polls one agent.
type agentDiscoverer struct {
	conf    Config
	client  *http.Client
	log     *slog.Logger
	metrics *rpcMetrics
	node    nodeInfo // the agent's node; zero until it is fetched
}

// A nodeInfo is the response of /v1/agent/self.
type nodeInfo struct {
	Config struct{ Datacenter, NodeName string }
	Member struct{ Addr string }
	Meta   map[string]string
}

// A healthEntry is a service instance with its health status.
type healthEntry struct {
	AggregatedStatus string
	Service          struct {
		ID, Service, Address string
		Port                 int
		Tags                 []string
		Meta                 map[string]string
		TaggedAddresses      map[string]struct {
			Address string
			Port    int
		}
	}
}

// Run sends the services periodically until ctx is done.
func (d *agentDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	tick := time.NewTicker(d.conf.Every)
	defer tick.Stop()

	for {
		list, err := d.listTargets(ctx)
		if err != nil {
			d.log.Error("cannot list services of the Consul agent", "err", err)
		} else {
			select {
			case up <- []*targetgroup.Group{{Source: d.conf.URL, Targets: list}}:
			case <-ctx.Done():
				return
			}
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// listTargets returns a target for each selected service instance.
func (d *agentDiscoverer) listTargets(ctx context.Context) (list []model.LabelSet, err error) {
	if d.node.Config.NodeName == "" {
		if err := d.getJSON(ctx, "/v1/agent/self", &d.node); err != nil {
			return nil, err
		}
	}

	var all map[string]struct{ Service string }
	if err := d.getJSON(ctx, "/v1/agent/services", &all); err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, s := range all {
		names[s.Service] = len(d.conf.Services) == 0 || slices.Contains(d.conf.Services, s.Service)
	}

	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !names[name] {
			continue
		}

		var found []healthEntry
		if err := d.getJSON(ctx, "/v1/agent/health/service/name/"+url.PathEscape(name), &found); err != nil {
			return nil, err
		}

		for _, s := range found {
			lacksTag := func(tag string) bool { return !slices.Contains(s.Service.Tags, tag) }
			if !slices.ContainsFunc(d.conf.Tags, lacksTag) {
				list = append(list, d.buildLabels(s))
			}
		}
	}
	return list, nil
}

// getJSON requests path from the agent and decodes the response. The health endpoint returns 429 or
// 503 for an unhealthy service, but still lists it.
func (d *agentDiscoverer) getJSON(ctx context.Context, path string, to any) (err error) {
	start := time.Now()
	defer func() {
		d.metrics.duration.WithLabelValues("agent", strings.Split(path, "/")[3]).Observe(time.Since(start).Seconds())
		if err != nil {
			d.metrics.failures.Inc()
		}
	}()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.conf.URL+path, nil)
	if err != nil {
		return err
	}
	if d.conf.Token != "" {
		req.Header.Set("X-Consul-Token", d.conf.Token)
	}
	if d.conf.Datacenter != "" {
		req.URL.RawQuery = "dc=" + d.conf.Datacenter
	}

	resp, err := d.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	if err != nil {
		return err
	}

	if strings.Contains(path, "/health/") {
		switch resp.StatusCode {
		case http.StatusNotFound: // the service was removed after it was listed
			return nil
		case http.StatusTooManyRequests, http.StatusServiceUnavailable:
			resp.StatusCode = http.StatusOK
		}
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned status %d: %.200s", path, resp.StatusCode, body)
	}

	if err := json.Unmarshal(body, to); err != nil {
		return fmt.Errorf("decode response of %s: %w", path, err)
	}
	return nil
}

// buildLabels returns the target labels of a service instance.
func (d *agentDiscoverer) buildLabels(s healthEntry) model.LabelSet {
	const prefix = model.MetaLabelPrefix + "consulagent_"
	sep := d.conf.Separator
	address := s.Service.Address
	if address == "" {
		address = d.node.Member.Addr
	}
	port := strconv.Itoa(s.Service.Port)

	set := model.LabelSet{
		model.AddressLabel:         model.LabelValue(net.JoinHostPort(address, port)),
		prefix + "address":         model.LabelValue(d.node.Member.Addr),
		prefix + "dc":              model.LabelValue(d.node.Config.Datacenter),
		prefix + "health":          model.LabelValue(s.AggregatedStatus),
		prefix + "node":            model.LabelValue(d.node.Config.NodeName),
		prefix + "service":         model.LabelValue(s.Service.Service),
		prefix + "service_address": model.LabelValue(s.Service.Address),
		prefix + "service_id":      model.LabelValue(s.Service.ID),
		prefix + "service_port":    model.LabelValue(port),
		// Separators at both ends too, so that a rule needs one pattern.
		prefix + "tags": model.LabelValue(sep + strings.Join(s.Service.Tags, sep) + sep),
	}

	put := func(kind, key, value string) {
		set[model.LabelName(prefix+kind+"_"+strutil.SanitizeLabelName(key))] = model.LabelValue(value)
	}
	for k, v := range d.node.Meta {
		put("metadata", k, v)
	}
	for k, v := range s.Service.Meta {
		put("service_metadata", k, v)
	}
	for k, v := range s.Service.TaggedAddresses {
		put("tagged_address", k, net.JoinHostPort(v.Address, strconv.Itoa(v.Port)))
	}
	return set
}
