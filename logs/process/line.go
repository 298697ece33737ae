package process

import (
	"bytes"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process/extract"
)

// A line is an entry that is being processed, with its extracted values.
type line struct {
	w     *workspace
	entry logs.Entry   // keeps the stream of the source until the last step is done
	set   *labelSet    // the current labels
	vals  []value      // by slot
	texts [][]byte     // JSON texts whose parsing is deferred
	extra []namedValue // values whose names were not known at load
	masks maskSet

	undated *timestampHistory // set if no line of the stream has had a parsed timestamp yet
}

type valueKind uint8

const (
	kindMissing valueKind = iota // the value does not exist
	kindNull                     // the value exists, but has no text
	kindString
	kindNumber
	kindBool
	kindDeferred // a field of texts[value.from], which is not parsed yet
)

// A value is data that a stage extracted from a line, or one of the line's initial labels.
type value struct {
	kind valueKind
	from int // for kindDeferred
	text []byte
}

type namedValue struct {
	name string
	value
}

// getValue returns the value in slot, parsing deferred JSON if necessary.
func (l *line) getValue(slot int) *value {
	v := &l.vals[slot]
	if v.kind == kindDeferred {
		l.parseDeferred(v.from)
	}
	return v
}

// getText returns the text of a value or of the line, or false if the value is missing or null.
func (l *line) getText(slot int) ([]byte, bool) {
	if slot == lineSlot {
		return l.entry.Line, true
	}
	v := l.getValue(slot)
	return v.text, v.kind > kindNull
}

// setValue sets the value in slot. It ignores noSlot.
func (l *line) setValue(slot int, v value) {
	if slot >= 0 {
		l.vals[slot] = v
	}
}

// setText sets a value, or the line.
func (l *line) setText(slot int, t []byte) {
	if slot == lineSlot {
		l.entry.Line = t
		return
	}
	l.setValue(slot, value{kind: kindString, text: t})
}

// findValue returns a value by its name.
func (l *line) findValue(name []byte) (v value, slot int) {
	if slot, ok := l.w.prog.slots[string(name)]; ok {
		return *l.getValue(slot), slot
	}

	for _, e := range l.extra {
		if e.name == string(name) {
			return e.value, noSlot
		}
	}
	return value{}, noSlot
}

// setNamed sets a value by name, if a stage may read it.
func (l *line) setNamed(name []byte, v value) {
	if slot, ok := l.w.prog.slots[string(name)]; ok {
		l.vals[slot] = v
		return
	}

	if !l.w.prog.readsAll {
		return
	}

	for i := range l.extra {
		if l.extra[i].name == string(name) {
			l.extra[i].value = v
			return
		}
	}
	l.extra = append(l.extra, namedValue{string(name), v})
}

// copyLabelsToValues sets a value for each current label that a stage may read.
func (l *line) copyLabelsToValues() {
	w := l.w
	l.set.stream.Labels.Range(func(label labels.Label) {
		if _, isRead := w.prog.slots[label.Name]; !isRead && !w.prog.readsAll {
			return
		}

		from := len(w.mem)
		w.mem = append(w.mem, label.Value...)
		l.setNamed([]byte(label.Name), value{kind: kindString, text: w.textSince(from)})
	})
}

// decodeJSONValue converts a JSON field to a value. Numbers are written without an exponent, and
// objects and arrays become strings.
func (w *workspace) decodeJSONValue(v extract.Value) value {
	from := len(w.mem)
	switch v.Kind {
	case extract.Missing, extract.Null:
		return value{kind: kindNull}
	case extract.String:
		if !v.Escaped {
			return value{kind: kindString, text: v.Text}
		}
		w.mem = extract.Unescape(w.mem, v.Text)
		return value{kind: kindString, text: w.textSince(from)}
	case extract.Bool:
		return value{kind: kindBool, text: v.Text}
	case extract.Number:
		if !bytes.ContainsAny(v.Text, ".eE") {
			return value{kind: kindNumber, text: v.Text}
		}
		w.mem = extract.Decimal(w.mem, v.Text)
		return value{kind: kindNumber, text: w.textSince(from)}
	}

	w.mem = extract.Compact(w.mem, v.Text)
	return value{kind: kindString, text: w.textSince(from)}
}

// openCopy opens a new line as a copy of l. The caller must call closeLine.
func (l *line) openCopy() *line {
	c := l.w.openLine()
	c.entry = l.entry
	c.set = l.set
	copy(c.vals, l.vals)
	copy(c.texts, l.texts)
	c.extra = append(c.extra, l.extra...)
	c.masks = l.masks.clone()
	return c
}
