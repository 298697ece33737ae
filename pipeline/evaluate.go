package pipeline

import (
	"reflect"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// An Evaluated component has arguments, but is not built.
type Evaluated struct {
	ID          string
	Kind        component.Kind
	Fingerprint string // see Fingerprints
	Arguments   any    // nil if they depend on a value that is missing
	Missing     string // the error that such a value causes

	// Wiring is set instead of Arguments, if possible. It has only forward_to and output.
	Wiring any
}

// Evaluate is like Validate, and calls export for each component in dependency order. The result is
// used as the exports of the component; nil means empty exports.
func Evaluate(cfg Config, sources map[string][]byte, export func(Evaluated) any) error {
	_, err := checkSources(cfg, sources, export)
	return err
}

// exportEvaluated passes a component of a dry run to the caller of Evaluate.
func (s *stage) exportEvaluated(n *node, args any, ds diag.Diagnostics) {
	if s.export == nil || n.Role != graph.Component {
		return
	}

	e := Evaluated{ID: n.id, Kind: n.Kind, Fingerprint: computeFingerprint(n), Arguments: args}
	if len(ds) > 0 {
		e.Arguments = nil
		e.Missing = ds[0].Message
		e.Wiring = s.evaluator.evaluateWiring(n)
	}
	n.inst.exports = s.export(e)
}

// evaluateWiring returns a struct with the arguments that list the receivers of n, or nil.
func (e evaluator) evaluateWiring(n *node) any {
	fields := listWiringFields(n.Kind.Arguments())
	if len(fields) == 0 {
		return nil
	}

	block := *n.Block
	block.Body = slices.DeleteFunc(slices.Clone(block.Body), func(stmt ast.Stmt) bool {
		if inner, ok := stmt.(*ast.BlockStmt); ok {
			return !isWiring(inner.GetBlockName())
		}
		attribute, ok := stmt.(*ast.AttributeStmt)
		return !ok || !isWiring(attribute.Name.Name)
	})

	wiring, _ := graph.Decode(&block, reflect.StructOf(fields), e.buildScope(n))
	return wiring
}

func isWiring(name string) bool { return name == "forward_to" || name == "output" }

func listWiringFields(t reflect.Type) (fields []reflect.StructField) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}

	for field := range t.Fields() {
		name, flags, _ := strings.Cut(field.Tag.Get("alloy"), ",")
		if flags == "squash" {
			fields = append(fields, listWiringFields(field.Type)...)
		} else if isWiring(name) {
			fields = append(fields, reflect.StructField{Name: field.Name, Type: field.Type, Tag: field.Tag})
		}
	}
	return fields
}
