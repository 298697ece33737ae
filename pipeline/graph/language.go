package graph

import (
	"maps"
	"reflect"
	"slices"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A Language defines the available block types. It is immutable and safe for concurrent use.
type Language struct {
	kinds   map[string]component.Kind
	imports map[string]component.Kind
	blocks  map[string]component.Kind
	omitted []string
	level   component.Stability
}

// Words lists the block types of a Language.
type Words struct {
	Kinds   []component.Kind    // components
	Imports []component.Kind    // import blocks; named import.…
	Blocks  []component.Kind    // global configuration blocks; only Name and Arguments are used
	Omitted []string            // blocks of the standard build that this build lacks
	Level   component.Stability // minimum stability level
}

// NewLanguage returns a Language with the block types in w.
func NewLanguage(w Words) *Language {
	index := func(kinds []component.Kind) map[string]component.Kind {
		byName := make(map[string]component.Kind, len(kinds))
		for _, k := range kinds {
			byName[k.Name] = k
		}
		return byName
	}

	return &Language{
		kinds:   index(w.Kinds),
		imports: index(w.Imports),
		blocks:  index(w.Blocks),
		omitted: w.Omitted,
		level:   w.Level,
	}
}

// Arguments of the blocks that the language itself defines.
type (
	// ForeachArguments are the arguments of a foreach block, without the template.
	ForeachArguments struct {
		Collection    []any  `alloy:"collection,attr"`
		Var           string `alloy:"var,attr"`
		ID            string `alloy:"id,attr,optional"`
		HashStringID  bool   `alloy:"hash_string_id,attr,optional"`
		EnableMetrics bool   `alloy:"enable_metrics,attr,optional"`
	}

	// ArgumentArguments are the arguments of an argument block.
	ArgumentArguments struct {
		Optional bool   `alloy:"optional,attr,optional"`
		Default  any    `alloy:"default,attr,optional"`
		Comment  string `alloy:"comment,attr,optional"`
	}

	foreachBlock struct {
		Arguments ForeachArguments `alloy:",squash"`
		Template  map[string]any   `alloy:"template,block"`
	}

	exportBlock struct {
		Value any `alloy:"value,attr"`
	}
)

// keywords are the blocks that the language itself defines.
var keywords = []string{"declare", "argument", "export", "foreach"}

// Root plans a whole configuration. The Module is valid only if no diagnostic is an error.
func (l *Language) Root(body ast.Body) (*Module, diag.Diagnostics) {
	return l.planBody(body, rootScope)
}

// Library plans an imported file, which has declare and import blocks only.
func (l *Language) Library(body ast.Body) (*Module, diag.Diagnostics) {
	return l.planBody(body, libraryScope)
}

func (l *Language) planBody(body ast.Body, s scope) (*Module, diag.Diagnostics) {
	p := &planner{Language: l, reporter: &reporter{}}
	m := p.planModule(body, nil, s)
	return m, Sort(p.list)
}

// listBlockNames returns every name that a block may have, for suggestions.
func (l *Language) listBlockNames() []string {
	all := slices.Clone(keywords)
	for _, m := range []map[string]component.Kind{l.kinds, l.imports, l.blocks} {
		all = slices.AppendSeq(all, maps.Keys(m))
	}
	return all
}

// findAttribute returns the expression of an argument of b, or nil.
func findAttribute(b *ast.BlockStmt, name string) ast.Expr {
	for _, stmt := range b.Body {
		if a, ok := stmt.(*ast.AttributeStmt); ok && a.Name.Name == name {
			return a.Value
		}
	}
	return nil
}

// Without returns b without its nested blocks called name.
func Without(b *ast.BlockStmt, name string) *ast.BlockStmt {
	out := *b
	out.Body = slices.Clone(b.Body)
	out.Body = slices.DeleteFunc(out.Body, func(s ast.Stmt) bool {
		inner, ok := s.(*ast.BlockStmt)
		return ok && inner.GetBlockName() == name
	})
	return &out
}

// typeOf returns the type that a node's block is checked against, or nil.
func typeOf(n *Node) reflect.Type {
	switch n.Role {
	case Component, Config, Import:
		return n.Kind.Arguments()
	case Argument:
		return reflect.TypeFor[ArgumentArguments]()
	case Export:
		return reflect.TypeFor[exportBlock]()
	case Foreach:
		return reflect.TypeFor[foreachBlock]()
	default:
		return nil
	}
}
