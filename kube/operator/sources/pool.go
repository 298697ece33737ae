package sources

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/discovery/awsregion"
	"github.com/divvy-collector/divvy/discovery/sdguard"
	"github.com/divvy-collector/divvy/kube/targets/kubesd"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A Pool runs Sources on the watches of one Set. It is safe for concurrent use.
type Pool struct {
	set      *watch.Set
	log      *slog.Logger
	metrics  *Metrics
	onChange func()
	ctx      context.Context // of all sources
	stop     context.CancelFunc
	running  supervise.Group
	sharing  *sharingConfig // nil: discovery is not shared

	mu             sync.Mutex // guards the fields below
	sources        map[string]*Source
	dedicatedCount int // numbers the keys of sources that are not shared
}

// Open returns an empty Pool. It calls changed whenever a Source changes.
func Open(set *watch.Set, m *Metrics, log *slog.Logger, changed func()) *Pool {
	p := &Pool{set: set, log: log, metrics: m, onChange: changed, sources: map[string]*Source{}}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Attach reports panics in the Sources to the component that owns ctx.
func (p *Pool) Attach(ctx context.Context) { p.running.Attach(ctx) }

// Close stops all Sources and waits for them.
func (p *Pool) Close() {
	p.stop()
	p.running.Wait()
}

// Release releases Sources that Want has returned. A Source stops with its last user.
func (p *Pool) Release(list []*Source) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, s := range list {
		s.users--
		if s.users > 0 {
			continue
		}

		delete(p.sources, s.key)
		s.stop()
		for _, l := range s.leases {
			l.Close()
		}
	}
}

// Want acquires the Sources for a job's discovery configurations. An error names the mechanism that
// could not be set up. Sources that are not shared include the job's name in their logs.
func (p *Pool) Want(job string, list sd.Configs) ([]*Source, error) {
	var out []*Source
	for _, c := range list {
		found, err := p.acquireSources(job, c)
		if err != nil {
			p.Release(out)
			return nil, fmt.Errorf("set up discovery by %s: %w", c.Name(), err)
		}
		out = append(out, found...)
	}
	return out, nil
}

// acquireSources returns the Sources of one configuration.
func (p *Pool) acquireSources(job string, c sd.Config) ([]*Source, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	k, ok := c.(*kubernetes.SDConfig)
	if !ok || k.APIServer.URL != nil {
		s, err := p.startDedicatedLocked(job, c)
		if err != nil {
			return nil, err
		}
		return []*Source{s}, nil
	}

	if p.sharing != nil && k.Role == kubernetes.RolePod {
		return p.acquirePartialLocked(k)
	}

	namespaces, err := kubesd.ListNamespaces(k)
	if err != nil {
		return nil, err
	}
	var out []*Source
	for _, namespace := range namespaces {
		out = append(out, p.acquireSharedLocked(kubesd.NewScope(k, namespace)))
	}
	return out, nil
}

// startDedicatedLocked starts a Source for c that only one job uses. The caller must hold mu.
func (p *Pool) startDedicatedLocked(job string, c sd.Config) (*Source, error) {
	m, err := p.metrics.forMechanism(c)
	if err != nil {
		return nil, err
	}

	p.dedicatedCount++
	key := fmt.Sprintf("%s %d", c.Name(), p.dedicatedCount)
	opts := sd.DiscovererOptions{Logger: p.log.With("job", job), Metrics: m, SetName: key}
	d, err := sdguard.NewDiscoverer(awsregion.Late(c), opts)
	if err != nil {
		return nil, err
	}
	return p.startLocked(&Source{key: key, discoverer: d}), nil
}

// acquireSharedLocked returns the Source of a scope, and starts it if necessary. The caller must
// hold mu.
func (p *Pool) acquireSharedLocked(scope kubesd.Scope) *Source {
	key := scope.ID()
	if s := p.sources[key]; s != nil {
		s.users++
		return s
	}

	leases := scope.LeaseWatches(p.set)
	d := scope.NewDiscoverer(leases, p.log, p.metrics.events)
	return p.startLocked(&Source{key: key, leases: leases, discoverer: d})
}

// startLocked starts s for its first user. The caller must hold mu.
func (p *Pool) startLocked(s *Source) *Source {
	ctx, stop := context.WithCancel(supervise.NewContext(p.ctx, p.running.Supervisor()))
	s.stop = stop
	s.users = 1
	s.onChange = p.onChange
	s.groups = map[string]*Group{}
	s.dirty = map[string]bool{}

	p.sources[s.key] = s
	p.running.Go(func() { s.runDiscoverer(ctx) })
	return s
}
