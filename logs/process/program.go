package process

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process/fields"
)

// A Stage is the configuration of one stage: one of the types of this package that have
// the name of a stage.
type Stage interface {
	// declareValues tells n which values the stage reads and writes.
	declareValues(n *valueUsage)
	// compile adds what the stage does to b, or says what is wrong with it.
	compile(b *builder) error
}

// A compiledStage is a stage that was compiled. It is used by any number of goroutines.
type compiledStage interface{ processLine(l *line) verdict }

// A verdict is where a line goes after a step.
type verdict uint8

const (
	nextStep   verdict = iota // to the next step
	skipNested                // past the steps that belong to this one
	consumed                  // nowhere: it is kept, or was split
	discard                   // nowhere: it was dropped
)

// A program is a compiled list of stages.
type program struct {
	p             *Pipeline // nil: it is only checked
	main          *program  // itself, or the one that this one explains: see explained
	steps         []step
	stageRefs     []stageRef      // the stages that they come from
	slots         map[string]int  // number of each value, by its name
	values        []string        // their names, by number
	numRead       int             // how many of them are read; the others are only shown
	readsAll      bool            // somebody reads values whose names nobody knows yet
	stageStates   []any           // what stages remember between lines; others is in the label sets
	readers       []*jsonStage    // stages that read fields when somebody asks
	numRelabelers int             // how many stages change labels
	numSelectors  int             // how many ask about labels
	numTimestamps int             // how many remember times
	joiners       []joiner        // stages that keep lines
	families      []*metricFamily // metrics of stage.metrics
	sources       *sourceCache
	accounts      *accounting.Steps
	pool          sync.Pool // of *work

	tracingProgram func() *program // for people who watch
}

// A step is one stage of a program.
type step struct {
	compiledStage
	after int // where the steps that belong to it end
	prefilter
}

// A joiner is a stage that keeps lines. It is known by its name in other programs.
type joiner struct {
	name string
	step int
}

// valueUsage are the values that stages read and write.
type valueUsage struct {
	read, written map[string]bool
	readsAll      bool // others are read as well
}

// markRead notes values that are read.
func (n *valueUsage) markRead(list ...string) {
	for _, name := range list {
		n.read[name] = true
		// Windows events give a value that is there already another name.
		if plain, found := strings.CutSuffix(name, extractedSuffix); found {
			n.read[plain] = true
		}
	}
}

// markWritten notes values that are written.
func (n *valueUsage) markWritten(list ...string) {
	for _, name := range list {
		n.written[name] = true
	}
}

// A builder makes a program.
type builder struct {
	*program
	current stageRef // the stage that is compiled
}

// compile makes a program of stages. Without p it only says what is wrong with them.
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

// compileFor makes the program that explains main, or one of its own without it.
func compileFor(main *program, stages []Stage, p *Pipeline) (*program, error) {
	n := &valueUsage{read: map[string]bool{}, written: map[string]bool{}}
	for _, s := range stages {
		s.declareValues(n)
	}
	if n.readsAll {
		maps.Copy(n.read, n.written)
	}
	prog := &program{p: p, main: main, slots: map[string]int{}, readsAll: n.readsAll, values: slices.Sorted(maps.Keys(n.read))}
	prog.numRead = len(prog.values)
	if main == nil {
		prog.main, prog.sources = prog, newSourceCache(prog)
	} else {
		maps.DeleteFunc(n.written, func(name string, _ bool) bool { return n.read[name] })
		prog.sources, prog.readsAll = main.sources, true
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

// compileStages compiles stages that follow each other: the first ones, or those in another.
func (b *builder) compileStages(list []Stage) error {
	outer, from := b.current, len(b.steps)
	defer func() { b.current = outer }()
	for i, s := range list {
		b.current = stageRef{s, outer.childPath(i + 1)}
		if err := s.compile(b); err != nil {
			return err
		}
	}
	assignPrefilters(b.steps, from)
	return nil
}

// addStep adds a step and returns its number.
func (b *builder) addStep(d compiledStage) int {
	b.stageRefs = append(b.stageRefs, b.current)
	b.steps = append(b.steps, step{compiledStage: d, after: len(b.steps) + 1})
	return len(b.steps) - 1
}

// findSlot returns the number of a value, or nobody if nobody reads it.
func (b *builder) findSlot(name string) int {
	if i, ok := b.slots[name]; ok {
		return i
	}
	return noSlot
}

// What may stand in place of the number of a value.
const (
	noSlot   = -1 // of one that is written, but not read
	lineSlot = -2 // the line itself
)

// getSharedState returns what a stage remembers between lines: the same for a program and the
// one that explains it, since a line passes only one of them.
func getSharedState[T any](b *builder, create func() T) T {
	if b.main != b.program {
		known := b.main.stageStates[len(b.stageStates)].(T)
		b.stageStates = append(b.stageStates, known)
		return known
	}
	out := create()
	b.stageStates = append(b.stageStates, out)
	return out
}

// warn says that a stage has no effect, when it is loaded.
func (b *builder) warn(text string, attrs ...any) {
	if b.p != nil && b.main == b.program {
		b.p.log.Warn(text, attrs...)
	}
}

// findSourceSlot returns what a stage reads: the value of that name, or the line if it is "".
func (b *builder) findSourceSlot(name string) int {
	if name == "" {
		return lineSlot
	}
	return b.findSlot(name)
}

// registerRelabeler returns the number of a stage that changes labels.
func (b *builder) registerRelabeler() int {
	b.numRelabelers++
	return b.numRelabelers - 1
}

// registerJoiner notes that the step that is added next keeps lines, and returns its number as a
// keeper. Those of one kind are told apart by their order.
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

// findJoiner returns the number of the keeper with a name, or false if there is none.
func (p *program) findJoiner(name string) (int, bool) {
	i := slices.IndexFunc(p.joiners, func(k joiner) bool { return k.name == name })
	return i, i >= 0
}

// workspace is what one Append needs. It is used again by others.
type workspace struct {
	p    *Pipeline
	prog *program
	ctx  context.Context
	next logs.Sink
	err  error // what ended the work

	out       []logs.Entry
	undated   []undatedLine // among out
	mem       []byte        // texts that stages have made
	key       []byte        // of a change of labels
	lines     []*line       // those in use, and behind them others that were
	depth     int           // how many are in use
	cachedNow time.Time
	ticks     int64 // how often stamp was called

	stream *logs.Stream // of the last entry
	source *source

	// What stages use for one line.
	found         []fields.Value
	captures      [][]byte
	scratch       []byte
	templateValue value  // what a template knows as Value
	stdio         []byte // stdout or stderr
	meta          []labels.Label

	tracing bool   // people watch: see story
	trace   *trace // of the line that they are told of; nil: there is none

	counts lineCounts
	txn
}

// acquireWorkspace returns the work for an Append.
func (p *program) acquireWorkspace(ctx context.Context, next logs.Sink) *workspace {
	watched := p.p.live.Watched()
	if watched {
		p = p.tracingProgram()
	}
	w := p.pool.Get().(*workspace)
	w.ctx, w.next, w.err, w.tracing = ctx, next, nil, watched
	return w
}

// release gives w back. Its memory is kept unless it is unusually large.
func (w *workspace) release() {
	w.endTxn()
	clear(w.out)
	w.ctx, w.next, w.stream, w.source, w.cachedNow, w.ticks = nil, nil, nil, nil, time.Time{}, 0
	w.out, w.mem = w.out[:0], w.mem[:0]
	if cap(w.mem) <= maxMemory && cap(w.out) <= 2*maxBatch {
		w.prog.pool.Put(w)
	}
}

// now returns when the work began.
func (w *workspace) now() time.Time {
	if w.cachedNow.IsZero() {
		w.cachedNow = time.Now()
	}
	return w.cachedNow
}

// openLine returns a new line.
func (w *workspace) openLine() *line {
	if w.depth == len(w.lines) {
		w.lines = append(w.lines, &line{w: w, vals: make([]value, len(w.prog.values)), texts: make([][]byte, len(w.prog.readers))})
	}
	l := w.lines[w.depth]
	l.extra, l.undated = l.extra[:0], nil
	clear(l.vals[w.prog.numRead:])
	w.depth++
	return l
}

// closeLine ends the use of the line that was opened last.
func (w *workspace) closeLine() { w.depth-- }

// nextTimestamp returns the time at which the work began, and a little more at each call, so that
// lines keep their order.
func (w *workspace) nextTimestamp() int64 {
	w.ticks++
	return w.now().UnixNano() + w.ticks
}

// copyText returns a copy of text that lives as long as the batch.
func (w *workspace) copyText(text []byte) []byte {
	from := len(w.mem)
	w.mem = append(w.mem, text...)
	return w.textSince(from)
}

// textSince returns what was appended to w.mem since it was so long.
func (w *workspace) textSince(from int) []byte { return w.mem[from:len(w.mem):len(w.mem)] }
