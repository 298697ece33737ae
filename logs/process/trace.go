package process

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A trace shows the effect of each stage on a line, for live debugging:
//
//	{job="shop"} {"level":"info","msg":"hi"}
//	  1 stage.json: level="info" msg="hi"
//	  2 stage.labels: +{level="info"}
//	  3 stage.drop, 4 stage.timestamp: no change
//	  5 stage.output: line: hi
//	=> {job="shop", level="info"} hi
//
// While there is a watcher, lines run through the tracing program. It has the same stages and state
// as the main program, but also extracts values that no stage reads. Watching therefore affects
// only speed, and has no cost once it has ended.
type trace struct {
	rows     []traceRow
	audience audience
	released []*trace // of the lines that stages have passed on meanwhile
}

// An audience receives the rows of a trace.
type audience interface{ Publish(rows ...string) }

// publish sends t to its watchers, followed by the traces of the lines that it has released.
func (t *trace) publish() {
	t.audience.Publish(t.formatRows()...)
	for _, next := range t.released {
		next.publish()
	}
}

// A traceRow is one row of a trace. A line that a stage creates from other lines has its own trace.
type traceRow struct {
	depth int
	stage string // "": the row is not about a stage
	text  string // the stage's changes; "": none
}

// isUnchangedStage reports whether r is about a stage at the given depth that changed nothing.
func (r traceRow) isUnchangedStage(depth int) bool {
	return r.stage != "" && r.text == "" && r.depth == depth
}

// runTraced replaces runSteps during live debugging. A line that is not sampled takes the normal
// path.
func (w *workspace) runTraced(l *line, from int) {
	outer := w.trace
	if outer != nil { // a stage has released l while it processes another line
		outer.addNote(2*w.depth, "passes on %s %s", l.set.stream.Labels, abbreviateText(l.entry.Line, maxShownLine))
		w.trace = nil
		defer func() { w.trace = outer }()
	}

	to := w.p.live.SelectAudience()
	if to == nil {
		w.tracing = false
		w.runSteps(l, from)
		w.tracing = true
		return
	}

	w.trace = &trace{audience: to}
	w.trace.addNote(2*w.depth, "%s %s", l.set.stream.Labels, l.entry.Line)
	w.traceSteps(l, from)
	if outer == nil {
		w.trace.publish()
	} else {
		outer.released = append(outer.released, w.trace)
	}
	w.trace = nil
}

// traceSteps sends l through the steps and records the effect of each.
func (w *workspace) traceSteps(l *line, from int) {
	s := w.trace
	depth := 2 * w.depth
	first := l.snapshot()

	w.counts.steps[from].entered++
	for i := from; i < len(w.prog.steps); {
		step := &w.prog.steps[i]
		ref := w.prog.stageRefs[i]
		before := l.snapshot()
		at := len(s.rows)
		s.rows = append(s.rows, traceRow{depth: depth + 1, stage: ref.String()})

		counts := &w.counts.steps[i]
		errors := counts.errors
		hits := counts.hits
		verdict := step.processLine(l)
		switch {
		case w.err != nil:
			s.rows[at].text = w.err.Error()
			return
		case verdict == nextStep:
			changes := l.describeChanges(&before) // parses deferred JSON, which may count an error
			if counts.errors > errors {
				s.rows[at].text = strings.TrimSuffix("error: "+counts.failure.Error+"; "+changes, "; ")
			} else {
				s.rows[at].text = w.prog.describeEffect(i, &before, changes, counts.hits > hits)
			}
			i++
		case verdict == skipNested:
			s.rows[at].text = "the line does not match"
			i = step.after
		default:
			if verdict == discard {
				counts.dropped++
			} else {
				counts.consumed++
			}
			s.rows[at].text = describeOutcome(ref.stage, len(s.rows) > at+1)
			return
		}
	}

	w.addOutput(l)
	if l.set == first.set && l.describeChanges(&first) == "" {
		s.addNote(depth, "=> unchanged")
		return
	}
	s.addNote(depth, "=> %s %s", l.set.stream.Labels, l.entry.Line)
}

// addNote adds a row that is not about a stage.
func (t *trace) addNote(depth int, format string, args ...any) {
	t.rows = append(t.rows, traceRow{depth: depth, text: fmt.Sprintf(format, args...)})
}

// formatRows returns the trace as text. Consecutive stages without changes share a row.
func (t *trace) formatRows() (out []string) {
	unchanged := ""
	for i, r := range t.rows {
		indent := strings.Repeat("  ", r.depth-t.rows[0].depth)
		switch {
		case r.stage == "":
			out = append(out, indent+r.text)
		case r.text != "":
			out = append(out, indent+r.stage+": "+r.text)
		case i+1 < len(t.rows) && t.rows[i+1].isUnchangedStage(r.depth):
			unchanged += r.stage + ", "
		default:
			out = append(out, indent+unchanged+r.stage+": no change")
			unchanged = ""
		}
	}
	return out
}

// How many bytes of a text are shown in the row of a stage.
const (
	maxShownValue = 200
	maxShownLine  = 2000
)

// abbreviateText returns up to limit bytes of text, followed by the number of omitted bytes.
func abbreviateText(text []byte, limit int) string {
	if len(text) <= limit {
		return string(text)
	}
	return fmt.Sprintf("%s … and %d more bytes", strings.ToValidUTF8(string(text[:limit]), ""), len(text)-limit)
}

// snapshot returns a copy of the current state of l.
func (l *line) snapshot() line {
	p := line{w: l.w, entry: l.entry, set: l.set, vals: make([]value, len(l.vals)), extra: slices.Clone(l.extra)}
	for slot := range l.vals {
		p.vals[slot] = *l.getValue(slot)
	}
	return p
}

// describeChanges describes how l differs from before.
func (l *line) describeChanges(before *line) string {
	var out []string
	for slot := range l.vals {
		out = appendValueChange(out, l.w.prog.values[slot], before.vals[slot], *l.getValue(slot))
	}
	for _, e := range l.extra {
		old := value{}
		if i := slices.IndexFunc(before.extra, func(b namedValue) bool { return b.name == e.name }); i >= 0 {
			old = before.extra[i].value
		}
		out = appendValueChange(out, e.name, old, e.value)
	}

	out = appendLabelChanges(out, before.entry.Meta, l.entry.Meta, "metadata ")
	out = appendLabelChanges(out, before.set.stream.Labels, l.set.stream.Labels, "")

	if before.entry.Time != l.entry.Time {
		out = append(out, "time: "+time.Unix(0, l.entry.Time).UTC().Format(time.RFC3339Nano))
	}
	if string(before.entry.Line) != string(l.entry.Line) {
		out = append(out, "line: "+abbreviateText(l.entry.Line, maxShownLine))
	}
	return strings.Join(out, " ")
}

// appendValueChange appends a description of the change from a to b, if they differ.
func appendValueChange(out []string, name string, a, b value) []string {
	switch {
	case a.kind == b.kind && string(a.text) == string(b.text):
		return out
	case b.kind == kindMissing:
		return append(out, "-"+name)
	case b.kind == kindNull:
		return append(out, name+"=null")
	case b.kind == kindString:
		return append(out, fmt.Sprintf("%s=%q", name, abbreviateText(b.text, maxShownValue)))
	}
	return append(out, name+"="+string(b.text))
}

// appendLabelChanges appends the labels that were removed, added or changed.
func appendLabelChanges(out []string, a, b telemetry.Labels, prefix string) []string {
	a.Range(func(l labels.Label) {
		if !b.Has(l.Name) {
			out = append(out, "-"+prefix+l.Name)
		}
	})
	b.Range(func(l labels.Label) {
		if a.Get(l.Name) != l.Value {
			out = append(out, "+"+prefix+labels.FromStrings(l.Name, l.Value).String())
		}
	})
	return out
}
