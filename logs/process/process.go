// Package process changes, drops and joins lines on their way to the next sink, by a list
// of stages such as those of loki.process.
//
// The list is compiled when it is loaded. Stages hand values to each other: what one has
// found in a line another makes a label of. Each stage says which values it reads, so a
// value has a number instead of a name, one that nobody reads is not looked for, and a
// line of JSON is read only when somebody asks for a field of it, once for all fields.
//
//	Append ─► line ─► stage ─► stage ─► stage ─► next sink
//	                    │ ▲
//	                    ▼ │ more lines, or time
//	                   shelf   blocks of stage.multiline, parts of CRI lines
//
// A line is a slice of the reader's buffer; stages that change it put the new one into
// memory that is used again after the batch. Labels are worked out once for each
// combination: see source.
//
// Invariant: lines of an origin leave in the order in which they came, whatever stages they
// take and whatever was kept of them.
// Invariant: whoever keeps a line has told its origin, until the line was passed on. An
// Append that fails leaves on the shelf what was there before.
// Invariant: memory is bounded: by maxBufferBytes for kept lines, by maxSources and maxSets for labels.
// Invariant: no line makes a stage panic, and no stage waits but stage.limit.
package process

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config says what is done to lines and where they go then.
type Config struct {
	Stages []Stage   // in order
	Next   logs.Sink // nil: lines are dropped

	// What follows is ignored by Update.
	Memory *memory.Account // admits the series of stage.metrics; may be nil

	Registry prometheus.Registerer // nil: no metrics
	Log      *slog.Logger          // nil: nothing is logged
	Live     *live.Feed            // is told of the lines that pass; may be nil
	Flow     *live.Flow            // is told how many do; may be nil
	Drain    time.Duration         // how long Run may pass on what is left when it ends
}

// Pipeline is a logs.Sink. Any number of goroutines may use it at the same time.
type Pipeline struct {
	log     *slog.Logger
	live    *live.Feed
	flow    *live.Flow
	drain   time.Duration
	metrics *metrics
	custom  *customCollector
	buffer  *blockBuffer
	state   atomic.Pointer[pipelineState]
}

// A pipelineState is what Append works with. It is replaced, never changed.
type pipelineState struct {
	stages []Stage
	prog   *program
	next   logs.Sink
}

// New returns the sink that cfg describes.
func New(cfg Config) (*Pipeline, error) {
	p := &Pipeline{log: cfg.Log, live: cfg.Live, flow: cfg.Flow, drain: cfg.Drain, metrics: newMetrics(), custom: &customCollector{memory: cfg.Memory}, buffer: newBlockBuffer()}
	if p.log == nil {
		p.log = slog.New(slog.DiscardHandler)
	}
	if err := p.Update(cfg); err != nil {
		return nil, err
	}
	p.metrics.register(cfg.Registry)
	if cfg.Registry != nil {
		_ = cfg.Registry.Register(p.custom)
	}
	return p, nil
}

// Update replaces stages and next sink. What the stages before have kept goes on in those
// of the same kind. An error changes nothing.
func (p *Pipeline) Update(cfg Config) error {
	next := cfg.Next
	if next == nil {
		next = logs.Fanout(nil)
	}
	old := p.state.Load()
	if old != nil && reflect.DeepEqual(old.stages, cfg.Stages) {
		p.state.Store(&pipelineState{stages: old.stages, prog: old.prog, next: next})
		return nil
	}
	prog, err := compile(cfg.Stages, p)
	if err != nil {
		return err
	}
	prog.accounts = p.flow.Ledger().SetSteps(accounting.Lines, prog.nameSteps())
	p.custom.setFamilies(prog.families)
	p.state.Store(&pipelineState{stages: cfg.Stages, prog: prog, next: next})
	return nil
}

// Check reports what is wrong with a stage, in the words of the configuration. It opens no
// file.
func Check(s Stage) error {
	_, err := compile([]Stage{s}, nil)
	return err
}

// Delivered waits for the next sink.
func (p *Pipeline) Delivered(ctx context.Context) error {
	return logs.Delivered(ctx, p.state.Load().next)
}

// Append passes list through the stages and appends what comes out to the next sink.
func (p *Pipeline) Append(ctx context.Context, list []logs.Entry) error {
	st := p.state.Load()
	if len(st.prog.steps) == 0 && p.buffer.isEmpty() && !p.live.Watched() {
		err := st.next.Append(ctx, list)
		p.flow.AddForwarded(accounting.Lines, len(list), err)
		return err
	}
	w := st.prog.acquireWorkspace(ctx, st.next)
	defer w.release()
	if len(st.prog.joiners) > 0 || !p.buffer.isEmpty() {
		if err := w.lockPartitions(list); err != nil {
			return err
		}
		w.adoptBlocks()
	}
	committed := 0
	for i := 0; i < len(list) && w.err == nil; i++ {
		w.processEntry(&list[i])
		if len(w.out) >= maxBatch || len(w.mem) >= maxMemory {
			w.flush()
			w.commitOrRollback()
			if w.mem = w.mem[:0]; w.err == nil {
				committed = i + 1
			}
		}
	}
	w.flush()
	if w.commitOrRollback(); w.err != nil {
		p.flow.AddForwarded(accounting.Lines, len(list)-committed, w.err)
	}
	return w.err
}

// What is collected before it is passed on, at most, but for the results of one line.
const (
	maxBatch  = 8192
	maxMemory = 4 << 20
)

// processEntry sends one entry through the stages.
func (w *workspace) processEntry(e *logs.Entry) {
	l := w.openLine()
	defer w.closeLine()
	l.entry = *e
	if e.Stream != w.stream {
		w.stream, w.source = e.Stream, w.prog.sources.get(e.Stream)
	}
	l.set = w.source.initial
	copy(l.vals, w.source.vals)
	l.extra = append(l.extra, w.source.extra...)
	if w.busy != nil {
		if p := partitionKeyOf(e); p != w.partitionKey {
			w.partitionKey, w.partition = p, w.partitions[p]
		}
	}
	w.runSteps(l, 0)
}

// runSteps sends l through the steps from one on; what comes out is added to w.out.
func (w *workspace) runSteps(l *line, from int) {
	if w.tracing {
		w.runTraced(l, from)
		return
	}
	w.counts.steps[from].entered++
	steps := w.prog.steps
	var filtered prefilterResult
	for i := from; i < len(steps); {
		s := &steps[i]
		if s.screen != nil {
			if to := filtered.findSkipTarget(s, l.entry.Line); to > 0 {
				i = to
				continue
			}
		}
		switch s.processLine(l) {
		case nextStep:
			i++
		case skipNested:
			i = s.after
		case discard:
			w.counts.steps[i].dropped++
			return
		case consumed:
			w.counts.steps[i].consumed++
			return
		}
	}
	w.addOutput(l)
}

// addOutput adds a line that has passed all steps to w.out.
func (w *workspace) addOutput(l *line) {
	if w.err == nil {
		l.entry.Stream = l.set.stream
		if l.undated != nil {
			w.undated = append(w.undated, undatedLine{len(w.out), l.undated})
		}
		w.out = append(w.out, l.entry)
	}
}

// flush appends what has come out to the next sink.
func (w *workspace) flush() {
	w.undated = w.undated[:0]
	if w.err != nil || len(w.out) == 0 {
		return
	}
	if w.err = w.next.Append(w.ctx, w.out); w.err == nil {
		w.p.flow.Add(len(w.out))
		w.counts.forwarded += int64(len(w.out))
	}
	clear(w.out)
	w.out = w.out[:0]
}

// setError ends the work with an error.
func (w *workspace) setError(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}
