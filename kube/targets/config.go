package targets

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
)

// PodConfig configures Kubernetes discovery. Roles that read pods use the discoverers of this package,
// and the other roles use Prometheus' discoverers. All of them update Prometheus' metrics.
type PodConfig struct {
	*kubernetes.SDConfig
	API kube.Config // the server of SDConfig

	Sharing *Sharing // of the role pod; nil: discovery is not shared
}

// Sharing makes a discoverer watch only the pods that its node scrapes or would inherit. Its
// targets have the label owner.PodHostLabel.
type Sharing struct {
	Node *owner.HostWatcher // nil: there is no cluster, so the node needs all pods

	// Report is called before the first batch, and then every few seconds.
	Report func(owner.SharingStatus)
}

// listsPerSecond is the rate limit of a shared discoverer, which lists each host separately.
const listsPerSecond = 200

// metrics wraps Prometheus' discoverer metrics and exposes their counters.
type metrics struct {
	sd.DiscovererMetrics
	events   *prometheus.CounterVec // by role and event
	failures prometheus.Counter
}

// A capturingRegisterer is a Registerer that stores the counters in metrics.
type capturingRegisterer struct {
	prometheus.Registerer
	metrics *metrics
}

func (r capturingRegisterer) Register(c prometheus.Collector) error {
	switch c := c.(type) {
	case *prometheus.CounterVec:
		r.metrics.events = c
	case prometheus.Counter:
		r.metrics.failures = c
	}
	return r.Registerer.Register(c)
}

// NewDiscovererMetrics implements sd.Config. The metrics must be registered before NewDiscoverer.
func (c PodConfig) NewDiscovererMetrics(reg prometheus.Registerer, refresh sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	m := &metrics{}
	m.DiscovererMetrics = c.SDConfig.NewDiscovererMetrics(capturingRegisterer{reg, m}, refresh)
	return m
}

// NewDiscoverer implements sd.Config.
func (c PodConfig) NewDiscoverer(options sd.DiscovererOptions) (sd.Discoverer, error) {
	m := options.Metrics.(*metrics)
	if c.Role != kubernetes.RolePod && !HasEndpoints(c.Role) {
		options.Metrics = m.DiscovererMetrics
		return c.SDConfig.NewDiscoverer(options)
	}

	api, err := c.API.REST()
	if err != nil {
		return nil, err
	}
	if HasEndpoints(c.Role) {
		return c.openEndpoints(api, options.Logger, m)
	}
	return c.Open(api, m.events, m.failures)
}

// Open returns the discoverer of the role pod for a server other than API, with the counters of
// events, by role and event, and of failures.
func (c PodConfig) Open(api *rest.Config, events *prometheus.CounterVec, failures prometheus.Counter) (sd.Discoverer, error) {
	if c.Sharing != nil {
		api = rest.CopyConfig(api)
		api.QPS = listsPerSecond
		api.Burst = listsPerSecond
	}
	watches, err := openWatches(api)
	if err != nil {
		return nil, err
	}

	namespaces, err := ListNamespaces(c.SDConfig)
	if err != nil {
		return nil, err
	}

	d := &discoverer{
		watches:  watches,
		events:   events,
		failures: failures,
		sharing:  c.Sharing,
		attached: map[watch.Key]*attachment{},
	}
	for _, namespace := range namespaces {
		d.pods = append(d.pods, NewScope(c.SDConfig, namespace).BuildKey(kubernetes.RolePod))
	}

	if c.AttachMetadata.Node {
		d.attached[NewScope(c.SDConfig, "").BuildKey(kubernetes.RoleNode)] = attachNodes()
	}
	if c.AttachMetadata.Namespace {
		d.attached[watch.Key{Resource: "namespaces"}] = attachNamespaces()
	}
	return d, nil
}

// openEndpoints returns the discoverer of the role endpoints or endpointslice.
func (c PodConfig) openEndpoints(api *rest.Config, log *slog.Logger, m *metrics) (sd.Discoverer, error) {
	namespaces, err := ListNamespaces(c.SDConfig)
	if err != nil {
		return nil, err
	}

	watches, err := openWatches(api)
	if err != nil {
		return nil, err
	}
	watches.Configure(watch.Options{OnFailure: m.failures.Inc})

	d := &endpointsDiscoverer{watches: watches, log: log, events: m.events}
	for _, namespace := range namespaces {
		d.scopes = append(d.scopes, NewScope(c.SDConfig, namespace))
	}
	return d, nil
}

// openWatches returns a Set that does not log, because the component reports server failures.
func openWatches(api *rest.Config) (*watch.Set, error) {
	return watch.Open(api, slog.New(slog.DiscardHandler))
}
