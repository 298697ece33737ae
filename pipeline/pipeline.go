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
	"sync/atomic"
	"time"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// Config configures a Pipeline. The zero value has no components.
type Config struct {
	Kinds  []component.Kind    // components that a configuration may use
	Blocks []Block             // global configuration blocks
	Level  component.Stability // minimum stability level

	// Omitted names the blocks of the standard build that this build lacks, for their errors.
	Omitted []string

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

	// Ask passes a request to Answer on another node, and returns its result. It is nil if there are
	// no other nodes.
	Ask func(ctx context.Context, node, component string, request []byte) ([]byte, error)

	Path        string // directory of the configuration, for module_path
	ClusterName string // label of divvy_config_hash

	// Overlay returns the content that Check uses for an imported file, for example the unsaved
	// text of an editor. The name is that in diagnostics. It may be nil.
	Overlay func(name string, content []byte) []byte

	// Lint returns further warnings of Check for the configuration or an imported module. It may be nil.
	Lint func(ast.Body) diag.Diagnostics

	// ShutdownDeadline bounds how long Run waits for components to stop.
	// 0: 10 minutes.
	ShutdownDeadline time.Duration

	Memory  *memory.Budget // each component gets an account; nil means no limit
	Secrets *redact.Set    // collects the secrets in all arguments; may be nil
}

// A Pipeline runs a configuration. It is safe for concurrent use.
type Pipeline struct {
	cfg     Config
	lang    *graph.Language
	log     *slog.Logger
	metrics *metrics

	store     *store
	evaluator evaluator
	host      *instanceHost
	changes   *changeQueue
	starts    *startTracker

	liveEnabled atomic.Bool // live debugging is enabled

	// loadLock serialises all changes to the running components, and guards the fields below. It is
	// held across calls into components, which must not block.
	loadLock   chanMutex
	sources    map[string][]byte // of the running configuration
	blocks     *blockSet
	runner     *runner
	propagator *propagator
}

// A chanMutex is a lock that may be held for seconds while components stop. Unlike a sync.Mutex, it
// can be acquired in a select, and testing/synctest treats its waiters as blocked.
type chanMutex chan struct{}

// Lock acquires the lock.
func (m chanMutex) Lock() { m <- struct{}{} }

// Unlock releases the lock.
func (m chanMutex) Unlock() { <-m }

// New returns a Pipeline without a configuration.
func New(cfg Config) *Pipeline {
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
		store:    &store{},
		changes:  newChangeQueue(),
		loadLock: make(chanMutex, 1),
		blocks:   newBlockSet(cfg.Blocks, cfg.Env.Log),
	}
	p.metrics = newMetrics(cfg.Env.Registry, p.store, cfg.Memory)
	p.evaluator = evaluator{store: p.store, secrets: cfg.Secrets, tracker: cfg.Secrets.NewTracker()}
	p.starts = &startTracker{store: p.store}

	p.host = &instanceHost{
		env:         cfg.Env,
		sendMessage: cfg.SendMessage,
		handOver:    cfg.HandOver,
		ask:         cfg.Ask,
		memory:      cfg.Memory,
		collector:   newComponentCollector(cfg.Env.Registry),
		store:       p.store,
		changes:     p.changes,
		loadLock:    p.loadLock,
	}
	p.runner = newRunner(p.host, p.starts, cfg.Kinds)
	p.propagator = &propagator{
		store:     p.store,
		changes:   p.changes,
		evaluator: p.evaluator,
		blocks:    p.blocks,
		runner:    p.runner,
		metrics:   p.metrics,
		log:       p.log,
	}
	return p
}

// newLanguage returns the language with the components and blocks of cfg.
func newLanguage(cfg Config) *graph.Language {
	blocks := make([]component.Kind, len(cfg.Blocks))
	for i, b := range cfg.Blocks {
		blocks[i] = component.Kind{Name: b.Name, Arguments: func() reflect.Type { return b.Arguments }}
	}

	return graph.NewLanguage(graph.Words{
		Kinds:   cfg.Kinds,
		Imports: Imports(cfg.Kinds),
		Omitted: cfg.Omitted,
		Blocks:  blocks,
		Level:   cfg.Level,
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

	// Only a requested load does this, because a half-edited file must not block the changes of a collection.
	s := p.newStage(sources)
	s.readsFiles = true

	err := p.loadLocked(s)
	p.metrics.recordLoad(err)
	if err != nil {
		return err
	}

	p.metrics.recordConfigHash(sources, p.cfg.ClusterName)
	return nil
}

// loadLocked runs and commits a new stage. The caller must hold loadLock.
func (p *Pipeline) loadLocked(s *stage) error {
	if p.runner.phase == stopped {
		return errStopped
	}

	p.metrics.evaluating.Set(1)
	defer p.metrics.evaluating.Set(0)

	p.stageWithSuccessors(s)
	if len(s.ds) == 0 {
		p.commit(s)
	}
	if len(s.ds) > 0 { // from the stage or from the commit
		s.discard()
		return &Problems{Diagnostics: graph.Summary(s.ds), Sources: s.allSources}
	}

	p.sources = maps.Clone(s.rootSources)
	return nil
}

// Ready reports whether a configuration has been loaded.
func (p *Pipeline) Ready() bool { return p.store.currentTree() != nil }

// ReceiveMessage passes a message from another node to the component with the given ID. The message
// is dropped if the component does not exist or does not receive messages.
func (p *Pipeline) ReceiveMessage(component, from string, message []byte) {
	r, supervisor, ok := p.store.findRunning(component)
	if !ok {
		return
	}

	_ = supervisor.Call(func() error {
		r.ReceiveMessage(from, message)
		return nil
	})
}

// ReceiveBacklog passes a request from another node to the component with the given ID.
func (p *Pipeline) ReceiveBacklog(ctx context.Context, component string, request []byte) error {
	r, supervisor, ok := p.store.findRunning(component)
	if !ok {
		return fmt.Errorf("there is no component %.100q", component)
	}
	return supervisor.Call(func() error { return r.ReceiveBacklog(ctx, request) })
}

// Answer passes a request from another node to the component with the given ID. The error is
// component.ErrNoComponent only if a configuration is loaded and lacks the component.
func (p *Pipeline) Answer(ctx context.Context, id, from string, request []byte) (response []byte, err error) {
	if id == endingsID {
		return p.store.answerEndings(request)
	}
	if t := p.store.currentTree(); t != nil && t.byID(id) == nil {
		return nil, component.ErrNoComponent
	}

	r, supervisor, _ := p.store.findRunning(id)
	answerer, ok := r.As[component.Answerer]()
	if !ok {
		return nil, fmt.Errorf("the component %.100q does not accept requests now", id)
	}

	err = supervisor.Call(func() (err error) {
		response, err = answerer.Answer(ctx, from, request)
		return err
	})
	return response, err
}

// Handler returns the HTTP handler of the component with the given ID, or nil.
func (p *Pipeline) Handler(id string) http.Handler {
	r, supervisor, ok := p.store.findRunning(id)
	if !ok {
		return nil
	}

	h := r.Handler()
	if h == nil {
		return nil
	}
	return supervisor.Handle(h)
}

// sortedNames returns the names of sources in the order in which they are read.
func sortedNames(sources map[string][]byte) []string {
	return slices.Sorted(maps.Keys(sources))
}
