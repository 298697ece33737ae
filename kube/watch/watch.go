// Package watch caches the objects of an API server. All readers of the same resource, namespace
// and selector share one watch.
//
//	reader ─► Lease ─┐
//	reader ─► Lease ─┴► Watch: list, then watch ─► trimmed objects
//
// A Watch starts with its first Lease and stops with its last. Objects are trimmed before they are
// cached: a pod, for example, keeps only the fields for its target labels, encoded as protobuf.
// While the API server is unavailable the cache is kept, and requests are retried with backoff.
//
// A Watch that is out of date reports the verb, the resource and the namespace of the failed
// request until it recovers.
//
// Invariant: two Leases of equal Keys read the same cache.
//
// Invariant: no goroutine of a Set runs after Close.
//
// Only ReflectBuiltin can watch Secrets, because listing them exposes all secrets of a namespace.
package watch

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/go-logr/logr"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A Key selects the objects to watch.
type Key struct {
	Resource     string // in the plural, such as pods
	Namespace    string // empty: all, or the resource has none
	Label, Field string // selectors in kubectl syntax; empty: all

	// MetadataOnly makes the objects of a core resource *metav1.PartialObjectMetadata. Only
	// Reflect supports it.
	MetadataOnly bool

	// IsSmall makes Reflect request the list in one response, which the server compresses. A large
	// list is streamed, because that takes less memory on both sides.
	IsSmall bool
}

// Client-side rate limits; the API server also has its own. A rest.Config may raise them.
const (
	requestsPerSecond = 20
	burst             = 60
)

// A Set holds the Watches of one API server. It is safe for concurrent use.
type Set struct {
	typed   kubernetes.Interface
	dynamic dynamic.Interface
	meta    metadata.Interface
	log     *slog.Logger
	options Options
	ctx     context.Context // of all watches
	stop    context.CancelFunc
	running supervise.Group

	mu      sync.Mutex // guards the field below
	watches map[Key]*Watch
}

// Open returns a Set without Watches. It has not connected yet.
func Open(cfg *rest.Config, log *slog.Logger) (*Set, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.UserAgent = "divvy"
	cfg.QPS = max(cfg.QPS, requestsPerSecond)
	cfg.Burst = max(cfg.Burst, burst)
	cfg.WarningHandler = rest.NoWarnings{} // each list of a deprecated resource would log a warning

	custom, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("set up Kubernetes client: %w", err)
	}
	meta, err := metadata.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("set up Kubernetes client: %w", err)
	}

	cfg.ContentType = "application/vnd.kubernetes.protobuf"
	cfg.AcceptContentTypes = cfg.ContentType + ",application/json"
	typed, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("set up Kubernetes client: %w", err)
	}

	s := &Set{typed: typed, dynamic: custom, meta: meta, log: log, watches: map[Key]*Watch{}}
	ctx := klog.NewContext(context.Background(), logr.FromSlogHandler(log.Handler()))
	s.ctx, s.stop = context.WithCancel(ctx)
	return s, nil
}

// Options change the Watches that Leases start.
type Options struct {
	OnFailure func() // is called for each request that fails; may be nil
}

// Configure sets the options. It must be called before the first Lease.
func (s *Set) Configure(o Options) { s.options = o }

// Attach reports panics in the watches to the component that owns ctx.
func (s *Set) Attach(ctx context.Context) { s.running.Attach(ctx) }

// Client returns the client of s, for requests other than watches.
func (s *Set) Client() kubernetes.Interface { return s.typed }

// Lease returns a Lease on the Watch of k, and starts the Watch if necessary.
func (s *Set) Lease(k Key) *Lease {
	s.mu.Lock()
	defer s.mu.Unlock()

	w := s.watches[k]
	if w == nil {
		w = s.startWatch(k)
		s.watches[k] = w
	}

	w.leases++
	return &Lease{SharedIndexInformer: w.informer, Watch: w, set: s}
}

func (s *Set) startWatch(k Key) *Watch {
	ctx, cancel := context.WithCancel(s.ctx)
	w := &Watch{Key: k, stop: cancel, log: s.log, onFailure: s.options.OnFailure}
	w.informer = s.newInformer(w)
	s.running.Go(func() { w.informer.RunWithContext(ctx) })
	return w
}

// Reflect passes the objects of k to a store until stop or Close, without trimming or keeping them.
// The watch is not shared, and does not support Seen. failed is called for each request that fails.
func (s *Set) Reflect(k Key, store cache.ReflectorStore, failed func()) (w *Watch, stop func()) {
	w = &Watch{Key: k, log: s.log, onFailure: failed}
	r, lw := s.newListWatch(w)
	return w, s.startReflector(listWatcher{lw, k.IsSmall}, r.object, store)
}

// A listWatcher can keep client-go from streaming the list.
type listWatcher struct {
	*cache.ListWatch
	isSmall bool
}

func (l listWatcher) IsWatchListSemanticsUnSupported() bool { return l.isSmall }

// releaseWatch releases one Lease on w, and stops w if it was the last.
func (s *Set) releaseWatch(w *Watch) {
	s.mu.Lock()
	defer s.mu.Unlock()

	w.leases--
	if w.leases == 0 {
		delete(s.watches, w.Key)
		w.stop()
	}
}

// Watches returns the running Watches, sorted by resource and namespace.
func (s *Set) Watches() []*Watch {
	s.mu.Lock()
	defer s.mu.Unlock()

	list := slices.Collect(maps.Values(s.watches))
	slices.SortFunc(list, func(a, b *Watch) int { return strings.Compare(fmt.Sprint(a.Key), fmt.Sprint(b.Key)) })
	return list
}

// Close stops all Watches and waits for them.
func (s *Set) Close() {
	s.stop()
	s.running.Wait()
}

// A Lease gives its holder read access to a Watch. It implements client-go's informer interface,
// which discoverers require.
type Lease struct {
	cache.SharedIndexInformer
	*Watch
	set *Set

	mu       sync.Mutex // guards the fields below
	closed   bool
	handlers []cache.ResourceEventHandlerRegistration
}

// AddEventHandler registers h for events until Close.
func (l *Lease) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	r, err := l.SharedIndexInformer.AddEventHandler(h)
	if err != nil {
		return nil, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.handlers = append(l.handlers, r)
	return r, nil
}

// Close releases the Lease and removes its event handlers.
func (l *Lease) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.closed {
		return
	}

	l.closed = true
	for _, r := range l.handlers {
		// This fails for handlers that were already removed.
		_ = l.RemoveEventHandler(r)
	}
	l.set.releaseWatch(l.Watch)
}
