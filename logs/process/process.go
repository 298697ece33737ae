// Package process transforms, drops and joins log lines with the stages of loki.process.
//
// The list is compiled at load. Stages communicate through extracted values: one stage extracts a
// value from a line, and another turns it into a label. Each stage declares the values that it
// reads. A value is therefore addressed by an index (its slot), and is not extracted unless a stage
// reads it. JSON is parsed on the first read of a field, once for all fields.
//
//	Append ─► line ─► stage ─► stage ─► stage ─► next sink
//	                    │ ▲
//	                    ▼ │ more lines, or time
//	                   buffer  blocks of stage.multiline, partial CRI lines
//
// A line is a slice of the reader's buffer. Stages that change it write the result to memory that
// is reused after the batch. Labels are computed once for each combination; see source.
//
// Invariant: the lines of an origin leave in the order in which they arrived, regardless of the
// stages that they pass and of buffering.
//
// Invariant: a buffered line is held at its origin until it has been forwarded. A failed Append
// rolls back its changes to the buffer.
//
// Invariant: memory is bounded, by maxBufferBytes for buffered lines and by maxSources and maxSets
// for labels.
//
// Invariant: no line makes a stage panic, and only stage.limit blocks.
package process

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config holds the stages and the destination of a Pipeline.
type Config struct {
	Stages []Stage           // in order
	Next   logs.Sink         // nil: lines are dropped
	Files  filewatch.Version // a change opens the databases of stage.geoip again

	// Update ignores the following fields.
	Memory *memory.Account // admits the series of stage.metrics; may be nil

	Registry prometheus.Registerer // nil: no metrics
	Log      *slog.Logger          // nil: no logging
	Live     *live.Feed            // receives traces for live debugging; may be nil
	Flow     *live.Flow            // counts lines; may be nil
	Drain    time.Duration         // timeout for flushing buffered lines when Run stops

	ReplayTime func() int64 // the time in Unix ns at which older_than measures the age of lines; nil: now

	IsShuttingDown func() bool // lines then no longer wait for stage.limit; may be nil
}

// Pipeline is a logs.Sink that runs stages. It is safe for concurrent use.
type Pipeline struct {
	log     *slog.Logger
	live    *live.Feed
	flow    *live.Flow
	drain   time.Duration
	metrics *metrics
	custom  *customCollector
	buffer  *blockBuffer
	state   atomic.Pointer[pipelineState]

	replayTime     *func() int64 // may point to nil; a pointer keeps Pipeline comparable
	isShuttingDown *func() bool  // likewise
	hasStopped     atomic.Bool   // the context of Run is done
}

// A pipelineState is the immutable configuration that Append uses.
type pipelineState struct {
	stages []Stage
	files  filewatch.Version
	prog   *program
	next   logs.Sink
}

// New returns the sink that cfg describes.
func New(cfg Config) (*Pipeline, error) {
	p := &Pipeline{
		log:     cfg.Log,
		live:    cfg.Live,
		flow:    cfg.Flow,
		drain:   cfg.Drain,
		metrics: newMetrics(),
		custom:  &customCollector{memory: cfg.Memory},
		buffer:  newBlockBuffer(),

		replayTime:     new(cfg.ReplayTime),
		isShuttingDown: new(cfg.IsShuttingDown),
	}
	if p.log == nil {
		p.log = slog.New(slog.DiscardHandler)
	}

	if err := p.Update(cfg); err != nil {
		return nil, err
	}

	accounting.RegisterMetrics(cfg.Registry, append(p.metrics.all, p.custom)...)
	return p, nil
}

// Update replaces the stages and the next sink. Buffered lines move to the new stages of the same
// type. After an error, the pipeline is unchanged.
func (p *Pipeline) Update(cfg Config) error {
	next := cfg.Next
	if next == nil {
		next = logs.Fanout(nil)
	}

	old := p.state.Load()
	if old != nil && old.files == cfg.Files && reflect.DeepEqual(old.stages, cfg.Stages) {
		p.state.Store(&pipelineState{stages: old.stages, files: old.files, prog: old.prog, next: next})
		return nil
	}

	prog, err := compile(cfg.Stages, p)
	if err != nil {
		return err
	}

	prog.accounts = p.flow.Ledger().SetSteps(accounting.Lines, prog.nameSteps())
	p.custom.setFamilies(prog.families)
	p.state.Store(&pipelineState{stages: cfg.Stages, files: cfg.Files, prog: prog, next: next})
	if old != nil {
		transferLimitCounters(old.prog, prog)
	}
	return nil
}

// Check validates a stage without opening files. Its errors use the names of the configuration.
func Check(s Stage) error {
	_, err := compile([]Stage{s}, nil)
	return err
}

// Delivered waits for the next sink.
func (p *Pipeline) Delivered(ctx context.Context) error {
	return logs.Delivered(ctx, p.state.Load().next)
}

// Sync implements logs.Syncer.
func (p *Pipeline) Sync() error { return logs.Sync(p.state.Load().next) }

// FindDemand implements logs.Demander.
func (p *Pipeline) FindDemand() telemetry.Demand { return logs.FindDemand(p.state.Load().next) }

// Append passes list through the stages and appends the result to the next sink.
func (p *Pipeline) Append(ctx context.Context, list []logs.Entry) error {
	for {
		rest, err := p.appendWith(ctx, p.state.Load(), list)
		if err != nil || len(rest) == 0 {
			return err
		}
		list = rest
	}
}

// appendWith processes list with the configuration st. If that is replaced while a line waits for stage.limit,
// it returns the entries after that line, because the batch may take hours at the old rate.
func (p *Pipeline) appendWith(ctx context.Context, st *pipelineState, list []logs.Entry) (rest []logs.Entry, err error) {
	if len(st.prog.steps) == 0 && p.buffer.isEmpty() && !p.live.Watched() {
		err := st.next.Append(ctx, list)
		p.flow.AddForwarded(accounting.Lines, len(list), err)
		return nil, err
	}

	w := st.prog.acquireWorkspace(ctx, st.next)
	defer w.release()
	w.state = st
	if len(st.prog.joiners) > 0 || !p.buffer.isEmpty() {
		if err := w.lockPartitions(list); err != nil {
			return nil, err
		}
		w.adoptBlocks()
	}

	committed := 0
	for i := 0; i < len(list) && w.err == nil; i++ {
		if w.isOutdated {
			rest = list[i:]
			break
		}

		w.processEntry(&list[i])
		if len(w.out) >= maxBatch || len(w.mem) >= maxMemory {
			w.flush()
			w.commitOrRollback()
			w.mem = w.mem[:0]
			if w.err == nil {
				committed = i + 1
			}
		}
	}

	w.flush()
	w.commitOrRollback()
	if w.err != nil {
		p.flow.AddForwarded(accounting.Lines, len(list)-committed, w.err)
	}
	return rest, w.err
}

// The output is flushed at these limits. The results of a single line may exceed them.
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
		w.stream = e.Stream
		w.source = w.prog.sources.get(e.Stream)
	}
	l.set = w.source.initial
	copy(l.vals, w.source.vals)
	l.extra = append(l.extra, w.source.extra...)

	if w.busy != nil {
		if p := partitionKeyOf(e); p != w.partitionKey {
			w.partitionKey = p
			w.partition = w.partitions[p]
		}
	}

	w.runSteps(l, 0)
}

// runSteps sends l through the steps, starting at index from, and adds the result to w.out.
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

// flush appends w.out to the next sink.
func (w *workspace) flush() {
	w.undated = w.undated[:0]
	if w.err != nil || len(w.out) == 0 {
		return
	}

	w.err = w.next.Append(w.ctx, w.out)
	if w.err == nil {
		w.p.flow.Add(len(w.out))
		w.counts.forwarded += int64(len(w.out))
	}

	clear(w.out)
	w.out = w.out[:0]
}

// setError aborts the Append. The first error wins.
func (w *workspace) setError(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}
