package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/config"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/kube/operator/secretcache"
	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A reconcileTiming controls how often the jobs are reconciled.
type reconcileTiming struct {
	debounce    time.Duration // how long changes are collected before reconciling
	minInterval time.Duration // minimum time between two reconciliations
	syncCheck   time.Duration // interval at which the sync state is polled
}

// defaultTiming limits the load on the consumers of the lists, and is fast enough for a pod to be
// scraped in its first interval.
func defaultTiming() reconcileTiming {
	return reconcileTiming{
		debounce:    250 * time.Millisecond,
		minInterval: time.Second,
		syncCheck:   250 * time.Millisecond,
	}
}

// An objectKey names an object.
type objectKey struct{ namespace, name string }

// A session is the running state of an Engine for one Config. Fields without a mutex belong to the
// goroutine of run.
type session struct {
	engine     *Engine
	conf       Config
	set        *watch.Set
	pool       *sourcePool
	refCache   *secretcache.Cache
	translator *translate.Translator
	leases     []*watch.Lease                           // of the objects, one for each namespace
	handlers   []cache.ResourceEventHandlerRegistration // of the leases
	wake       chan struct{}                            // requests a reconciliation
	statuses   *statusStore

	objects map[objectKey]*objectState
	tasks   map[string]*task       // by the name of the job
	seen    keyindex.Index[uint64] // kept only to reuse its memory
	synced  bool                   // the initial sync is complete

	mu    sync.Mutex // guards the field below
	dirty map[objectKey]bool
}

// An objectState is the result of translating a custom resource.
type objectState struct {
	refs         []translate.Ref
	pending      bool // a referenced secret or config map has not been read yet
	tasks        []*task
	err          error // error from translation or from creating a task
	translatedAt time.Time
}

// openSession returns a session that has not sent any request yet.
func openSession(e *Engine, cfg Config) (*session, error) {
	set, err := watch.Open(cfg.API, cfg.Log)
	if err != nil {
		return nil, err
	}

	s := &session{
		engine:   e,
		conf:     cfg,
		set:      set,
		wake:     make(chan struct{}, 1),
		statuses: &statusStore{records: map[objectKey]statusRecord{}},
		objects:  map[objectKey]*objectState{},
		tasks:    map[string]*task{},
		dirty:    map[objectKey]bool{},
		translator: translate.New(translate.Config{
			Role:              cfg.Role,
			Rules:             cfg.Rules,
			FileAccess:        cfg.FileAccess,
			Classes:           cfg.Classes,
			Isolation:         cfg.Isolation,
			Interval:          cfg.Scrape.Interval,
			Timeout:           cfg.Scrape.Timeout,
			SampleLimit:       cfg.Scrape.SampleLimit,
			NativeHistograms:  cfg.Scrape.NativeHistograms,
			ClassicHistograms: cfg.Scrape.ClassicHistograms,
			ConvertToNHCB:     cfg.Scrape.ConvertToNHCB,
			BucketLimit:       cfg.Scrape.BucketLimit,
			BucketFactor:      cfg.Scrape.BucketFactor,
		}),
	}

	s.pool = openSourcePool(set, e.discovery, cfg.Log, s.requestReconcile)
	if cfg.Sharing != nil {
		s.pool.ShareDiscovery(cfg.API, cfg.Sharing)
	}
	s.refCache = secretcache.New(secretcache.From(set.Client()), s.requestReconcile)
	return s, nil
}

// close stops the sources and watches of the session.
func (s *session) close() {
	s.pool.Close()
	s.set.Close()
}

// requestReconcile wakes run without blocking.
func (s *session) requestReconcile() { syncs.Notify(s.wake) }

// run watches and reconciles the objects until ctx is done or the configuration is replaced.
func (s *session) run(ctx context.Context, replaced <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	s.set.Attach(ctx)
	s.pool.Attach(ctx)

	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { s.refCache.Run(ctx) })
	s.watchObjects()

	timing := s.engine.timing
	due := time.NewTimer(timing.debounce)
	defer due.Stop()
	tick := time.NewTicker(timing.syncCheck)
	defer tick.Stop()

	armed := true // due is running
	var lastReconcile time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-replaced:
			return
		case <-s.wake:
			if !armed {
				due.Reset(max(timing.debounce, timing.minInterval-time.Since(lastReconcile)))
				armed = true
			}
		case <-due.C:
			s.reconcile(ctx)
			armed = false
			lastReconcile = time.Now()
		case <-tick.C:
			s.engine.metrics.watches.Set(float64(len(s.set.Watches())))
			if !armed && s.hasSyncAdvanced() {
				s.publishJobs()
			}
		}
	}
}

// hasSyncAdvanced reports whether a sync has completed that the published jobs do not reflect: the
// initial one, or that of a task which still has its predecessor's targets.
func (s *session) hasSyncAdvanced() bool {
	if !s.synced {
		return s.isSynced()
	}
	return s.hasExpiredStaleTargets()
}

// watchObjects starts a watch of the objects in each namespace.
func (s *session) watchObjects() {
	namespaces := s.conf.Namespaces
	if len(namespaces) == 0 {
		namespaces = []string{""}
	}
	label := ""
	if s.conf.Selector != nil {
		label = s.conf.Selector.String()
	}

	for _, namespace := range slices.Compact(slices.Sorted(slices.Values(namespaces))) {
		l := s.set.Lease(watch.Key{Resource: string(s.conf.Kind), Namespace: namespace, Label: label})
		s.leases = append(s.leases, l)

		handler, err := l.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: s.markDirty,
			UpdateFunc: func(before, obj any) {
				// A relist sends an update for every object.
				if !sameVersion(before, obj) {
					s.markDirty(obj)
				}
			},
			DeleteFunc: s.markDirty,
		})
		if err != nil {
			panic(fmt.Sprintf("BUG: cannot add an event handler to a running watch: %v", err))
		}
		s.handlers = append(s.handlers, handler)
	}
}

// sameVersion reports whether an object is unchanged.
func sameVersion(before, after any) bool {
	a, isBeforeCustom := before.(*watch.Custom)
	b, isAfterCustom := after.(*watch.Custom)
	if !isBeforeCustom || !isAfterCustom {
		return false
	}
	return a.UID == b.UID && a.ResourceVersion == b.ResourceVersion
}

// markDirty queues an object for reconciliation.
func (s *session) markDirty(obj any) {
	name, err := cache.DeletionHandlingObjectToName(obj)
	if err != nil {
		return // not a Kubernetes object
	}

	s.mu.Lock()
	s.dirty[objectKey{name.Namespace, name.Name}] = true
	s.mu.Unlock()
	s.requestReconcile()
}

// reconcile brings the jobs up to date and publishes them.
func (s *session) reconcile(ctx context.Context) {
	start := time.Now()
	for _, k := range s.takeChangedObjects() {
		if ctx.Err() != nil {
			return
		}
		s.reconcileObject(k)
	}
	s.applyGroupChanges()
	s.refCache.Keep(s.newRefFilter())

	if s.synced || s.isSynced() {
		s.publishJobs()
	}

	s.updateObjectMetrics()
	s.engine.metrics.seconds.Observe(time.Since(start).Seconds())
}

// takeChangedObjects returns the objects that have changed, or whose references have changed, since
// the last call.
func (s *session) takeChangedObjects() []objectKey {
	s.mu.Lock()
	keys := maps.Clone(s.dirty)
	clear(s.dirty)
	s.mu.Unlock()

	if changedRefs := s.refCache.Changed(); len(changedRefs) > 0 {
		for k, o := range s.objects {
			if slices.ContainsFunc(o.refs, func(r translate.Ref) bool { return slices.Contains(changedRefs, r) }) {
				keys[k] = true
			}
		}
	}
	return slices.Collect(maps.Keys(keys))
}

// getObject returns the current version of an object, or nil if it does not exist.
func (s *session) getObject(k objectKey) *watch.Custom {
	for _, l := range s.leases {
		obj, ok, err := l.GetStore().GetByKey(k.namespace + "/" + k.name)
		if err == nil && ok {
			return obj.(*watch.Custom)
		}
	}
	return nil
}

// reconcileObject translates one object again and updates its tasks.
func (s *session) reconcileObject(k objectKey) {
	c := s.getObject(k)
	before := s.objects[k]
	if before == nil {
		before = &objectState{}
	}

	if c == nil {
		s.replaceTasks(before, nil)
		delete(s.objects, k)
		s.statuses.remove(k)
		return
	}

	o := &objectState{translatedAt: time.Now(), err: c.Err}
	var scrapes []*config.ScrapeConfig
	if c.Err == nil {
		scrapes = s.translateObject(c, o)
	}

	if o.pending && len(before.tasks) > 0 {
		// Keep the old tasks until the references have been read.
		o.tasks = before.tasks
	} else {
		o.tasks = s.buildTasks(k, o, scrapes, before)
		s.replaceTasks(before, o.tasks)
	}

	s.objects[k] = o
	s.recordStatus(k, o)
}

// translateObject returns the scrape configurations of a custom resource, and records its
// references and any error in o.
func (s *session) translateObject(c *watch.Custom, o *objectState) []*config.ScrapeConfig {
	res, err := s.translator.Translate(c.Object, func(r translate.Ref) (translate.Content, error) {
		content, err := s.refCache.Lookup(r)
		o.pending = o.pending || errors.Is(err, secretcache.ErrPending)
		return content, err
	})

	o.refs = res.Refs
	o.err = err

	if err := s.conf.findRestriction(c.Namespace).restrictScrapes(res.Scrapes); err != nil {
		o.err = err
		return nil
	}
	return res.Scrapes
}

// buildTasks returns a task for each scrape configuration. It reuses the unchanged tasks of before.
func (s *session) buildTasks(k objectKey, o *objectState, scrapes []*config.ScrapeConfig, before *objectState) []*task {
	var out []*task
	for _, c := range scrapes {
		i := slices.IndexFunc(before.tasks, func(t *task) bool { return t.scrape.JobName == c.JobName })
		if i >= 0 && reflect.DeepEqual(before.tasks[i].scrape, c) {
			out = append(out, before.tasks[i])
			continue
		}

		t, err := s.createTask(k, c, before, i)
		if err != nil {
			o.err = err
			continue
		}
		out = append(out, t)
	}
	return out
}

// createTask returns a new task for c. It succeeds before.tasks[i], unless i is negative.
func (s *session) createTask(k objectKey, c *config.ScrapeConfig, before *objectState, i int) (*task, error) {
	r := s.conf.findRestriction(k.namespace)

	// The previous task's sources are released later, so sources that both tasks use keep running.
	if i >= 0 && before.tasks[i].hasSameDiscovery(c) {
		t := newTask(k, c, before.tasks[i].sources, r)
		before.tasks[i].sources = nil
		return t, nil
	}

	from, err := s.pool.Want(c.JobName, c.ServiceDiscoveryConfigs)
	if err != nil {
		return nil, err
	}

	t := newTask(k, c, from, r)
	if i >= 0 && before.tasks[i].last != nil {
		t.stale = slices.Clone(before.tasks[i].last.Targets)
	}
	return t, nil
}

// replaceTasks replaces the tasks of before with next, and releases the sources of removed tasks.
func (s *session) replaceTasks(before *objectState, next []*task) {
	for _, t := range before.tasks {
		if !slices.Contains(next, t) {
			delete(s.tasks, t.scrape.JobName)
			s.pool.Release(t.sources)
		}
	}

	for _, t := range next {
		s.tasks[t.scrape.JobName] = t
	}
}
