package process

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process/extract"
)

// A Stage is the configuration of one stage. This package has a type for each stage of
// loki.process.
type Stage interface {
	// declareValues records in n which values the stage reads and writes.
	declareValues(n *valueUsage)
	// compile validates the stage and adds its steps to b.
	compile(b *builder) error
}

// A compiledStage processes lines. It is safe for concurrent use.
type compiledStage interface{ processLine(l *line) verdict }

// A verdict is the outcome of a step for one line.
type verdict uint8

const (
	nextStep   verdict = iota // continue with the next step
	skipNested                // skip the steps nested in this one
	consumed                  // the line was buffered or split
	discard                   // the line was dropped
)

// A program is a compiled list of stages.
type program struct {
	p             *Pipeline // nil if the stages are only validated
	main          *program  // the program itself, or the original of a tracing program
	steps         []step
	stageRefs     []stageRef      // the stage of each step
	slots         map[string]int  // the index in line.vals of each value, by name
	values        []string        // value names, by slot
	numRead       int             // values that stages read; later slots only appear in traces
	readsAll      bool            // a stage reads values whose names are unknown at load
	stageStates   []any           // state kept between lines, apart from that in label sets
	readers       []*jsonStage    // JSON stages, which parse lazily
	numRelabelers int             // stages that change labels
	numSelectors  int             // stages that match labels
	numTimestamps int             // stages that set timestamps
	joiners       []joiner        // stages that buffer lines
	families      []*metricFamily // metrics of stage.metrics
	sources       *sourceCache
	accounts      *accounting.Steps
	pool          sync.Pool // of *workspace

	tracingProgram func() *program // for live debugging; see trace
}

// A step is one stage of a program.
type step struct {
	compiledStage
	after int // the index of the first step that is not nested in this one
	prefilter
	misses prometheus.Counter // nil if the step counts none; see matcher
}

// A joiner is a stage that buffers lines in order to join them. Its name identifies it across
// reloads.
type joiner struct {
	name string
	step int
}

// valueUsage records the names of the values that stages read and write.
type valueUsage struct {
	read, written map[string]bool
	readsAll      bool // values that are not listed are read too
}

func (u *valueUsage) markRead(list ...string) {
	for _, name := range list {
		u.read[name] = true
		// The Windows stages add the suffix only if a value with the plain name exists.
		if plain, found := strings.CutSuffix(name, extractedSuffix); found {
			u.read[plain] = true
		}
	}
}

func (u *valueUsage) markWritten(list ...string) {
	for _, name := range list {
		u.written[name] = true
	}
}

// A builder compiles stages into a program.
type builder struct {
	*program
	current stageRef // the stage being compiled
}

// compile compiles stages into a program. If p is nil, it only validates them.
func compile(stages []Stage, p *Pipeline) (*program, error) {
	prog, err := compileFor(nil, stages, p)
	if err != nil {
		return nil, err
	}

	prog.tracingProgram = sync.OnceValue(func() *program {
		if out, err := compileFor(prog, stages, p); err == nil {
			return out
		}
		return prog
	})
	return prog, nil
}

// compileFor compiles the tracing program of main, or a main program if main is nil.
func compileFor(main *program, stages []Stage, p *Pipeline) (*program, error) {
	n := &valueUsage{read: map[string]bool{}, written: map[string]bool{}}
	for _, s := range stages {
		s.declareValues(n)
	}
	if n.readsAll {
		maps.Copy(n.read, n.written)
	}

	prog := &program{
		p:        p,
		main:     main,
		slots:    map[string]int{},
		readsAll: n.readsAll,
		values:   slices.Sorted(maps.Keys(n.read)),
	}
	prog.numRead = len(prog.values)
	if main == nil {
		prog.main = prog
		prog.sources = newSourceCache(prog)
	} else {
		maps.DeleteFunc(n.written, func(name string, _ bool) bool { return n.read[name] })
		prog.sources = main.sources
		prog.readsAll = true
		prog.values = append(prog.values, slices.Sorted(maps.Keys(n.written))...)
	}
	for i, name := range prog.values {
		prog.slots[name] = i
	}

	b := &builder{program: prog}
	if err := b.compileStages(stages); err != nil {
		return nil, err
	}

	prog.pool.New = func() any { return &workspace{prog: prog, p: p, counts: newLineCounts(prog)} }
	return prog, nil
}

// compileStages compiles a list of stages, at the top level or nested in the current stage.
func (b *builder) compileStages(list []Stage) error {
	outer := b.current
	defer func() { b.current = outer }()

	from := len(b.steps)
	for i, s := range list {
		b.current = stageRef{s, outer.childPath(i + 1)}
		if err := s.compile(b); err != nil {
			return err
		}
	}

	assignPrefilters(b.steps, from)
	return nil
}

// addStep appends a step and returns its index.
func (b *builder) addStep(d compiledStage) int {
	b.stageRefs = append(b.stageRefs, b.current)
	b.steps = append(b.steps, step{compiledStage: d, after: len(b.steps) + 1})
	return len(b.steps) - 1
}

// findSlot returns the slot of a value, or noSlot if no stage reads it.
func (b *builder) findSlot(name string) int {
	if i, ok := b.slots[name]; ok {
		return i
	}
	return noSlot
}

// Special slots.
const (
	noSlot   = -1 // a value that is written but never read
	lineSlot = -2 // the line itself
)

// getSharedState returns the state that a stage keeps between lines. A main program creates it and
// its tracing program shares it, because a line passes through only one of the two.
func (b *builder) getSharedState[T any](create func() T) T {
	if b.main != b.program {
		known := b.main.stageStates[len(b.stageStates)].(T)
		b.stageStates = append(b.stageStates, known)
		return known
	}

	out := create()
	b.stageStates = append(b.stageStates, out)
	return out
}

// warn logs, once per load, that a stage has no effect.
func (b *builder) warn(text string, attrs ...any) {
	if b.p != nil && b.main == b.program {
		b.p.log.Warn(text, attrs...)
	}
}

// findSourceSlot returns the slot of the named value, or lineSlot if name is empty.
func (b *builder) findSourceSlot(name string) int {
	if name == "" {
		return lineSlot
	}
	return b.findSlot(name)
}

// registerRelabeler assigns an index to a stage that changes labels.
func (b *builder) registerRelabeler() int {
	b.numRelabelers++
	return b.numRelabelers - 1
}

// registerJoiner records that the next step to be added buffers lines, and returns its index in
// joiners. Joiners of the same kind are distinguished by their order.
func (b *builder) registerJoiner(kind string) int {
	n := 0
	for _, k := range b.joiners {
		if strings.HasPrefix(k.name, kind) {
			n++
		}
	}

	b.joiners = append(b.joiners, joiner{name: fmt.Sprintf("%s %d", kind, n), step: len(b.steps)})
	return len(b.joiners) - 1
}

// findJoiner returns the index of the named joiner, or false if there is none.
func (p *program) findJoiner(name string) (int, bool) {
	i := slices.IndexFunc(p.joiners, func(k joiner) bool { return k.name == name })
	return i, i >= 0
}

// A workspace holds the state and buffers of one Append. Workspaces are pooled.
type workspace struct {
	p    *Pipeline
	prog *program
	ctx  context.Context
	next logs.Sink
	err  error // the first error, which aborts the Append

	state      *pipelineState // with which the Append began; nil in a flush of the buffer
	isOutdated bool           // stage.limit has noticed that state was replaced

	out       []logs.Entry
	undated   []undatedLine // entries of out that have no parsed timestamp
	mem       []byte        // backs the texts that stages produce
	key       []byte        // buffer for transition keys
	lines     []*line       // a stack; lines beyond depth are free for reuse
	depth     int           // the number of lines in use
	cachedNow time.Time
	ticks     int64 // calls of nextTimestamp

	stream *logs.Stream // of the last entry
	source *source

	// Scratch space for the current line.
	found         []extract.Value
	captures      [][]byte
	scratch       []byte
	templateValue value  // the .Value of a template
	stdio         []byte // stdout or stderr
	meta          []labels.Label

	tracing bool   // live debugging is active; see trace
	trace   *trace // of the current line; nil if it is not traced

	counts lineCounts
	txn
}

// acquireWorkspace returns a workspace for one Append. The caller must release it.
func (p *program) acquireWorkspace(ctx context.Context, next logs.Sink) *workspace {
	watched := p.p.live.Watched()
	if watched {
		p = p.tracingProgram()
	}

	w := p.pool.Get().(*workspace)
	w.ctx = ctx
	w.next = next
	w.err = nil
	w.tracing = watched
	return w
}

// release unlocks the partitions of w and returns w to the pool, unless its buffers are unusually
// large.
func (w *workspace) release() {
	w.endTxn()

	clear(w.out)
	w.ctx = nil
	w.next = nil
	w.state = nil
	w.isOutdated = false
	w.stream = nil
	w.source = nil
	w.cachedNow = time.Time{}
	w.ticks = 0
	w.out = w.out[:0]
	w.mem = w.mem[:0]

	if cap(w.mem) <= maxMemory && cap(w.out) <= 2*maxBatch {
		w.prog.pool.Put(w)
	}
}

// now returns the current time, which is read once per Append.
func (w *workspace) now() time.Time {
	if w.cachedNow.IsZero() {
		w.cachedNow = time.Now()
	}
	return w.cachedNow
}

// openLine returns a new line. The caller must call closeLine.
func (w *workspace) openLine() *line {
	if w.depth == len(w.lines) {
		w.lines = append(w.lines, &line{
			w:     w,
			vals:  make([]value, len(w.prog.values)),
			texts: make([][]byte, len(w.prog.readers)),
		})
	}

	l := w.lines[w.depth]
	l.extra = l.extra[:0]
	l.masks = maskSet{}
	l.undated = nil
	clear(l.vals[w.prog.numRead:])
	w.depth++
	return l
}

// closeLine frees the most recently opened line.
func (w *workspace) closeLine() { w.depth-- }

// nextTimestamp returns w.now() plus one more nanosecond at each call, so that lines keep their
// order.
func (w *workspace) nextTimestamp() int64 {
	w.ticks++
	return w.now().UnixNano() + w.ticks
}

// copyText returns a copy of text that is valid until the end of the batch.
func (w *workspace) copyText(text []byte) []byte {
	from := len(w.mem)
	w.mem = append(w.mem, text...)
	return w.textSince(from)
}

// textSince returns the bytes of w.mem that start at offset from.
func (w *workspace) textSince(from int) []byte { return w.mem[from:len(w.mem):len(w.mem)] }
