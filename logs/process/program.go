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
	// names tells n which values the stage reads and writes.
	names(n *names)
	// compile adds what the stage does to b, or says what is wrong with it.
	compile(b *builder) error
}

// A doer is a stage that was compiled. It is used by any number of goroutines.
type doer interface{ do(l *line) verdict }

// A verdict is where a line goes after a step.
type verdict uint8

const (
	next    verdict = iota // to the next step
	skip                   // past the steps that belong to this one
	gone                   // nowhere: it is kept, or was split
	discard                // nowhere: it was dropped
)

// A program is a compiled list of stages.
type program struct {
	p        *Pipeline // nil: it is only checked
	main     *program  // itself, or the one that this one explains: see explained
	steps    []step
	places   []placed       // the stages that they come from
	slots    map[string]int // number of each value, by its name
	values   []string       // their names, by number
	needed   int            // how many of them are read; the others are only shown
	all      bool           // somebody reads values whose names nobody knows yet
	memory   []any          // what stages remember between lines; others is in the label sets
	readers  []*readJSON    // stages that read fields when somebody asks
	moves    int            // how many stages change labels
	marks    int            // how many ask about labels
	stamps   int            // how many remember times
	keepers  []keeper       // stages that keep lines
	families []*family      // metrics of stage.metrics
	sources  *sources
	accounts *accounting.Steps
	pool     sync.Pool // of *work

	explained func() *program // for people who watch
}

// A step is one stage of a program.
type step struct {
	doer
	after int // where the steps that belong to it end
	screening
}

// A keeper is a stage that keeps lines. It is known by its name in other programs.
type keeper struct {
	name string
	step int
}

// names are the values that stages read and write.
type names struct {
	read, written map[string]bool
	all           bool // others are read as well
}

// reads notes values that are read.
func (n *names) reads(list ...string) {
	for _, name := range list {
		n.read[name] = true
		// Windows events give a value that is there already another name.
		if plain, found := strings.CutSuffix(name, extracted); found {
			n.read[plain] = true
		}
	}
}

// writes notes values that are written.
func (n *names) writes(list ...string) {
	for _, name := range list {
		n.written[name] = true
	}
}

// A builder makes a program.
type builder struct {
	*program
	place placed // the stage that is compiled
}

// compile makes a program of stages. Without p it only says what is wrong with them.
func compile(stages []Stage, p *Pipeline) (*program, error) {
	prog, err := compileFor(nil, stages, p)
	if err != nil {
		return nil, err
	}
	prog.explained = sync.OnceValue(func() *program {
		if out, err := compileFor(prog, stages, p); err == nil {
			return out
		}
		return prog
	})
	return prog, nil
}

// compileFor makes the program that explains main, or one of its own without it.
func compileFor(main *program, stages []Stage, p *Pipeline) (*program, error) {
	n := &names{read: map[string]bool{}, written: map[string]bool{}}
	for _, s := range stages {
		s.names(n)
	}
	if n.all {
		maps.Copy(n.read, n.written)
	}
	prog := &program{p: p, main: main, slots: map[string]int{}, all: n.all, values: slices.Sorted(maps.Keys(n.read))}
	prog.needed = len(prog.values)
	if main == nil {
		prog.main, prog.sources = prog, newSources(prog)
	} else {
		maps.DeleteFunc(n.written, func(name string, _ bool) bool { return n.read[name] })
		prog.sources, prog.all = main.sources, true
		prog.values = append(prog.values, slices.Sorted(maps.Keys(n.written))...)
	}
	for i, name := range prog.values {
		prog.slots[name] = i
	}
	b := &builder{program: prog}
	if err := b.stages(stages); err != nil {
		return nil, err
	}
	prog.pool.New = func() any { return &work{prog: prog, p: p, tally: newTally(prog)} }
	return prog, nil
}

// stages compiles stages that follow each other: the first ones, or those in another.
func (b *builder) stages(list []Stage) error {
	outer, from := b.place, len(b.steps)
	defer func() { b.place = outer }()
	for i, s := range list {
		b.place = placed{s, outer.inner(i + 1)}
		if err := s.compile(b); err != nil {
			return err
		}
	}
	screen(b.steps, from)
	return nil
}

// add adds a step and returns its number.
func (b *builder) add(d doer) int {
	b.places = append(b.places, b.place)
	b.steps = append(b.steps, step{doer: d, after: len(b.steps) + 1})
	return len(b.steps) - 1
}

// slot returns the number of a value, or nobody if nobody reads it.
func (b *builder) slot(name string) int {
	if i, ok := b.slots[name]; ok {
		return i
	}
	return nobody
}

// What may stand in place of the number of a value.
const (
	nobody  = -1 // of one that is written, but not read
	theLine = -2 // the line itself
)

// remembered returns what a stage remembers between lines: the same for a program and the
// one that explains it, since a line passes only one of them.
func remembered[T any](b *builder, fresh func() T) T {
	if b.main != b.program {
		known := b.main.memory[len(b.memory)].(T)
		b.memory = append(b.memory, known)
		return known
	}
	out := fresh()
	b.memory = append(b.memory, out)
	return out
}

// warn says that a stage has no effect, when it is loaded.
func (b *builder) warn(text string, attrs ...any) {
	if b.p != nil && b.main == b.program {
		b.p.log.Warn(text, attrs...)
	}
}

// source returns what a stage reads: the value of that name, or the line if it is "".
func (b *builder) source(name string) int {
	if name == "" {
		return theLine
	}
	return b.slot(name)
}

// move returns the number of a stage that changes labels.
func (b *builder) move() int {
	b.moves++
	return b.moves - 1
}

// keep notes that the step that is added next keeps lines, and returns its number as a
// keeper. Those of one kind are told apart by their order.
func (b *builder) keep(kind string) int {
	n := 0
	for _, k := range b.keepers {
		if strings.HasPrefix(k.name, kind) {
			n++
		}
	}
	b.keepers = append(b.keepers, keeper{name: fmt.Sprintf("%s %d", kind, n), step: len(b.steps)})
	return len(b.keepers) - 1
}

// counterpart returns the number of the keeper with a name, or false if there is none.
func (p *program) counterpart(name string) (int, bool) {
	i := slices.IndexFunc(p.keepers, func(k keeper) bool { return k.name == name })
	return i, i >= 0
}

// work is what one Append needs. It is used again by others.
type work struct {
	p    *Pipeline
	prog *program
	ctx  context.Context
	next logs.Sink
	err  error // what ended the work

	out     []logs.Entry
	undated []undated // among out
	mem     []byte    // texts that stages have made
	key     []byte    // of a change of labels
	lines   []*line   // those in use, and behind them others that were
	depth   int       // how many are in use
	at      time.Time
	ticks   int64 // how often stamp was called

	stream *logs.Stream // of the last entry
	source *source

	// What stages use for one line.
	found  []fields.Value
	pieces [][]byte
	draft  []byte
	own    value  // what a template knows as Value
	stdio  []byte // stdout or stderr
	meta   []labels.Label

	tells bool   // people watch: see story
	story *story // of the line that they are told of; nil: there is none

	tally tally
	turn
}

// begin returns the work for an Append.
func (p *program) begin(ctx context.Context, next logs.Sink) *work {
	watched := p.p.live.Watched()
	if watched {
		p = p.explained()
	}
	w := p.pool.Get().(*work)
	w.ctx, w.next, w.err, w.tells = ctx, next, nil, watched
	return w
}

// end gives w back. Its memory is kept unless it is unusually large.
func (w *work) end() {
	w.giveBack()
	clear(w.out)
	w.ctx, w.next, w.stream, w.source, w.at, w.ticks = nil, nil, nil, nil, time.Time{}, 0
	w.out, w.mem = w.out[:0], w.mem[:0]
	if cap(w.mem) <= maxMemory && cap(w.out) <= 2*maxBatch {
		w.prog.pool.Put(w)
	}
}

// now returns when the work began.
func (w *work) now() time.Time {
	if w.at.IsZero() {
		w.at = time.Now()
	}
	return w.at
}

// open returns a new line.
func (w *work) open() *line {
	if w.depth == len(w.lines) {
		w.lines = append(w.lines, &line{w: w, vals: make([]value, len(w.prog.values)), texts: make([][]byte, len(w.prog.readers))})
	}
	l := w.lines[w.depth]
	l.extra, l.undated = l.extra[:0], nil
	clear(l.vals[w.prog.needed:])
	w.depth++
	return l
}

// close ends the use of the line that was opened last.
func (w *work) close() { w.depth-- }

// stamp returns the time at which the work began, and a little more at each call, so that
// lines keep their order.
func (w *work) stamp() int64 {
	w.ticks++
	return w.now().UnixNano() + w.ticks
}

// store returns a copy of text that lives as long as the batch.
func (w *work) store(text []byte) []byte {
	from := len(w.mem)
	w.mem = append(w.mem, text...)
	return w.made(from)
}

// made returns what was appended to w.mem since it was so long.
func (w *work) made(from int) []byte { return w.mem[from:len(w.mem):len(w.mem)] }
