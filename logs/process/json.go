package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jmespath-community/go-jmespath/pkg/api"
	"github.com/jmespath-community/go-jmespath/pkg/parsing"

	"github.com/divvy-collector/divvy/logs/process/fields"
	"github.com/divvy-collector/divvy/logs/process/regex"
)

// JSON finds values in a line of JSON, or in a value. A field that is missing is null. If
// the text is not an object, nothing is found.
type JSON struct {
	Expressions   map[string]string // JMESPath by name; "": the field with that name
	Regex         string            // names of fields that are values under their own name
	Source        string            // "": the line
	DropMalformed bool
}

func (s JSON) names(n *names) {
	n.writes(sorted(s.Expressions)...)
	if s.Source != "" {
		n.reads(s.Source)
	}
}

func (s JSON) compile(b *builder) error {
	if len(s.Expressions) == 0 && s.Regex == "" {
		return errors.New(`expressions is empty: name the fields to find, such as {level = ""}, or set regex`)
	}
	d := &readJSON{step: len(b.steps), source: b.source(s.Source), text: len(b.readers), drop: s.DropMalformed, dropped: b.dropper("json_malformed")}
	for _, name := range sorted(s.Expressions) {
		if err := d.add(b, name, s.Expressions[name]); err != nil {
			return err
		}
	}
	if err := d.addAll(b, s.Regex); err != nil {
		return err
	}
	b.readers = append(b.readers, d)
	b.add(d)
	return nil
}

// readJSON finds the fields that somebody reads.
type readJSON struct {
	step    int
	source  int
	text    int // number of the text that is kept until somebody asks
	drop    bool
	dropped dropper
	paths   fields.Paths
	simple  []field
	hard    []expression
	others  *regex.Regexp // names to find that are not known; nil: none
}

// A field is the value at a path, or at fallback if the path is missing. The two are equal
// for a field without a fallback.
type field struct{ slot, path, fallback int }

// expression is a value that has to be worked out.
type expression struct {
	slot int
	expr api.JMESPath
}

// add asks for the value of an expression.
func (r *readJSON) add(b *builder, name, expr string) error {
	slot := b.slot(name)
	tree, err := parsing.NewParser().Parse(or(expr, name))
	path, simple := pathOf(tree)
	if expr == "" && (err != nil || !simple) {
		path, simple, err = []string{name}, true, nil // such as user-id, which is a difference
	}
	if err != nil {
		return fmt.Errorf("expression %q for %s is not JMESPath: %w; put names with other characters than letters, digits and underscores in double quotes", expr, name, err)
	}
	if slot == nobody {
		return nil
	}
	if simple {
		at := r.paths.Add(path...)
		f := field{slot, at, at}
		if expr == "" { // a name such as log.level is a path, but may also be a literal key
			f.fallback = r.paths.Add(name)
		}
		r.simple = append(r.simple, f)
		return nil
	}
	compiled, err := api.Compile(expr)
	if err != nil {
		return fmt.Errorf("expression %q for %s: %w", expr, name, err)
	}
	r.hard = append(r.hard, expression{slot, compiled})
	return nil
}

// addAll asks for the fields whose names match.
func (r *readJSON) addAll(b *builder, expr string) error {
	if expr == "" {
		return nil
	}
	re, err := regex.Compile(expr)
	if err != nil {
		return fmt.Errorf("regex %q: %w", expr, err)
	}
	if b.all {
		r.others = re
		return nil
	}
	for slot, name := range b.values {
		if re.MatchString(name) && !slices.ContainsFunc(r.simple, func(f field) bool { return f.slot == slot }) {
			at := r.paths.Add(name)
			r.simple = append(r.simple, field{slot, at, at})
		}
	}
	return nil
}

// pathOf returns the names of an expression that has nothing else, as in a."b c".d.
func pathOf(n parsing.ASTNode) ([]string, bool) {
	switch n.NodeType {
	case parsing.ASTField:
		name, ok := n.Value.(string)
		return []string{name}, ok
	case parsing.ASTSubexpression:
		if len(n.Children) != 2 {
			return nil, false
		}
		first, ok := pathOf(n.Children[0])
		second, also := pathOf(n.Children[1])
		return append(first, second...), ok && also
	}
	return nil, false
}

func (r *readJSON) do(l *line) verdict {
	t, ok := l.text(r.source)
	if !ok {
		return next
	}
	if r.drop || r.others != nil || !r.free(l) {
		if !r.read(l, t, false) && r.drop {
			return r.dropped.drop()
		}
		return next
	}
	l.texts[r.text] = t
	for _, f := range r.simple {
		l.vals[f.slot] = value{kind: later, from: r.text}
	}
	for _, e := range r.hard {
		l.vals[e.slot] = value{kind: later, from: r.text}
	}
	return next
}

// free reports whether the fields may be read later: no value is there already, which
// would stay if the text is not an object.
func (r *readJSON) free(l *line) bool {
	for _, f := range r.simple {
		if l.vals[f.slot].kind != missing {
			return false
		}
	}
	for _, e := range r.hard {
		if l.vals[e.slot].kind != missing {
			return false
		}
	}
	return true
}

// read reads the fields of texts[i], which somebody asks for.
func (l *line) read(i int) {
	r := l.w.prog.readers[i]
	if r.read(l, l.texts[i], true) {
		return
	}
	for slot := range l.vals {
		if v := &l.vals[slot]; v.kind == later && v.from == i {
			*v = value{}
		}
	}
}

// read sets the values that t has; false: it is not an object. If it is late, those count
// that nobody has set since.
func (r *readJSON) read(l *line, t []byte, late bool) bool {
	w := l.w
	for len(w.found) < r.paths.Len() {
		w.found = append(w.found, fields.Value{})
	}
	found := w.found[:r.paths.Len()]
	if !r.paths.Find(t, found) {
		if !r.drop {
			l.countError(r.step, func() string { return "the text is not a JSON object" })
		}
		return false
	}
	due := func(slot int) bool { return !late || l.vals[slot].kind == later && l.vals[slot].from == r.text }
	for _, f := range r.simple {
		if due(f.slot) {
			v := found[f.path]
			if v.Kind == fields.Missing {
				v = found[f.fallback]
			}
			l.vals[f.slot] = w.json(v)
		}
	}
	if len(r.hard) > 0 {
		var decoded any
		_ = json.Unmarshal(t, &decoded)
		for _, e := range r.hard {
			if due(e.slot) {
				if late {
					l.vals[e.slot] = value{}
				}
				l.calculated(e, decoded)
			}
		}
	}
	if r.others != nil {
		r.readOthers(l, t)
	}
	return true
}

// calculated sets the value of an expression. One that cannot be worked out, as a function
// of something that is missing, sets nothing.
func (l *line) calculated(e expression, decoded any) {
	result, err := e.expr.Search(decoded)
	if err != nil {
		return
	}
	if s, ok := result.(string); ok {
		l.vals[e.slot] = value{kind: text, text: []byte(s)}
		return
	}
	raw, err := json.Marshal(result)
	if err != nil {
		return
	}
	var one fields.Paths
	at := one.Add("x")
	out := make([]fields.Value, 1)
	one.Find(append(append([]byte(`{"x":`), raw...), '}'), out)
	l.vals[e.slot] = l.w.json(out[at])
}

// readOthers sets the fields whose names match.
func (r *readJSON) readOthers(l *line, t []byte) {
	members, _ := fields.Members(nil, t)
	for _, m := range members {
		name := m.Name.Text
		if m.Name.Escaped {
			name = fields.Unescape(nil, name)
		}
		if r.others.Match(name) {
			l.setNamed(name, l.w.json(m.Value))
		}
	}
}
