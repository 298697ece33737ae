package extra

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/kubepods"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourcePodLogs returns the component type loki.source.podlogs.
func SourcePodLogs() component.Kind {
	return component.Of[podLogsArguments, component.None]("loki.source.podlogs", newSourcePodLogs).
		As(accounting.RoleSource, component.OnlyReads, component.StoresPositions).Shows(live.Logs)
}

// podLogsArguments are the arguments of loki.source.podlogs.
type podLogsArguments struct {
	ForwardTo []loki.Receiver `alloy:"forward_to,attr"`

	Client     kubernetes.Client   `alloy:"client,block,optional"`
	Objects    kubernetes.Selector `alloy:"selector,block,optional"`
	Namespaces kubernetes.Selector `alloy:"namespace_selector,block,optional"` // namespaces to search for PodLogs
	Node       nodeFilter          `alloy:"node_filter,block,optional"`
	Clustering *podsClustering     `alloy:"clustering,block,optional"`

	Isolation args.Isolation `alloy:",squash"`

	// FromEnd skips the lines that containers wrote before the first start.
	FromEnd bool `alloy:"tail_from_end,attr,optional"`

	// KeepMeta keeps labels that start with __ for later stages.
	KeepMeta bool `alloy:"preserve_discovered_labels,attr,optional"`
}

// nodeFilter is the node_filter block, which selects only the pods of one node.
type nodeFilter struct {
	Enabled bool   `alloy:"enabled,attr,optional"`
	Name    string `alloy:"node_name,attr,optional"` // empty: $NODE_NAME
}

// nodeName returns the name of the selected node, or "" for all nodes.
func (f nodeFilter) nodeName() string {
	if !f.Enabled {
		return ""
	}
	return cmp.Or(f.Name, os.Getenv("NODE_NAME"))
}

// SetToDefault sets the documented defaults.
func (a *podLogsArguments) SetToDefault() {
	*a = podLogsArguments{}
	a.Client.SetToDefault()
}

// Validate reports invalid selectors and client settings.
func (a *podLogsArguments) Validate() error {
	_, objectsErr := a.Objects.Labels()
	_, namespacesErr := a.Namespaces.Labels()
	return errors.Join(a.Client.Validate(), objectsErr, namespacesErr)
}

// A sourcePodLogs implements loki.source.podlogs.
type sourcePodLogs struct {
	*podLogs
	finder     kubepods.PodLogsFinder
	discovered atomic.Bool // the finder has published targets

	updateMu sync.Mutex // held while the engine's targets or arguments are updated
	args     podLogsArguments
	targets  []telemetry.Labels // one per container
	restart  context.CancelFunc // restarts the finder; nil until it has started
}

// newSourcePodLogs builds the component. It sends no requests until Run.
func newSourcePodLogs(env component.Env, a podLogsArguments) (component.Instance[podLogsArguments], error) {
	c := &sourcePodLogs{podLogs: &podLogs{env: env}}
	if err := c.Update(a); err != nil {
		return nil, err
	}
	return c, nil
}

// Update applies new arguments. The current containers are read until the finder publishes a new
// list.
func (l *sourcePodLogs) Update(a podLogsArguments) error {
	l.updateMu.Lock()
	defer l.updateMu.Unlock()

	before := l.args
	l.args = a
	if err := l.applyLocked(); err != nil {
		l.args = before
		return err
	}

	if l.restart != nil {
		l.restart()
	}
	return nil
}

// applyLocked passes the discovered targets and the arguments to the engine. The caller must hold
// updateMu.
func (l *sourcePodLogs) applyLocked() error {
	list, _ := l.lister.List(l.targets, telemetry.ToAlloyID(l.env.ID), l.args.KeepMeta)
	return l.applySettings(l.args.Client, l.args.Clustering.isEnabled(), kubepods.Settings{
		List:    list,
		Next:    logs.Fanout(loki.Sinks(l.args.ForwardTo)),
		FromEnd: l.args.FromEnd,
	})
}

// Run finds containers and reads their logs until ctx is done.
func (l *sourcePodLogs) Run(ctx context.Context) error {
	group := supervise.NewGroup(ctx)
	defer group.Wait()
	group.Go(func() {
		for ctx.Err() == nil {
			l.discoverContainers(ctx)
		}
	})
	return l.podLogs.Run(ctx)
}

// discoverContainers watches PodLogs objects and pods until ctx is done or the arguments change.
func (l *sourcePodLogs) discoverContainers(ctx context.Context) {
	l.updateMu.Lock()
	ctx, l.restart = context.WithCancel(ctx)
	defer l.restart()

	objects, _ := l.args.Objects.Labels() // both were validated
	namespaces, _ := l.args.Namespaces.Labels()
	cfg := kubepods.PodLogsConfig{
		API:        l.api,
		Objects:    objects.String(),
		Namespaces: namespaces,
		Node:       l.args.Node.nodeName(),
		Isolation:  kube.Isolation(l.args.Isolation),
		Log:        l.env.Log,
		Publish: func(list []telemetry.Labels) {
			l.updateMu.Lock()
			defer l.updateMu.Unlock()

			if ctx.Err() != nil {
				return // the arguments have changed
			}

			l.targets = list
			if err := l.applyLocked(); err != nil {
				l.env.Log.Error("cannot follow containers", "err", err)
			}
			l.discovered.Store(true)
		},
	}
	l.updateMu.Unlock()

	if err := l.finder.Run(ctx, cfg); err != nil {
		l.env.Log.Error("cannot discover containers", "err", err)
		adapter.ReportUntilDone(ctx, l.env.Flow, "the Kubernetes API", err)
	}
}

// Primed reports whether the first discovery is complete, or clustering is off.
func (l *sourcePodLogs) Primed() bool {
	l.updateMu.Lock()
	defer l.updateMu.Unlock()

	return l.discovered.Load() || !l.args.Clustering.isEnabled()
}

// Health reports discovery errors, or else read errors. Invalid PodLogs objects are listed, but do
// not make the component unhealthy.
func (l *sourcePodLogs) Health() component.Health {
	h := l.podLogs.Health()
	missing, invalid := l.finder.Problem()
	if missing != "" {
		h = component.Health{State: component.Unhealthy, Message: missing, Since: h.Since}
	} else if len(invalid) > 0 {
		h.Message += "; wrong PodLogs: " + strings.Join(invalid[:min(len(invalid), 3)], "; ")
	}
	return h
}

// AwaitsTargets returns false, because the component has its own discovery, which may find none.
func (*sourcePodLogs) AwaitsTargets() bool { return false }
