package kubernetes

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/operator"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/metrics/scrape/jobs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// PodMonitors returns the component type prometheus.operator.podmonitors.
func PodMonitors() component.Kind {
	build := func(env component.Env, a podArgs) (component.Instance[podArgs], error) {
		f, err := newOperatorScraper(env, operator.PodMonitors, a.toService())
		if err != nil {
			return nil, err
		}
		return podMonitorScraper{f}, nil
	}
	return component.Of[podArgs, adapter.TargetsExport]("prometheus.operator.podmonitors", build).
		As(accounting.RoleSource, component.OnlyReads, component.Discovers, component.Scrapes).Shows(live.Metrics)
}

// A podMonitorScraper is an operatorScraper that can share discovery.
type podMonitorScraper struct{ *operatorScraper }

// Update replaces the arguments.
func (p podMonitorScraper) Update(a podArgs) error { return p.operatorScraper.Update(a.toService()) }

// SharesDiscovery reports whether the arguments set share_discovery.
func (p podMonitorScraper) SharesDiscovery() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.args.sharesDiscovery
}

// SharingStatus implements component.SharedDiscoverer.
func (p podMonitorScraper) SharingStatus() owner.SharingStatus { return p.engine.SharingStatus() }

// Primed reports whether the pods that this node will own have been discovered.
func (p podMonitorScraper) Primed() bool {
	return p.operatorScraper.Primed() && !p.SharingStatus().IsUnfit
}

// Probes returns the component type prometheus.operator.probes.
func Probes() component.Kind {
	return component.Of[operatorArgs, component.None]("prometheus.operator.probes", newBuildFunc(operator.Probes)).
		As(accounting.RoleSource, component.OnlyReads, component.Discovers, component.Scrapes).Shows(live.Metrics)
}

// ScrapeConfigs returns the component type prometheus.operator.scrapeconfigs.
func ScrapeConfigs() component.Kind {
	return component.Of[operatorArgs, component.None]("prometheus.operator.scrapeconfigs", newBuildFunc(operator.ScrapeConfigs)).
		As(accounting.RoleSource, component.OnlyReads, component.Discovers, component.Scrapes).At(component.Experimental).Shows(live.Metrics)
}

// ServiceMonitors returns the component type prometheus.operator.servicemonitors.
func ServiceMonitors() component.Kind {
	build := func(env component.Env, a serviceArgs) (component.Instance[serviceArgs], error) {
		f, err := newOperatorScraper(env, operator.ServiceMonitors, a)
		if err != nil {
			return nil, err
		}
		return f, nil
	}
	return component.Of[serviceArgs, adapter.TargetsExport]("prometheus.operator.servicemonitors", build).
		As(accounting.RoleSource, component.OnlyReads, component.Discovers, component.Scrapes).Shows(live.Metrics)
}

// newBuildFunc returns the build function of a component that watches one resource kind.
func newBuildFunc(kind operator.Kind) func(component.Env, operatorArgs) (component.Instance[operatorArgs], error) {
	return func(env component.Env, a operatorArgs) (component.Instance[operatorArgs], error) {
		f, err := newOperatorScraper(env, kind, serviceArgs{Operator: a})
		if err != nil {
			return nil, err
		}
		return basicScraper{f}, nil
	}
}

// A basicScraper is an operatorScraper that has only the common arguments, and thus no file access.
type basicScraper struct{ *operatorScraper }

// Update replaces the arguments.
func (s basicScraper) Update(a operatorArgs) error {
	return s.operatorScraper.Update(serviceArgs{Operator: a})
}

// An operatorScraper scrapes the targets that the objects of one resource kind define.
type operatorScraper struct {
	env            component.Env
	kind           operator.Kind
	standaloneView *cell.Cell[owner.View] // the View without clustering
	engine         *operator.Engine
	pools          *jobs.Pools
	jobs           jobTranslator

	mu        sync.Mutex
	args      serviceArgs // currently applied
	forwardTo []telemetry.Sink
	clustered bool
	health    component.Health // as last reported
}

// newOperatorScraper builds the component. It sends no requests until Run.
func newOperatorScraper(env component.Env, kind operator.Kind, a serviceArgs) (*operatorScraper, error) {
	f := &operatorScraper{
		env:            env,
		kind:           kind,
		standaloneView: cell.New(owner.Alone(env.Self)),
		jobs:           jobTranslator{options: a.Operator.Scrape},
	}

	view, lease := f.selectOwnership(&a.Operator)
	var err error
	f.pools, err = jobs.New(env.ID, scrape.Config{
		Self:        env.Self,
		View:        view,
		Lease:       lease,
		Quarantine:  env.Quarantine,
		Log:         env.Log,
		Registry:    env.Registry,
		Dial:        dialNetwork(env),
		SendMessage: env.SendMessage,
		Reaches:     env.Reaches,
		FindEnded:   env.FindEnded,
		Live:        env.Live,
		Flow:        env.Flow,
		Memory:      env.Memory,
	})
	if err != nil {
		return nil, err
	}

	cfg, err := f.buildConfig(a)
	if err != nil {
		return nil, err
	}
	if f.engine, err = operator.New(cfg); err != nil {
		return nil, err
	}

	f.applyArguments(a)
	f.exportTargets(nil)
	return f, nil
}

func (s *operatorScraper) buildConfig(a serviceArgs) (operator.Config, error) {
	o := &a.Operator
	api, err := o.Client.Kube().REST()
	if err != nil {
		return operator.Config{}, err
	}

	selector, err := o.Selector.Labels()
	if err != nil {
		return operator.Config{}, fmt.Errorf("read selector: %w", err)
	}

	var sharing *owner.HostWatcher
	if a.sharesDiscovery {
		sharing = s.env.Sharing
	}

	return operator.Config{
		Kind:          s.kind,
		API:           api,
		Namespaces:    o.Namespaces,
		Selector:      selector,
		Rules:         args.Rules(o.Rules),
		Scrape:        o.Scrape.toDefaults(),
		Classes:       convertClasses(o.Classes),
		Role:          o.KubernetesRole,
		Isolation:     kube.Isolation(o.Isolation),
		FileAccess:    a.AllowFiles,
		SyncTimeout:   o.InformerSyncTimeout,
		Log:           s.env.Log,
		Registry:      s.env.Registry,
		Sharing:       sharing,
		Publish:       s.publishJobs,
		ReusesTargets: true,
	}, nil
}

func (s *operatorScraper) publishJobs(list []*operator.Job) {
	s.pools.SetJobs(s.jobs.setJobs(list))
	s.exportTargets(list)
}

// exportTargets exports the targets of monitors, so that other components can skip them.
func (s *operatorScraper) exportTargets(list []*operator.Job) {
	// Programs that use these types as released may not set Export.
	isMonitor := s.kind == operator.PodMonitors || s.kind == operator.ServiceMonitors
	if !isMonitor || s.env.Export == nil {
		return
	}

	count := 0
	for _, job := range list {
		count += len(job.Targets)
	}

	targets := make([]args.Target, 0, count)
	for _, job := range list {
		for _, t := range job.Targets {
			targets = append(targets, args.Target{Target: t.Labels})
		}
	}
	s.env.Export(adapter.TargetsExport{Targets: targets})
}

// selectOwnership returns the View and the lease that decide the ownership of targets.
func (s *operatorScraper) selectOwnership(a *operatorArgs) (*cell.Cell[owner.View], *schedule.Lease) {
	if a.isClustered() {
		return s.env.View, s.env.Lease
	}
	return s.standaloneView, nil
}

// Run watches the objects and scrapes their targets until ctx is done.
func (s *operatorScraper) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { s.engine.Run(ctx) })
	wg.Go(func() { s.reportInvalidObjects(ctx) })
	return s.pools.Run(ctx)
}

// Update applies new arguments. The current jobs keep running until the engine has synced with the
// new arguments.
func (s *operatorScraper) Update(a serviceArgs) error {
	cfg, err := s.buildConfig(a)
	if err != nil {
		return err
	}
	if s.needsRelist(a) {
		if err := s.engine.Update(cfg); err != nil {
			return err
		}
	}

	s.pools.Follow(s.selectOwnership(&a.Operator))
	s.applyArguments(a)

	if list, changed := s.jobs.setOptions(a.Operator.Scrape); changed {
		s.pools.SetJobs(list)
	}
	return nil
}

// needsRelist reports whether a changes the selection of objects or their translation, so that all
// objects must be listed again.
func (s *operatorScraper) needsRelist(a serviceArgs) bool {
	s.mu.Lock()
	before := s.args
	s.mu.Unlock()

	for _, o := range []*operatorArgs{&before.Operator, &a.Operator} {
		o.ForwardTo = nil
		o.Clustering = nil
		o.Scrape.HonorMetadata = false
		o.Scrape.TypeAndUnitLabels = false
		o.Scrape.StartTimestamps = false
	}
	return !reflect.DeepEqual(before, a)
}

// applyArguments stores a and passes the receivers to the pools. If the receivers are unchanged, it
// keeps the sink, so that series need not be resolved again.
func (s *operatorScraper) applyArguments(a serviceArgs) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.args = a
	s.clustered = a.Operator.isClustered()

	sinks := args.Sinks(a.Operator.ForwardTo)
	if s.forwardTo == nil || !slices.Equal(sinks, s.forwardTo) {
		s.forwardTo = append([]telemetry.Sink{}, sinks...)
		s.pools.SetSink(telemetry.Fanout(s.forwardTo))
	}
}

// Primed reports whether all targets have been discovered and applied, or clustering is off.
func (s *operatorScraper) Primed() bool {
	return !s.isClustered() || (s.engine.Synced() && s.pools.Applied())
}

// KubernetesAPI returns the server that the component watches.
func (s *operatorScraper) KubernetesAPI() kube.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.args.Operator.Client.Kube()
}

// isClustered reports whether the targets are shared among the nodes of a cluster.
func (s *operatorScraper) isClustered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clustered
}

// FindListing implements component.Continuer.
func (s *operatorScraper) FindListing(ref status.TargetRef) status.Listing {
	return s.pools.FindListing(ref)
}

// ReceiveMessage receives a peer's message about targets that it took over.
func (s *operatorScraper) ReceiveMessage(from string, message []byte) {
	s.pools.ReceiveMessage(from, message)
}

// dialNetwork returns a dialer for the targets of Kubernetes objects, whose authors must not reach
// the collector's own exporters.
func dialNetwork(env component.Env) func(ctx context.Context, network, addr string) (net.Conn, error) {
	dial := env.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}

	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if env.IsMemoryAddr(addr) {
			return nil, fmt.Errorf("objects may not name %s, the collector's in-memory address", addr)
		}
		return dial(ctx, network, addr)
	}
}
