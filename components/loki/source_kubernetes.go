package loki

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/kube"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/vfs"
)

// SourceKubernetes returns the component type loki.source.kubernetes.
func SourceKubernetes() component.Kind {
	return component.Of[podsArguments, component.None]("loki.source.kubernetes", newSourceKubernetes).Shows(live.Logs)
}

// podsArguments are the arguments of loki.source.kubernetes.
type podsArguments struct {
	// Targets are containers from discovery.kubernetes with the pod role. Other targets are
	// ignored.
	Targets   []args.Target `alloy:"targets,attr"`
	ForwardTo []Receiver    `alloy:"forward_to,attr"`

	Client     kubernetes.Client `alloy:"client,block,optional"`
	Clustering *podsClustering   `alloy:"clustering,block,optional"`
}

// podsClustering is the clustering block of the sources that read logs through the Kubernetes API.
type podsClustering struct {
	Enabled bool `alloy:"enabled,attr"`
}

// isEnabled reports whether the logs are shared among the nodes of a cluster.
func (c *podsClustering) isEnabled() bool { return c != nil && c.Enabled }

// SetToDefault sets the documented defaults.
func (a *podsArguments) SetToDefault() {
	*a = podsArguments{}
	a.Client.SetToDefault()
}

// A sourceKubernetes implements loki.source.kubernetes.
type sourceKubernetes struct {
	*podLogs
	ignored int // number of targets without a container in the last Update
}

// newSourceKubernetes builds the component. It sends no requests until Run.
func newSourceKubernetes(env component.Env, a podsArguments) (component.Instance[podsArguments], error) {
	c := &sourceKubernetes{podLogs: &podLogs{env: env}}
	if err := c.Update(a); err != nil {
		return nil, err
	}
	return c, nil
}

// Update applies new arguments without interrupting containers that remain targets.
func (c *sourceKubernetes) Update(a podsArguments) error {
	list, ignored := c.lister.List(args.ViewTargets(a.Targets), c.env.ID, false)
	if ignored > 0 && c.ignored == 0 {
		c.env.Log.Warn("ignoring targets that name no container: use targets from discovery.kubernetes with role = \"pod\"", "targets", ignored)
	}
	c.ignored = ignored
	return c.applySettings(a.Client, a.Clustering.isEnabled(), kube.Settings{List: list, Next: logs.Fanout(Sinks(a.ForwardTo))})
}

// podLogs is the common part of the components that read logs through the Kubernetes API.
type podLogs struct {
	env       component.Env
	source    *kube.Source
	primed    atomic.Bool // has had targets, or needs none because clustering is off
	clustered atomic.Bool // logs are distributed among the nodes

	// Used only while arguments or targets are applied.
	lister         kube.Lister
	client         kubernetes.Client
	api            *rest.Config
	standaloneView *cell.Cell[owner.View] // the View without clustering

	mu     sync.Mutex
	health component.Health // as last reported
	census status.Census
}

// applySettings adds the API configuration, View and lease to settings, then creates or updates the
// engine. It reuses the API configuration if client is unchanged.
func (c *podLogs) applySettings(client kubernetes.Client, clustered bool, settings kube.Settings) error {
	if c.api == nil || !reflect.DeepEqual(client, c.client) {
		api, err := client.Kube().REST()
		if err != nil {
			return err
		}
		c.client, c.api = client, api
	}
	if c.standaloneView == nil {
		c.standaloneView = cell.New(owner.Alone(c.env.Self))
	}
	c.clustered.Store(clustered)
	c.updateCensus(settings.List)
	settings.API, settings.View = c.api, c.standaloneView
	if clustered {
		settings.View, settings.Lease = c.env.View, c.env.Lease
	}
	if settings.List.Len() > 0 || !clustered {
		c.primed.Store(true)
	}
	if c.source != nil {
		return c.source.Update(settings)
	}
	var err error
	c.source, err = kube.New(kube.Config{
		Settings: settings, Self: c.env.Self, Disk: vfs.OS(), Dir: c.env.Dir, Log: c.env.Log, Registry: c.env.Registry,
		SendMessage: c.env.SendMessage, Reaches: c.env.Reaches, Live: c.env.Live, Flow: c.env.Flow,
	})
	return err
}

func (c *podLogs) updateCensus(list *kube.List) {
	digest := list.Digest()
	c.mu.Lock()
	defer c.mu.Unlock()
	if digest != c.census.Digest || c.census.Changed.IsZero() {
		c.census = status.Census{Component: c.env.ID, Count: list.Len(), Digest: digest, Changed: time.Now()}
	}
}

// Census summarises the list of logs: see component.Lister.
func (c *podLogs) Census() status.Census {
	c.mu.Lock()
	defer c.mu.Unlock()
	census := c.census
	census.Clustered = c.clustered.Load()
	return census
}

// Run reads logs until ctx is done.
func (c *podLogs) Run(ctx context.Context) error { return c.source.Run(ctx) }

// Primed reports whether the component has had targets, or needs none.
func (c *podLogs) Primed() bool { return c.primed.Load() }

// Costs returns the cost of each log that this node reads: see component.Weigher.
func (c *podLogs) Costs() (costs []status.Cost) {
	for _, l := range c.source.Costs() {
		costs = append(costs, status.Cost{Key: l.Key, Fetch: l.Fetch, Place: l.Place, Shared: c.clustered.Load(), Memory: l.Memory, CPU: l.CPU})
	}
	return costs
}

// NameOf returns the name of the container whose log has the key: see component.Namer.
func (c *podLogs) NameOf(key owner.Key) string { return c.source.NameOf(key) }

// ReceiveMessage receives a peer's handover message.
func (c *podLogs) ReceiveMessage(from string, message []byte) { c.source.ReceiveMessage(from, message) }

// Health reports why logs cannot be read.
func (c *podLogs) Health() component.Health {
	var h component.Health
	h.Message, h.State = summarisePodLogs(c.source.Statuses())
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.State != c.health.State || h.Message != c.health.Message {
		h.Since = time.Now()
		c.health = h
	}
	return c.health
}

// summarisePodLogs returns the health of this node's logs. If any log fails, the message starts
// with the first problem, verbatim.
func summarisePodLogs(list []kube.Status) (string, component.HealthState) {
	failing, first := 0, ""
	for _, s := range list {
		if s.Problem == "" {
			continue
		}
		if failing++; first == "" {
			first = s.Problem
		}
	}
	if failing > 0 {
		return fmt.Sprintf("%s\n%d of %d logs cannot be read", first, failing, len(list)), component.Unhealthy
	}
	return fmt.Sprintf("reading the logs of %d containers", len(list)), component.Healthy
}

// podsDebug is the debug information on the component's page.
type podsDebug struct {
	Targets []podsTarget `alloy:"target,block,optional"`
}

// podsTarget is the status of one container log.
type podsTarget struct {
	Labels          map[string]string `alloy:"labels,attr,optional"`
	DiscoveryLabels map[string]string `alloy:"discovery_labels,attr,optional"`
	LastError       string            `alloy:"last_error,attr,optional"`
	UpdateTime      time.Time         `alloy:"update_time,attr,optional"`    // of last_error, or of the last line
	ReadSince       time.Time         `alloy:"read_since,attr,optional"`     // when this node started reading it
	LastLineTime    time.Time         `alloy:"last_line_time,attr,optional"` // zero: no line was read
}

// DebugInfo shows the logs that this node reads.
func (c *podLogs) DebugInfo() any {
	var out podsDebug
	for _, s := range c.source.Statuses() {
		out.Targets = append(out.Targets, podsTarget{
			Labels: s.Stream.Labels.Map(), DiscoveryLabels: s.Discovered.Map(),
			LastError: s.Problem, UpdateTime: s.Updated, ReadSince: s.Since, LastLineTime: s.Read,
		})
	}
	return out
}
