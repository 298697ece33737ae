package jobs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// sweepInterval is the interval at which idle pools are stopped and failed jobs are retried.
const sweepInterval = 10 * time.Second

// Pools runs a pool for each job. It is safe for concurrent use.
type Pools struct {
	commons  *scrape.Commons
	jobs     *cell.Cell[[]*Job] // nil: there was no list yet
	updateMu sync.Mutex         // held while pools are made or changed

	mu            sync.Mutex
	env           scrape.Config // its fields from Self on, for all pools
	sink          telemetry.Sink
	pools         map[string]*jobPool // by the name of the job
	errs          map[string]error    // by the name of the job
	targetSummary status.TargetSummary
	applied       bool // a list of jobs has been applied
}

// A jobPool is the scrape pool and the relabelling rules of a job that has targets.
type jobPool struct {
	*scrape.Pool
	rules *relabel.Rules
	job   *Job // source of the current targets
	set   *Settings
	stop  context.CancelFunc
}

// connectSink makes the pool forward to s. It creates new rules, because updated ones would send
// staleness markers to their former sink.
func (p *jobPool) connectSink(s telemetry.Sink) {
	p.rules = relabel.New(relabel.Config{Rules: p.set.Rules, Next: s})
	p.SetSink(p.rules)
}

// New returns Pools without jobs and with a sink that drops all samples. The fields of env from
// Self on apply to all pools, whose metrics are counted under name. New fails if the metrics cannot
// be registered.
func New(name string, env scrape.Config) (*Pools, error) {
	commons, err := scrape.NewCommons(env.Registry, name)
	if err != nil {
		return nil, err
	}

	commons.SetSender(env.SendMessage)
	return &Pools{
		commons: commons,
		jobs:    cell.New[[]*Job](nil),
		env:     env,
		sink:    telemetry.Fanout(nil),
		pools:   map[string]*jobPool{},
		errs:    map[string]error{},
	}, nil
}

// SetJobs replaces the jobs. Run applies them asynchronously.
func (p *Pools) SetJobs(list []*Job) {
	if list == nil {
		list = []*Job{}
	}
	p.jobs.Set(list)
}

// SetSink replaces the sink of all pools. Series are not marked stale in the old sink.
func (p *Pools) SetSink(s telemetry.Sink) {
	p.updateMu.Lock()
	defer p.updateMu.Unlock()

	p.mu.Lock()
	p.sink = s
	p.mu.Unlock()

	for _, pool := range p.listPools() {
		pool.connectSink(s)
	}
}

// Follow sets the View and the lease that determine ownership in all pools.
func (p *Pools) Follow(view *cell.Cell[owner.View], lease *schedule.Lease) {
	p.updateMu.Lock()
	defer p.updateMu.Unlock()

	p.mu.Lock()
	same := p.env.View == view && p.env.Lease == lease
	p.env.View = view
	p.env.Lease = lease
	p.mu.Unlock()
	if same {
		return
	}

	for name, pool := range p.listPools() {
		p.setJobError(name, pool.Update(p.buildConfig(pool.set)))
	}
}

// Run scrapes until ctx is done. Then it stops all pools, as scrape.Pool.Run does, and returns nil.
func (p *Pools) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()

	start := func(pool *jobPool) {
		var own context.Context
		own, pool.stop = context.WithCancel(running)
		wg.Go(func() { _ = pool.Run(own) })
	}

	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	for ctx.Err() == nil {
		list, changed := p.jobs.Get()
		if list != nil {
			p.applyJobs(list, start)
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-sweep.C:
		}
	}
	return nil
}

// applyJobs reconciles the pools with jobs. It calls start to run each new pool.
func (p *Pools) applyJobs(jobs []*Job, start func(*jobPool)) {
	p.updateMu.Lock()
	defer p.updateMu.Unlock()

	wanted := make(map[string]bool, len(jobs))
	for _, j := range jobs {
		wanted[j.Name] = true
		p.setJobError(j.Name, p.applyJob(j, start))
	}

	for name, pool := range p.listPools() {
		if !wanted[name] && len(pool.job.Targets) > 0 {
			pool.job = &Job{Name: name, Settings: pool.set}
			pool.SetTargets(nil)
		}
		if len(pool.job.Targets) == 0 && pool.Idle() {
			pool.stop()
			p.setPool(name, nil)
		}
	}

	p.updateTargetSummary(wanted)
}

// applyJob creates or updates the pool of a job. An error means that the settings are invalid; the
// previous ones then stay in effect.
func (p *Pools) applyJob(j *Job, start func(*jobPool)) error {
	pool := p.getPool(j.Name)
	isNew := pool == nil
	if isNew {
		if len(j.Targets) == 0 {
			return nil
		}

		made, err := scrape.New(p.buildConfig(j.Settings))
		if err != nil {
			return fmt.Errorf("start job %s: %w", j.Name, err)
		}
		pool = &jobPool{Pool: made, set: j.Settings, job: &Job{}}
		pool.connectSink(p.currentSink())
		p.setPool(j.Name, pool)
	}

	// The targets are applied even if the settings are invalid.
	err := p.applySettings(pool, j)
	if pool.job != j {
		pool.job = j
		pool.SetMixed(j.Targets, j.Foreign)
	}

	if isNew {
		start(pool)
	}
	return err
}

// applySettings updates the pool of a job and its rules, if the settings have changed.
func (p *Pools) applySettings(pool *jobPool, j *Job) error {
	if pool.set == j.Settings {
		return nil
	}

	if err := pool.Update(p.buildConfig(j.Settings)); err != nil {
		return fmt.Errorf("update job %s: %w", j.Name, err)
	}
	pool.set = j.Settings
	pool.rules.Update(relabel.Config{Rules: j.Settings.Rules, Next: p.currentSink()})
	return nil
}

// buildConfig returns the pool configuration for s.
func (p *Pools) buildConfig(s *Settings) scrape.Config {
	p.mu.Lock()
	e := p.env
	p.mu.Unlock()

	c := s.Scrape
	c.Self = e.Self
	c.View = e.View
	c.Lease = e.Lease
	c.Log = e.Log
	c.Dial = e.Dial
	c.SendMessage = e.SendMessage
	c.Reaches = e.Reaches
	c.FindEnded = e.FindEnded
	c.Live = e.Live
	c.Flow = e.Flow
	c.Memory = e.Memory

	c.Registry = nil
	c.Commons = p.commons
	c.FinalKeys = true
	return c
}

func (p *Pools) currentSink() telemetry.Sink {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sink
}

func (p *Pools) getPool(job string) *jobPool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pools[job]
}

// setPool sets the pool of a job, or removes it if pool is nil.
func (p *Pools) setPool(job string, pool *jobPool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pool == nil {
		delete(p.pools, job)
		return
	}
	p.pools[job] = pool
}

// listPools returns a snapshot of the pools.
func (p *Pools) listPools() map[string]*jobPool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.pools)
}

// setJobError records why the settings of a job cannot be applied. A nil err clears the error.
func (p *Pools) setJobError(job string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		delete(p.errs, job)
		return
	}

	before := p.errs[job]
	isNew := before == nil || before.Error() != err.Error()
	if isNew && p.env.Log != nil {
		p.env.Log.Error("job cannot be scraped as configured", "job", job, "err", err)
	}
	p.errs[job] = err
}

// updateTargetSummary recomputes the summary, and deletes the errors of removed jobs.
func (p *Pools) updateTargetSummary(wanted map[string]bool) {
	c := status.TargetSummary{}
	for _, pool := range p.listPools() {
		one := pool.TargetSummary()
		c.Count += one.Count
		c.Digest += one.Digest

		isShortest := c.Interval == 0 || one.Interval < c.Interval
		if one.Count > 0 && isShortest {
			c.Interval = one.Interval
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	c.Changed = p.targetSummary.Changed
	if c.Digest != p.targetSummary.Digest || c.Changed.IsZero() {
		c.Changed = time.Now()
	}
	p.targetSummary = c
	p.applied = true

	maps.DeleteFunc(p.errs, func(job string, _ error) bool { return !wanted[job] })
}

// sortedPools returns the pools, sorted by job name.
func (p *Pools) sortedPools() []*jobPool {
	all := p.listPools()
	out := make([]*jobPool, 0, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out, all[name])
	}
	return out
}
