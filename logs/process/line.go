package process

import (
	"bytes"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process/fields"
)

// A line is an entry on its way through the stages, with the values that were found.
type line struct {
	w     *workspace
	entry logs.Entry   // its stream is that of the source, until the line leaves
	set   *labelSet    // the labels that it has now
	vals  []value      // by number
	texts [][]byte     // JSON of which fields are read when somebody asks
	extra []namedValue // values whose names were not known at load

	undated *timestampHistory // of its stream, which has no line with a time yet; nil: it has one
}

// valueKind is what a value is.
type valueKind uint8

const (
	kindMissing valueKind = iota // there is none
	kindNull                     // there is one that says nothing
	kindString
	kindNumber
	kindBool
	kindDeferred // a field of texts[value.from] that nobody has asked for yet
)

// A value is something that a stage found in a line, or a label that the line came with.
type value struct {
	kind valueKind
	from int // for later
	text []byte
}

// namedValue is a value with its name.
type namedValue struct {
	name string
	value
}

// getValue returns the value with that number.
func (l *line) getValue(slot int) *value {
	v := &l.vals[slot]
	if v.kind == kindDeferred {
		l.parseDeferred(v.from)
	}
	return v
}

// getText returns the text of a value, or of the line. false: there is none.
func (l *line) getText(slot int) ([]byte, bool) {
	if slot == lineSlot {
		return l.entry.Line, true
	}
	v := l.getValue(slot)
	return v.text, v.kind > kindNull
}

// set sets the value with that number, unless it is nobody's.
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

// setNamed sets a value by its name, if somebody may read it.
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

// decodeJSONValue returns the value of a field, as others read it: numbers have no exponent, and
// objects and lists are text.
func (w *workspace) decodeJSONValue(v fields.Value) value {
	from := len(w.mem)
	switch v.Kind {
	case fields.Missing, fields.Null:
		return value{kind: kindNull}
	case fields.String:
		if !v.Escaped {
			return value{kind: kindString, text: v.Text}
		}
		w.mem = fields.Unescape(w.mem, v.Text)
		return value{kind: kindString, text: w.textSince(from)}
	case fields.Bool:
		return value{kind: kindBool, text: v.Text}
	case fields.Number:
		if !bytes.ContainsAny(v.Text, ".eE") {
			return value{kind: kindNumber, text: v.Text}
		}
		w.mem = fields.Decimal(w.mem, v.Text)
		return value{kind: kindNumber, text: w.textSince(from)}
	}
	w.mem = fields.Compact(w.mem, v.Text)
	return value{kind: kindString, text: w.textSince(from)}
}

// openCopy returns another line that begins as a copy of l. The caller closes it.
func (l *line) openCopy() *line {
	c := l.w.openLine()
	c.entry, c.set = l.entry, l.set
	copy(c.vals, l.vals)
	copy(c.texts, l.texts)
	c.extra = append(c.extra, l.extra...)
	return c
}
