package redact

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// Functions such as string.format and encoding.to_json turn a secret into an ordinary string. Configurations
// rely on that, so the type of the result stays, and its text is masked instead. The same holds for all
// strings that further functions derive from it.

// A Tracker finds the strings that functions derive from secrets. It is not safe for concurrent use.
type Tracker struct {
	set     *Set
	found   findings        // since the last Commit
	parts   map[string]bool // derived strings that are too short to mask, but may be joined; likewise
	wrapped map[string]any  // the results of Wrap
}

// NewTracker returns a Tracker that adds to s.
func (s *Set) NewTracker() *Tracker {
	return &Tracker{set: s, parts: map[string]bool{}, wrapped: map[string]any{}}
}

// errSecretInput replaces the error of a function, which may quote any part of its input.
var errSecretInput = errors.New("failed; the reason is hidden because an argument contains a secret")

// Wrap returns a replacement for a function or namespace of the standard library, whose results are tracked.
func (t *Tracker) Wrap(name string, value any) any {
	if t.wrapped[name] == nil {
		t.wrapped[name] = t.wrapValue(name, value)
	}
	return t.wrapped[name]
}

func (t *Tracker) wrapValue(name string, value any) any {
	if namespace, ok := value.(map[string]any); ok {
		wrapped := map[string]any{}
		for name, member := range namespace {
			wrapped[name] = t.wrapValue(name, member)
		}
		return wrapped
	}

	// The functions with a named type, such as coalesce and array.concat, only select values.
	f := reflect.ValueOf(value)
	if f.Kind() != reflect.Func || f.Type().Name() != "" || name == "nonsensitive" {
		return value
	}
	return t.wrapFunction(f)
}

// wrapFunction wraps a function that returns a value, and optionally an error.
func (t *Tracker) wrapFunction(f reflect.Value) any {
	call := f.Call
	if f.Type().IsVariadic() {
		call = f.CallSlice
	}

	return reflect.MakeFunc(f.Type(), func(args []reflect.Value) []reflect.Value {
		isSecret := t.trackArguments(args) // first, because the function may change them
		results := call(args)

		switch {
		case !isSecret:
		case len(results) == 2 && !results[1].IsNil():
			results[1] = reflect.ValueOf(new(errSecretInput)).Elem()
		default:
			visitStrings(results[0], t.addResult)
		}
		return results
	}).Interface()
}

func (t *Tracker) addResult(text string, _ bool) {
	t.found.addLiteral(text)
	if text != "" && len(text) < minLength {
		t.parts[text] = true
	}
}

// trackArguments records the secrets in args, and reports whether args have a secret or a derived string.
func (t *Tracker) trackArguments(args []reflect.Value) (hasSecret bool) {
	for _, arg := range args {
		visitStrings(arg, func(text string, isSecret bool) {
			if isSecret && text != "" {
				t.found.addSecret(text)
				hasSecret = true
			}

			isDerived := t.parts[text] || containsAny(text, t.found.secrets) || t.set.IsDerived(text)
			hasSecret = hasSecret || isDerived
		})
	}
	return hasSecret
}

// visitStrings calls visit for the strings and secrets in v, which may be a list or an object.
func visitStrings(v reflect.Value, visit func(text string, isSecret bool)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		visitStrings(v.Elem(), visit)
	case reflect.String:
		visit(v.String(), v.Type() == reflect.TypeFor[alloytypes.Secret]())
	case reflect.Struct:
		if content, ok := reflect.TypeAssert[alloytypes.OptionalSecret](v); ok {
			visit(content.Value, content.IsSecret)
		}
	case reflect.Slice, reflect.Map:
		if decoded, ok := reflect.TypeAssert[[]byte](v); ok {
			visit(string(decoded), false)
			return
		}
		for _, element := range v.Seq2() {
			visitStrings(element, visit)
		}
	}
}

// AddLabels records the secret labels that node spells out, as in {"__param_token" = "…"}. evaluate
// returns the value of an expression, or nil. The labels of discovered targets are not recorded, since
// there may be very many, and their owners could mask any text.
func (t *Tracker) AddLabels(node ast.Node, evaluate func(ast.Expr) any) {
	ast.Walk(labelVisitor(func(value ast.Expr) {
		visitStrings(reflect.ValueOf(evaluate(value)), func(text string, _ bool) { t.found.addSecret(text) })
	}), node)
}

// A labelVisitor is called for the value of each secret label in an object.
type labelVisitor func(value ast.Expr)

// Visit implements ast.Visitor.
func (visit labelVisitor) Visit(node ast.Node) ast.Visitor {
	if object, ok := node.(*ast.ObjectExpr); ok {
		for _, field := range object.Fields {
			if strings.HasPrefix(field.Name.Name, model.ParamLabelPrefix) && status.SecretName(field.Name.Name) {
				visit(field.Value)
			}
		}
	}
	return visit
}

// Commit makes the strings that were derived since the last call secrets of the block with the given ID.
func (t *Tracker) Commit(id string) {
	derived := slices.Compact(slices.Sorted(slices.Values(t.found.secrets)))
	t.found = findings{}
	clear(t.parts)
	if t.set == nil || len(derived) == 0 {
		return
	}

	s := t.set
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.derived[id].endsWith(derived) {
		s.derived[id] = s.derived[id].add(derived)
		s.matcher = nil
	}
}

// IsDerived reports whether text contains a string that a function has derived from a secret.
func (s *Set) IsDerived(text string) bool {
	if s == nil {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	for _, h := range s.derived {
		if slices.ContainsFunc(h, func(derived []string) bool { return containsAny(text, derived) }) {
			return true
		}
	}
	return false
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// addDerivedLocked adds the derived strings to secrets. They are the values of ordinary arguments, so a word is
// exempt only if it is part of an ID. The caller must hold mu.
func (s *Set) addDerivedLocked(secrets map[string]bool) {
	if len(s.derived) == 0 {
		return
	}

	var ids findings
	for id := range s.components {
		ids.addWords(id)
	}

	for _, h := range s.derived {
		for _, text := range slices.Concat(h...) {
			if !slices.Contains(ids.words, text) {
				secrets[text] = true
			}
		}
	}
}
