// Package watch keeps copies of what an API server has, one watch for each
// resource, namespace and selector however many readers there are.
//
//	reader ─► Lease ─┐
//	reader ─► Lease ─┴► Watch: list, then follow ─► trimmed objects
//
// A Watch begins with its first Lease and ends with its last. Objects are trimmed
// before they are kept: of a pod, for instance, what the labels of its targets
// are made of, in protobuf. While the API server is silent the copies stay as they are, and
// the library tries again with growing pauses of up to half a minute.
//
// Why a Watch is out of date is remembered as the verb, the resource and the
// namespace that were refused, until it works again.
//
// Invariant: two Leases of equal Keys read the same copies.
// Invariant: after Close of the Set nothing that it started runs.
//
// Secrets are not watched: a list of them shows all of a namespace.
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

	"github.com/divvy-collector/divvy/internal/supervise"
)

// A Key says what is watched.
type Key struct {
	Resource     string // in the plural, such as pods
	Namespace    string // empty: all, or the resource has none
	Label, Field string // selectors as kubectl takes them; empty: all

	// MetadataOnly makes the objects of a core resource *metav1.PartialObjectMetadata. Only
	// Reflect supports it.
	MetadataOnly bool

	// IsSmall makes Reflect request the list in one response, which the server compresses. A large
	// list is streamed, because that takes less memory on both sides.
	IsSmall bool
}

// Limits of what is asked of the API server, which has its own. A rest.Config may raise them.
const (
	requestsPerSecond = 20
	burst             = 60
)

// A Set holds the Watches of one API server. Any number of goroutines may use
// it at the same time.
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
	cfg.QPS, cfg.Burst = max(cfg.QPS, requestsPerSecond), max(cfg.Burst, burst)
	cfg.WarningHandler = rest.NoWarnings{} // each list of an old resource would log one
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
	KeepsAnnotations bool   // built-in objects keep kubectl's copy of their manifest
	OnFailure        func() // is called for each request that fails; may be nil
}

// Configure sets the options. It must be called before the first Lease.
func (s *Set) Configure(o Options) { s.options = o }

// Attach has the panics of the watches reported to the component whose context ctx is.
func (s *Set) Attach(ctx context.Context) { s.running.Attach(ctx) }

// Client returns the client of s, for what is not watched.
func (s *Set) Client() kubernetes.Interface { return s.typed }

// Lease returns a Lease of the Watch of k, which begins with it.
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

// startWatch begins the Watch of k.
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
	ctx, cancel := context.WithCancel(s.ctx)
	w = &Watch{Key: k, log: s.log, onFailure: failed}
	r, lw := s.newListWatch(w)
	s.running.Go(func() { cache.NewReflector(listWatcher{lw, k.IsSmall}, r.object, store, 0).RunWithContext(ctx) })
	return w, cancel
}

// A listWatcher can keep client-go from streaming the list.
type listWatcher struct {
	*cache.ListWatch
	isSmall bool
}

func (l listWatcher) IsWatchListSemanticsUnSupported() bool { return l.isSmall }

// releaseWatch ends w if nobody has a Lease of it any more.
func (s *Set) releaseWatch(w *Watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.leases--
	if w.leases == 0 {
		delete(s.watches, w.Key)
		w.stop()
	}
}

// Watches returns the Watches that run, sorted by resource and namespace.
func (s *Set) Watches() []*Watch {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.Collect(maps.Values(s.watches))
	slices.SortFunc(list, func(a, b *Watch) int { return strings.Compare(fmt.Sprint(a.Key), fmt.Sprint(b.Key)) })
	return list
}

// Close ends all Watches and waits for them.
func (s *Set) Close() {
	s.stop()
	s.running.Wait()
}

// A Lease lets its holder read a Watch. It is the informer of the library, for
// discoverers that want one.
type Lease struct {
	cache.SharedIndexInformer
	*Watch
	set *Set

	mu       sync.Mutex // guards the fields below
	closed   bool
	handlers []cache.ResourceEventHandlerRegistration
}

// AddEventHandler has h told of changes until Close.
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

// Close gives the Lease back. Handlers are not told of changes any more.
func (l *Lease) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.closed = true
	for _, r := range l.handlers {
		// It fails for handlers that are gone already.
		_ = l.RemoveEventHandler(r)
	}
	l.set.releaseWatch(l.Watch)
}
