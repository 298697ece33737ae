package process

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A story tells people who watch what became of a line, stage by stage:
//
//	{job="shop"} {"level":"info","msg":"hi"}
//	  1 stage.json: level="info" msg="hi"
//	  2 stage.labels: +{level="info"}
//	  3 stage.drop, 4 stage.timestamp: no change
//	  5 stage.output: line: hi
//	=> {job="shop", level="info"} hi
//
// While somebody watches, lines take the program that explains the usual one: it has the
// same stages, which remember the same things, but it also finds values that nobody reads.
// So watching changes nothing but speed, and costs nothing when it has ended.
type story struct{ rows []row }

// A row is one row of a story. A line that a stage makes of others has its own story.
type row struct {
	depth int
	stage string // "": the row is not about a stage
	text  string // what the stage has changed; "": nothing
}

// follow is run while people watch. A line of which nobody is told takes the usual way.
func (w *work) follow(l *line, from int) {
	if outer := w.story; outer != nil { // a stage has released l while it processes another line
		outer.note(2*w.depth, "passes on %s %s", l.set.stream.Labels, short(l.entry.Line, shownLine))
		w.story = nil
		defer func() { w.story = outer }()
	}
	to := w.p.live.Ask()
	if to == nil {
		w.tells = false
		w.run(l, from)
		w.tells = true
		return
	}
	w.story = &story{}
	w.story.note(2*w.depth, "%s %s", l.set.stream.Labels, l.entry.Line)
	w.walk(l, from)
	to.Say(w.story.lines()...)
	w.story = nil
}

// walk sends l through the steps and notes what each of them does.
func (w *work) walk(l *line, from int) {
	s, depth, first := w.story, 2*w.depth, l.picture()
	w.tally.steps[from].entered++
	for i := from; i < len(w.prog.steps); {
		step, place := &w.prog.steps[i], w.prog.places[i]
		before, at := l.picture(), len(s.rows)
		s.rows = append(s.rows, row{depth: depth + 1, stage: place.String()})
		tally := &w.tally.steps[i]
		errors := tally.errors
		verdict := step.do(l)
		switch {
		case w.err != nil:
			s.rows[at].text = w.err.Error()
			return
		case verdict == next:
			if s.rows[at].text = l.changes(&before); tally.errors > errors {
				s.rows[at].text = strings.TrimSuffix("error: "+tally.failure.Error+"; "+s.rows[at].text, "; ")
			}
			i++
		case verdict == skip:
			s.rows[at].text = "the line does not match"
			i = step.after
		default:
			if verdict == discard {
				tally.dropped++
			} else {
				tally.gone++
			}
			s.rows[at].text = fate(place.stage, len(s.rows) > at+1)
			return
		}
	}
	w.leave(l)
	if l.set == first.set && l.changes(&first) == "" {
		s.note(depth, "=> unchanged")
		return
	}
	s.note(depth, "=> %s %s", l.set.stream.Labels, l.entry.Line)
}

// note adds a row that is not about a stage.
func (s *story) note(depth int, format string, args ...any) {
	s.rows = append(s.rows, row{depth: depth, text: fmt.Sprintf(format, args...)})
}

// lines returns the story as text. Neighbours that have changed nothing share a row.
func (s *story) lines() (out []string) {
	idle := ""
	for i, r := range s.rows {
		indent := strings.Repeat("  ", r.depth-s.rows[0].depth)
		switch {
		case r.stage == "":
			out = append(out, indent+r.text)
		case r.text != "":
			out = append(out, indent+r.stage+": "+r.text)
		case i+1 < len(s.rows) && s.rows[i+1].stage != "" && s.rows[i+1].text == "" && s.rows[i+1].depth == r.depth:
			idle += r.stage + ", "
		default:
			out = append(out, indent+idle+r.stage+": no change")
			idle = ""
		}
	}
	return out
}

// How many bytes of a text are shown in the row of a stage.
const (
	shownValue = 200
	shownLine  = 2000
)

// short returns text that is not too long.
func short(text []byte, most int) string {
	if len(text) <= most {
		return string(text)
	}
	return fmt.Sprintf("%s … and %d more bytes", strings.ToValidUTF8(string(text[:most]), ""), len(text)-most)
}

// picture returns l as it is now.
func (l *line) picture() line {
	p := line{entry: l.entry, set: l.set, vals: make([]value, len(l.vals)), extra: slices.Clone(l.extra)}
	for slot := range l.vals {
		p.vals[slot] = *l.get(slot)
	}
	return p
}

// changes says in what l differs from before.
func (l *line) changes(before *line) string {
	var out []string
	for slot := range l.vals {
		out = valueChange(out, l.w.prog.values[slot], before.vals[slot], *l.get(slot))
	}
	for _, e := range l.extra {
		old := value{}
		if i := slices.IndexFunc(before.extra, func(b named) bool { return b.name == e.name }); i >= 0 {
			old = before.extra[i].value
		}
		out = valueChange(out, e.name, old, e.value)
	}
	out = labelChanges(out, before.entry.Meta, l.entry.Meta, "metadata ")
	out = labelChanges(out, before.set.stream.Labels, l.set.stream.Labels, "")
	if a, b := before.entry.Time, l.entry.Time; a != b {
		out = append(out, "time: "+time.Unix(0, b).UTC().Format(time.RFC3339Nano))
	}
	if string(before.entry.Line) != string(l.entry.Line) {
		out = append(out, "line: "+short(l.entry.Line, shownLine))
	}
	return strings.Join(out, " ")
}

// valueChange appends what became of a value, if it has changed.
func valueChange(out []string, name string, a, b value) []string {
	switch {
	case a.kind == b.kind && string(a.text) == string(b.text):
		return out
	case b.kind == missing:
		return append(out, "-"+name)
	case b.kind == null:
		return append(out, name+"=null")
	case b.kind == text:
		return append(out, fmt.Sprintf("%s=%q", name, short(b.text, shownValue)))
	}
	return append(out, name+"="+string(b.text))
}

// labelChanges appends the labels that went and came.
func labelChanges(out []string, a, b telemetry.Labels, what string) []string {
	a.Range(func(l labels.Label) {
		if !b.Has(l.Name) {
			out = append(out, "-"+what+l.Name)
		}
	})
	b.Range(func(l labels.Label) {
		if a.Get(l.Name) != l.Value {
			out = append(out, "+"+what+labels.FromStrings(l.Name, l.Value).String())
		}
	})
	return out
}
