package operator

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
	"github.com/divvy-collector/divvy/kube/targets"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A sourcePool runs Sources on the watches of one Set. It is safe for concurrent use.
type sourcePool struct {
	set      *watch.Set
	log      *slog.Logger
	metrics  *discoveryMetrics
	onChange func()
	ctx      context.Context // of all sources
	stop     context.CancelFunc
	running  supervise.Group
	sharing  *sharingConfig // nil: discovery is not shared

	mu             sync.Mutex // guards the fields below
	sources        map[string]*targetSource
	dedicatedCount int // numbers the keys of sources that are not shared
}

// openSourcePool returns an empty sourcePool. It calls changed whenever a targetSource changes.
func openSourcePool(set *watch.Set, m *discoveryMetrics, log *slog.Logger, changed func()) *sourcePool {
	p := &sourcePool{set: set, log: log, metrics: m, onChange: changed, sources: map[string]*targetSource{}}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Attach reports panics in the Sources to the component that owns ctx.
func (p *sourcePool) Attach(ctx context.Context) { p.running.Attach(ctx) }

// Close stops all Sources and waits for them.
func (p *sourcePool) Close() {
	p.stop()
	p.running.Wait()
}

// Release releases Sources that Want has returned. A targetSource stops with its last user.
func (p *sourcePool) Release(list []*targetSource) {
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
func (p *sourcePool) Want(job string, list sd.Configs) ([]*targetSource, error) {
	var out []*targetSource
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
func (p *sourcePool) acquireSources(job string, c sd.Config) ([]*targetSource, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	k, ok := c.(*kubernetes.SDConfig)
	if !ok || k.APIServer.URL != nil {
		s, err := p.startDedicatedLocked(job, c)
		if err != nil {
			return nil, err
		}
		return []*targetSource{s}, nil
	}

	if p.sharing != nil && k.Role == kubernetes.RolePod {
		return p.acquirePartialLocked(k)
	}

	namespaces, err := targets.ListNamespaces(k)
	if err != nil {
		return nil, err
	}
	var out []*targetSource
	for _, namespace := range namespaces {
		out = append(out, p.acquireSharedLocked(targets.NewScope(k, namespace)))
	}
	return out, nil
}

// startDedicatedLocked starts a targetSource for c that only one job uses. The caller must hold mu.
func (p *sourcePool) startDedicatedLocked(job string, c sd.Config) (*targetSource, error) {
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
	return p.startLocked(&targetSource{key: key, discoverer: d}), nil
}

// acquireSharedLocked returns the targetSource of a scope, and starts it if necessary. The caller must
// hold mu.
func (p *sourcePool) acquireSharedLocked(scope targets.Scope) *targetSource {
	key := scope.ID()
	if s := p.sources[key]; s != nil {
		s.users++
		return s
	}

	leases := scope.LeaseWatches(p.set)
	d := scope.NewDiscoverer(leases, p.log, p.metrics.events)
	return p.startLocked(&targetSource{key: key, leases: leases, discoverer: d})
}

// startLocked starts s for its first user. The caller must hold mu.
func (p *sourcePool) startLocked(s *targetSource) *targetSource {
	ctx, stop := context.WithCancel(supervise.NewContext(p.ctx, p.running.Supervisor()))
	s.stop = stop
	s.users = 1
	s.onChange = p.onChange
	s.groups = map[string]*targetGroup{}
	s.dirty = map[string]bool{}

	p.sources[s.key] = s
	p.running.Go(func() { s.runDiscoverer(ctx) })
	return s
}
