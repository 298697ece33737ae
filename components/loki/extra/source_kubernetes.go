package extra

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/kubepods"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// SourceKubernetes returns the component type loki.source.kubernetes.
func SourceKubernetes() component.Kind {
	return component.Of[podsArguments, component.None]("loki.source.kubernetes", newSourceKubernetes).
		As(accounting.RoleSource, component.OnlyReads, component.NamesLogJob, component.StoresPositions).Shows(live.Logs)
}

// podsArguments are the arguments of loki.source.kubernetes.
type podsArguments struct {
	// Targets are containers from discovery.kubernetes with the pod role. Other targets are
	// ignored.
	Targets   []args.Target   `alloy:"targets,attr"`
	ForwardTo []loki.Receiver `alloy:"forward_to,attr"`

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
func (k *sourceKubernetes) Update(a podsArguments) error {
	list, ignored := k.lister.List(args.ViewTargets(a.Targets), telemetry.ToAlloyID(k.env.ID), false)
	if ignored > 0 && k.ignored == 0 {
		k.env.Log.Warn("ignoring targets that name no container: use targets from discovery.kubernetes with role = \"pod\"",
			"targets", ignored)
	}
	k.ignored = ignored

	reason := ""
	if ignored > 0 {
		reason = `ignoring targets that name no container; use targets from discovery.kubernetes with role = "pod"`
	}
	adapter.ReportIgnoredTargets(k.env.Flow, reason)

	settings := kubepods.Settings{List: list, Next: logs.Fanout(loki.Sinks(a.ForwardTo)), FromEnd: k.env.IsTrial}
	return k.applySettings(a.Client, a.Clustering.isEnabled(), settings)
}

// podLogs is the common part of the components that read logs through the Kubernetes API.
type podLogs struct {
	env       component.Env
	source    *kubepods.Source
	primed    atomic.Bool // has targets, or needs none because clustering is off
	clustered atomic.Bool // logs are distributed among the nodes

	// Used only while arguments or targets are applied.
	lister         kubepods.Lister
	client         kubernetes.Client
	api            *rest.Config
	standaloneView *cell.Cell[owner.View] // the View without clustering

	mu            sync.Mutex
	health        component.Health // as last reported
	targetSummary status.TargetSummary
}

// applySettings adds the API configuration, View and lease to settings, then creates or updates the
// engine. It reuses the API configuration if client is unchanged.
func (p *podLogs) applySettings(client kubernetes.Client, clustered bool, settings kubepods.Settings) error {
	if p.api == nil || !reflect.DeepEqual(client, p.client) {
		api, err := client.Kube().REST()
		if err != nil {
			return err
		}
		p.client = client
		p.api = api
	}
	if p.standaloneView == nil {
		p.standaloneView = cell.New(owner.Alone(p.env.Self))
	}

	p.clustered.Store(clustered)
	p.updateTargetSummary(settings.List)

	settings.API = p.api
	settings.View = p.standaloneView
	if clustered {
		settings.View = p.env.View
		settings.Lease = p.env.Lease
	}

	p.primed.Store(settings.List.Len() > 0 || !clustered)

	if p.source != nil {
		return p.source.Update(settings)
	}

	var err error
	p.source, err = kubepods.New(kubepods.Config{
		Settings:    settings,
		ID:          p.env.ID,
		Self:        p.env.Self,
		Disk:        vfs.OS(),
		Dir:         p.env.Dir,
		Log:         p.env.Log,
		Registry:    p.env.Registry,
		SendMessage: p.env.SendMessage,
		Reaches:     p.env.Reaches,
		Live:        p.env.Live,
		Flow:        p.env.Flow,
	})
	return err
}

func (p *podLogs) updateTargetSummary(list *kubepods.List) {
	digest := list.Digest()

	p.mu.Lock()
	defer p.mu.Unlock()

	if digest != p.targetSummary.Digest || p.targetSummary.Changed.IsZero() {
		p.targetSummary = status.TargetSummary{Component: p.env.ID, Count: list.Len(), Digest: digest, Changed: time.Now()}
	}
}

// TargetSummary summarises the list of logs: see component.Lister.
func (p *podLogs) TargetSummary() status.TargetSummary {
	p.mu.Lock()
	defer p.mu.Unlock()

	targetSummary := p.targetSummary
	targetSummary.Clustered = p.clustered.Load()
	return targetSummary
}

// Run reads logs until ctx is done.
func (p *podLogs) Run(ctx context.Context) error { return p.source.Run(ctx) }

// Primed reports whether the component has targets, or needs none.
func (p *podLogs) Primed() bool { return p.primed.Load() }

// AwaitsTargets reports whether only a first target is needed for Primed.
func (p *podLogs) AwaitsTargets() bool { return !p.primed.Load() }

// Costs returns the cost of each log that this node reads: see component.Weigher.
func (p *podLogs) Costs() (costs []status.Cost) {
	for _, l := range p.source.Costs() {
		costs = append(costs, status.Cost{
			Key:    l.Key,
			Fetch:  l.Fetch,
			Place:  l.Place,
			Shared: p.clustered.Load(),
			Memory: l.Memory,
			CPU:    l.CPU,
		})
	}
	return costs
}

// NameOf returns the name of the container whose log has the key: see component.Namer.
func (p *podLogs) NameOf(key owner.Key) string { return p.source.NameOf(key) }

// ReceiveMessage receives a peer's handover message.
func (p *podLogs) ReceiveMessage(from string, message []byte) { p.source.ReceiveMessage(from, message) }

// Health reports why logs cannot be read.
func (p *podLogs) Health() component.Health {
	h := summarisePodLogs(p.source.Statuses(), p.clustered.Load())

	p.mu.Lock()
	defer p.mu.Unlock()

	if h.State != p.health.State || h.Message != p.health.Message || h.Extent != p.health.Extent {
		h.Since = time.Now()
		p.health = h
	}
	return p.health
}

// summarisePodLogs returns the health of this node's logs. If any log fails, the message starts
// with the first problem, verbatim.
func summarisePodLogs(list []kubepods.Status, isShared bool) component.Health {
	failing := 0
	first := ""
	for _, s := range list {
		if s.Problem == "" {
			continue
		}
		failing++
		if first == "" {
			first = s.Problem
		}
	}

	if failing == 0 {
		return component.Health{State: component.Healthy, Message: fmt.Sprintf("reading the logs of %d containers", len(list))}
	}

	text := fmt.Sprintf("%s\n%d of %d logs cannot be read", first, failing, len(list))
	h := component.Health{State: component.Unhealthy, Message: text}
	if isShared {
		h.Extent.Owned = failing
	} else {
		h.Extent.Local = failing
	}
	return h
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
func (p *podLogs) DebugInfo() any {
	var out podsDebug
	for _, s := range p.source.Statuses() {
		out.Targets = append(out.Targets, podsTarget{
			Labels:          s.Stream.Labels.Map(),
			DiscoveryLabels: s.Discovered.Map(),
			LastError:       s.Problem,
			UpdateTime:      s.Updated,
			ReadSince:       s.Since,
			LastLineTime:    s.Read,
		})
	}
	return out
}

// Sources returns the container logs that this node reads.
func (p *podLogs) Sources() []status.Source {
	all := p.source.Statuses()
	list := make([]status.Source, len(all))
	for i, s := range all {
		list[i] = status.Source{
			Name:   s.String(),
			Open:   s.Problem == "",
			Since:  s.Since,
			Lines:  s.Lines,
			Lag:    s.Lag,
			Err:    s.Problem,
			Labels: s.Stream.Labels,
		}
	}
	return list
}

// Losses counts possible gaps in container logs.
func (p *podLogs) Losses() []status.Loss { return loki.CollectLosses(p.source.Losses()) }

// ListCounts implements component.Accountant.
func (p *podLogs) ListCounts() []accounting.Entry { return loki.ConvertLosses(p.Losses()) }

// SharesTargets implements component.TargetSharer.
func (a podsArguments) SharesTargets() bool { return a.Clustering.isEnabled() }
