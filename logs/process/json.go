package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/jmespath-community/go-jmespath/pkg/api"
	"github.com/jmespath-community/go-jmespath/pkg/parsing"

	"github.com/divvy-collector/divvy/logs/process/extract"
	"github.com/divvy-collector/divvy/logs/process/linematch"
)

// JSON extracts values from the JSON in a line or a value. A missing field is null. If the text is
// not an object, no values are set.
type JSON struct {
	Expressions   map[string]string // JMESPath by name; "": the field with that name
	Regex         string            // matching fields are extracted under their own name
	Source        string            // "": the line
	DropMalformed bool
}

func (s JSON) declareValues(n *valueUsage) {
	n.markWritten(sortedKeys(s.Expressions)...)
	if s.Source != "" {
		n.markRead(s.Source)
	}
}

func (s JSON) compile(b *builder) error {
	if len(s.Expressions) == 0 && s.Regex == "" {
		return errors.New(`expressions is empty: name the fields to find, such as {level = ""}, or set regex`)
	}

	d := &jsonStage{
		step:          len(b.steps),
		source:        b.findSourceSlot(s.Source),
		textIndex:     len(b.readers),
		dropMalformed: s.DropMalformed,
		dropped:       b.newDropCounter("json_malformed"),
	}
	for _, name := range sortedKeys(s.Expressions) {
		if err := d.addExpression(b, name, s.Expressions[name]); err != nil {
			return err
		}
	}
	if err := d.addMatchingFields(b, s.Regex); err != nil {
		return err
	}

	b.readers = append(b.readers, d)
	b.addStep(d)
	return nil
}

// A jsonStage extracts only the fields that stages read.
type jsonStage struct {
	step          int
	source        int
	textIndex     int // in line.texts, which holds the text until a field is read
	dropMalformed bool
	dropped       dropCounter
	paths         extract.Paths
	simple        []jsonField
	computed      []computedField
	nameRegex     *linematch.Regexp // selects fields whose names are unknown at load; may be nil
}

// A jsonField is the value at a path, or at fallback if the path is missing. The two are equal
// for a field without a fallback.
type jsonField struct {
	slot, path, fallback int
	isOptional           bool // a regex selects it, so a missing field sets no value
}

// A computedField is a value that needs the JMESPath interpreter.
type computedField struct {
	slot int
	expr api.JMESPath
}

// addExpression registers an expression whose result becomes the named value.
func (s *jsonStage) addExpression(b *builder, name, expr string) error {
	slot := b.findSlot(name)
	tree, err := parsing.NewParser().Parse(orDefault(expr, name))
	path, simple := toFieldPath(tree)
	isPlainPath := err == nil && simple
	if expr == "" && !isPlainPath {
		path = []string{name}
		simple = true
		err = nil // such as user-id, which parses as a subtraction
	}
	if err != nil {
		return fmt.Errorf("expression %q for %s is not JMESPath: %w; "+
			"put names with other characters than letters, digits and underscores in double quotes", expr, name, err)
	}

	if slot == noSlot {
		return nil
	}
	if simple {
		at := s.paths.Add(path...)
		f := jsonField{slot: slot, path: at, fallback: at}
		if expr == "" { // a name such as log.level is a path, but may also be a literal key
			f.fallback = s.paths.Add(name)
		}
		s.simple = append(s.simple, f)
		return nil
	}

	compiled, err := api.Compile(expr)
	if err != nil {
		return fmt.Errorf("expression %q for %s: %w", expr, name, err)
	}
	s.computed = append(s.computed, computedField{slot, compiled})
	return nil
}

// addMatchingFields registers the fields whose names match expr.
func (s *jsonStage) addMatchingFields(b *builder, expr string) error {
	if expr == "" {
		return nil
	}
	re, err := linematch.Compile(expr)
	if err != nil {
		return fmt.Errorf("regex %q: %w", expr, err)
	}

	if b.readsAll {
		s.nameRegex = re
		return nil
	}

	for slot, name := range b.values {
		hasExpression := slices.ContainsFunc(s.simple, func(f jsonField) bool { return f.slot == slot }) ||
			slices.ContainsFunc(s.computed, func(f computedField) bool { return f.slot == slot })
		if re.MatchString(name) && !hasExpression {
			at := s.paths.Add(name)
			s.simple = append(s.simple, jsonField{slot: slot, path: at, fallback: at, isOptional: true})
		}
	}
	return nil
}

// toFieldPath returns the field names of an expression that is a plain path, such as a."b c".d.
func toFieldPath(n parsing.ASTNode) ([]string, bool) {
	switch n.NodeType {
	case parsing.ASTField:
		name, ok := n.Value.(string)
		return []string{name}, ok
	case parsing.ASTSubexpression:
		if len(n.Children) != 2 {
			return nil, false
		}
		first, ok := toFieldPath(n.Children[0])
		second, also := toFieldPath(n.Children[1])
		return append(first, second...), ok && also
	}
	return nil, false
}

func (s *jsonStage) processLine(l *line) verdict {
	t, ok := l.getText(s.source)
	if !ok {
		return nextStep
	}

	if s.dropMalformed || s.nameRegex != nil || !s.canDefer(l) {
		if !s.extractFields(l, t, false) && s.dropMalformed {
			return s.dropped.dropLine()
		}
		return nextStep
	}

	l.texts[s.textIndex] = t
	for _, f := range s.simple {
		l.vals[f.slot] = value{kind: kindDeferred, from: s.textIndex}
	}
	for _, e := range s.computed {
		l.vals[e.slot] = value{kind: kindDeferred, from: s.textIndex}
	}
	return nextStep
}

// canDefer reports whether parsing may be deferred. That requires all of the stage's values to be
// unset, because an existing value must survive if the text is not an object.
func (s *jsonStage) canDefer(l *line) bool {
	for _, f := range s.simple {
		if l.vals[f.slot].kind != kindMissing {
			return false
		}
	}
	for _, e := range s.computed {
		if l.vals[e.slot].kind != kindMissing {
			return false
		}
	}
	return true
}

// parseDeferred parses texts[i] on the first read of one of its fields.
func (l *line) parseDeferred(i int) {
	r := l.w.prog.readers[i]
	if r.extractFields(l, l.texts[i], true) {
		return
	}
	for slot := range l.vals {
		if v := &l.vals[slot]; v.kind == kindDeferred && v.from == i {
			*v = value{}
		}
	}
}

// extractFields sets values from t, and returns false if t is not an object. A deferred call skips
// the values that other stages have set in the meantime.
func (s *jsonStage) extractFields(l *line, t []byte, deferred bool) bool {
	w := l.w
	for len(w.found) < s.paths.Len() {
		w.found = append(w.found, extract.Value{})
	}
	found := w.found[:s.paths.Len()]
	if !s.paths.Find(t, found) {
		if !s.dropMalformed {
			l.countError(s.step, func() string { return "the text is not a JSON object" })
		}
		return false
	}

	shouldSet := func(slot int) bool {
		if !deferred {
			return true
		}
		return l.vals[slot].kind == kindDeferred && l.vals[slot].from == s.textIndex
	}
	for _, f := range s.simple {
		v := found[f.path]
		if v.Kind == extract.Missing {
			v = found[f.fallback]
		}

		switch {
		case !shouldSet(f.slot):
		case v.Kind != extract.Missing || !f.isOptional:
			l.vals[f.slot] = w.decodeJSONValue(v)
		case deferred:
			l.vals[f.slot] = value{}
		}
	}

	if len(s.computed) > 0 {
		var decoded any
		_ = json.Unmarshal(t, &decoded)
		for _, e := range s.computed {
			if shouldSet(e.slot) {
				if deferred {
					l.vals[e.slot] = value{}
				}
				l.evalExpression(e, decoded)
			}
		}
	}

	if s.nameRegex != nil {
		s.extractMatchingFields(l, t)
	}
	return true
}

// evalExpression sets a value to the result of an expression. If the evaluation fails, as for a
// function of a missing field, the value is unchanged.
func (l *line) evalExpression(e computedField, decoded any) {
	result, err := e.expr.Search(decoded)
	if err != nil {
		return
	}

	if s, ok := result.(string); ok {
		l.vals[e.slot] = value{kind: kindString, text: []byte(s)}
		return
	}

	raw, err := json.Marshal(result)
	if err != nil {
		return
	}
	var one extract.Paths
	at := one.Add("x")
	out := make([]extract.Value, 1)
	one.Find(append(append([]byte(`{"x":`), raw...), '}'), out)
	l.vals[e.slot] = l.w.decodeJSONValue(out[at])
}

// extractMatchingFields sets a value for each field whose name matches nameRegex.
func (s *jsonStage) extractMatchingFields(l *line, t []byte) {
	members, _ := extract.Members(nil, t)
	for _, m := range members {
		name := m.Name.Text
		if m.Name.Escaped {
			name = extract.Unescape(nil, name)
		}
		if s.nameRegex.Match(name) {
			l.setNamed(name, l.w.decodeJSONValue(m.Value))
		}
	}
}
