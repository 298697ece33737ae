package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/internal/telemetry/redact"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// Config configures a Pipeline. The zero value has no components.
type Config struct {
	Kinds  []component.Kind    // components that a configuration may use
	Blocks []Block             // global configuration blocks
	Level  component.Stability // minimum stability level

	// Env is the template for each component's environment: Log, Registry and Dir are scoped to the
	// component, and ID, Export and HTTPPath are filled in. A nil Log discards logs, and a nil
	// Registry discards metrics.
	Env component.Env

	// SendMessage sends a message to ReceiveMessage of the component with the same ID on another
	// node. It must not block, and may lose the message. It is nil if there are no other nodes.
	SendMessage func(node, component string, message []byte)

	// HandOver passes a request to ReceiveBacklog on another node, and returns its error.
	// Nil: backlogs stay on their nodes.
	HandOver func(ctx context.Context, node, component string, request []byte) error

	Path        string // directory of the configuration, for module_path
	ClusterName string // label of divvy_config_hash

	// ShutdownDeadline bounds how long Run waits for components to stop.
	// 0: 10 minutes.
	ShutdownDeadline time.Duration

	Memory  *memory.Budget // each component gets an account; nil means no limit
	Secrets *redact.Set    // collects the secrets in all arguments; may be nil

	// Deprecated: Use SendMessage.
	Tell func(node, component string, message []byte)
}

// A Pipeline runs a configuration. It is safe for concurrent use.
type Pipeline struct {
	cfg     Config
	lang    *graph.Language
	log     *slog.Logger
	metrics *metrics
	wake    chan struct{} // signals new entries in dirty or dueRechecks

	collector *componentCollector

	// loadLock serialises all changes to the running components. It is held across calls into
	// components, which must not block.
	loadLock chanMutex
	phase    phase
	sources  map[string][]byte    // of the running configuration
	applied  map[string]any       // arguments of the global configuration blocks
	stopping map[string]*instance // removed components that may not have exited yet
	runs     sync.WaitGroup       // goroutines that run instances

	// mu guards the fields below, and the values in nodes and instances. It is held briefly, and
	// never across a call into a component.
	mu          sync.Mutex
	liveEnabled bool  // live debugging is enabled
	tree        *tree // the running configuration; nil before the first load
	ready       bool  // a load has succeeded

	startedAt  atomic.Pointer[time.Time] // of the first components; nil before
	hasStarted atomic.Bool
	dirty      map[*instance]time.Time

	rechecks    map[*node]bool // nodes whose defects will be checked again
	dueRechecks []*node        // nodes whose recheck timer has fired
}

// A chanMutex is a lock that may be held for seconds while components stop. Unlike a sync.Mutex, it
// can be acquired in a select, and testing/synctest treats its waiters as blocked.
type chanMutex chan struct{}

// Lock acquires the lock.
func (m chanMutex) Lock() { m <- struct{}{} }

// Unlock releases the lock.
func (m chanMutex) Unlock() { <-m }

// A phase is the lifecycle state of a Pipeline.
type phase uint8

const (
	idle phase = iota // Run has not been called
	running
	stopped
)

// New returns a Pipeline without a configuration.
func New(cfg Config) *Pipeline {
	cfg.applyDeprecated()
	cfg.Secrets.SetNodeName(cfg.Env.Self)
	cfg.Env.Log = cmp.Or(cfg.Env.Log, slog.New(slog.DiscardHandler))
	cfg.ShutdownDeadline = cmp.Or(cfg.ShutdownDeadline, 10*time.Minute)
	if cfg.Env.Registry == nil {
		cfg.Env.Registry = prometheus.NewRegistry()
	}
	p := &Pipeline{
		cfg:      cfg,
		lang:     newLanguage(cfg),
		log:      cfg.Env.Log,
		wake:     make(chan struct{}, 1),
		rechecks: map[*node]bool{},
		loadLock: make(chanMutex, 1),
		applied:  map[string]any{},
		stopping: map[string]*instance{},
		dirty:    map[*instance]time.Time{},
	}
	p.metrics, p.collector = newMetrics(p), newComponentCollector(cfg.Env.Registry)
	return p
}

// newLanguage returns the language with the components and blocks of cfg.
func newLanguage(cfg Config) *graph.Language {
	blocks := make([]component.Kind, len(cfg.Blocks))
	for i, b := range cfg.Blocks {
		blocks[i] = component.Kind{Name: b.Name, Arguments: func() reflect.Type { return b.Arguments }}
	}
	return graph.NewLanguage(graph.Words{
		Kinds: cfg.Kinds, Imports: Imports(cfg.Kinds), Blocks: blocks, Level: cfg.Level,
	})
}

// errStopped is returned by Load once shutdown has started.
var errStopped = errors.New("the collector is shutting down")

// Load replaces the configuration with sources, which holds files by name. It may be called before
// and during Run. If the configuration is invalid, Load returns a *Problems with all errors and
// keeps the running configuration.
func (p *Pipeline) Load(sources map[string][]byte) error {
	p.loadLock.Lock()
	defer p.loadLock.Unlock()
	err := p.loadLocked(sources)
	p.metrics.recordLoad(err)
	if err != nil {
		return err
	}
	p.metrics.recordConfigHash(sources, p.cfg.ClusterName)
	return nil
}

// loadLocked stages and commits sources. The caller must hold loadLock.
func (p *Pipeline) loadLocked(sources map[string][]byte) error {
	if p.phase == stopped {
		return errStopped
	}
	p.metrics.evaluating.Set(1)
	defer p.metrics.evaluating.Set(0)
	s := p.newStage(sources)
	if s.stageRoot(); len(s.ds) == 0 {
		p.commit(s)
	}
	if len(s.ds) > 0 {
		s.discard()
		return &Problems{Diagnostics: graph.Summary(s.ds), Sources: s.allSources}
	}
	p.sources = maps.Clone(sources)
	return nil
}

// Ready reports whether a configuration has been loaded.
func (p *Pipeline) Ready() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ready
}

// ReceiveMessage passes a message from another node to the component with the given ID. The message
// is dropped if the component does not exist or does not receive messages.
func (p *Pipeline) ReceiveMessage(component, from string, message []byte) {
	if r, s, ok := p.findRunning(component); ok {
		_ = s.Call(func() error { r.ReceiveMessage(from, message); return nil })
	}
}

// ReceiveBacklog passes a request from another node to the component with the given ID.
func (p *Pipeline) ReceiveBacklog(ctx context.Context, component string, request []byte) error {
	r, s, ok := p.findRunning(component)
	if !ok {
		return fmt.Errorf("there is no component %.100q", component)
	}
	return s.Call(func() error { return r.ReceiveBacklog(ctx, request) })
}

// Handler returns the HTTP handler of the component with the given ID, or nil.
func (p *Pipeline) Handler(id string) http.Handler {
	if r, s, ok := p.findRunning(id); ok {
		if h := r.Handler(); h != nil {
			return s.Handle(h)
		}
	}
	return nil
}

// runningOf returns the instance with the given ID, if it is built.
func (p *Pipeline) runningOf(id string) (component.Running, bool) {
	r, _, ok := p.findRunning(id)
	return r, ok
}

// findRunning is like runningOf, and also returns the supervisor.
func (p *Pipeline) findRunning(id string) (component.Running, *supervise.Supervisor, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.tree.byID(id)
	if n == nil || n.inst == nil || !n.inst.built {
		return component.Running{}, nil, false
	}
	return n.inst.running, n.inst.generation.supervisor, true
}

// sortedNames returns the names of sources in the order in which they are read.
func sortedNames(sources map[string][]byte) []string {
	return slices.Sorted(maps.Keys(sources))
}
