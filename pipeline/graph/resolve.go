package graph

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// resolveReferences sets n.Refs and adds the dependencies of n.
func (p *planner) resolveReferences(n *Node) {
	b := n.Block
	if n.Role == Foreach {
		b = Without(b, "template")
	}

	seen := map[string]bool{}
	for _, c := range findSelectors(b.Body) {
		ref, ok := p.resolveSelector(n, c)
		if !ok || ref.To == nil {
			continue
		}

		n.addDependency(ref.To)
		if !seen[c.String()] {
			n.Refs = append(n.Refs, ref)
		}
		seen[c.String()] = true
	}
}

// resolveSelector finds the node that c refers to in an expression of from. Variables and standard
// library names resolve to a Ref without a node.
func (p *planner) resolveSelector(from *Node, c selector) (Ref, bool) {
	m := from.Module
	if slices.Contains(m.vars, c.names[0]) {
		return Ref{}, true
	}

	for s := m; s != nil; s = s.parent {
		if ref, ok := s.findRef(c); ok {
			return ref, p.checkExport(ref, c)
		}
		if s.scope != templateScope {
			break
		}
	}

	if c.isStdlib() {
		from.addFunction(c.names[0])
		return Ref{}, p.checkFunction(c) && p.checkStability(c)
	}

	if m.refersToUnknownBlock(c) {
		p.errorAt(c.start, c.end, "%q does not exist, since the component is unknown", c)
		p.list[len(p.list)-1].Value = secondaryError
		return Ref{}, false
	}
	if id := m.parent.findBlockID(c); id != "" {
		p.errorAt(c.start, c.end, "%s is outside this declare block; add an argument block, and pass %s to it", id, c)
		return Ref{}, false
	}

	p.errorAt(c.start, c.end, "%q does not exist%s", c, p.suggestReference(from, c))
	return Ref{}, false
}

// findRef returns the reference to the node of m that c selects.
func (m *Module) findRef(c selector) (Ref, bool) {
	for i := 1; i <= len(c.names); i++ {
		if n := m.byID[strings.Join(c.names[:i], ".")]; n != nil {
			return Ref{To: n, Path: c.names[i:]}, true
		}
	}
	return Ref{}, false
}

// findBlockID returns the ID of the block that c selects in m or a module around it, or "".
func (m *Module) findBlockID(c selector) string {
	for s := m; s != nil; s = s.parent {
		for i := range c.names {
			if id := strings.Join(c.names[:i+1], "."); s.blockIDs[id] {
				return id
			}
		}
	}
	return ""
}

// checkFunction reports whether the standard library has the name c, and adds a diagnostic if not.
// An evaluation would find that too, but it may have to wait for a variable or an export.
func (p *planner) checkFunction(c selector) bool {
	namespace := c.findNamespaceWithout()
	if namespace == nil {
		return true
	}

	hint := didYouMean(c.names[1], slices.Collect(maps.Keys(namespace)))
	p.errorAt(c.start, c.end, "%s has no function %q%s", c.names[0], c.names[1], hint)
	return false
}

// refersToUnknownBlock reports whether c refers to an invalid block that has been reported.
func (m *Module) refersToUnknownBlock(c selector) bool {
	for s := m; s != nil; s = s.parent {
		for i := range c.names {
			if s.unknown[strings.Join(c.names[:i+1], ".")] {
				return true
			}
		}
		if s.scope != templateScope {
			break
		}
	}
	return false
}

// checkStability reports whether the stability level permits the standard library name c, and adds
// a diagnostic if not.
func (p *planner) checkStability(c selector) bool {
	if !stdlib.IsStdlibExperimental(c.String()) || p.level == component.Experimental {
		return true
	}
	p.errorAt(c.start, c.end, "%s is experimental; to use it, start with --stability.level=experimental", c)
	return false
}

// suggestReference returns a hint for the unresolved selector c in an expression of from.
func (p *planner) suggestReference(from *Node, c selector) string {
	const form = "; name a component as <component>.<label>.<export>"
	if literal, known := literalSpellings[strings.ToLower(c.String())]; known {
		return "; write " + literal
	}

	p.suggested++
	if p.suggested > maxSuggestions {
		return ""
	}

	ids := from.listReferableIDs()
	for i := len(c.names); i > 0; i-- {
		name := strings.Join(c.names[:i], ".")
		if hint := didYouMean(name, ids); hint != "" {
			return hint
		}
		if _, isKind := p.kinds[name]; isKind && i < len(c.names) {
			return p.suggestLabels(name, c.names[i], ids)
		}
	}
	return cmp.Or(didYouMean(c.names[0], commonFunctions), form)
}

// commonFunctions are names at the top of the standard library, which has no list of them.
var commonFunctions = strings.Fields("array coalesce concat constants convert encoding format json_path string")

// literalSpellings maps the spellings of other languages to true, false and null.
var literalSpellings = map[string]string{
	"true": "true", "yes": "true", "on": "true",
	"false": "false", "no": "false", "off": "false",
	"nil": "null", "none": "null",
}

// suggestLabels returns a hint for an unknown label that lists the components of that type in ids.
func (p *planner) suggestLabels(kind, label string, ids []string) string {
	var labels []string
	for _, id := range ids {
		if l, ok := strings.CutPrefix(id, kind+"."); ok && !strings.Contains(l, ".") {
			labels = append(labels, l)
		}
	}
	slices.Sort(labels)

	const maxListed = 5
	switch {
	case len(labels) == 0:
		return fmt.Sprintf("; add %s %q { … }", kind, label)
	case len(labels) > maxListed:
		return fmt.Sprintf("; there are %d others, such as %s.%s", len(labels), kind, labels[0])
	}
	return "; there is " + kind + "." + strings.Join(labels, ", "+kind+".")
}

// listReferableIDs returns the IDs of the nodes that n could refer to instead.
func (n *Node) listReferableIDs() (ids []string) {
	for s := n.Module; s != nil; s = s.parent {
		for id, o := range s.byID {
			hasExports := o.Role == Component && o.Kind.Exports != nil
			isReferable := hasExports || o.Role == Custom || o.Role == Argument
			if isReferable && o != n {
				ids = append(ids, id)
			}
		}
		if s.scope != templateScope {
			break
		}
	}
	return ids
}

// checkExport reports whether ref refers to an existing export, and adds a diagnostic if not.
func (p *planner) checkExport(ref Ref, c selector) bool {
	var names []string
	switch n := ref.To; n.Role {
	case Component:
		s, known := schemaOf(n.Kind.Exports)
		if !known {
			p.errorAt(c.start, c.end, "%s exports nothing that can be referred to", n.ID())
			return false
		}
		names = s.names()
	case Argument:
		names = []string{"value"}
	case Custom:
		if n.Declare == nil || n.Declare.Body == nil {
			return true // the import is not loaded yet, or an error has been reported
		}
		names = n.Declare.Body.listExportNames()
	default:
		p.errorAt(c.start, c.end, "%s exports nothing that can be referred to", n.ID())
		return false
	}

	if len(ref.Path) == 0 || slices.Contains(names, ref.Path[0]) {
		return true
	}

	slices.Sort(names)
	hint := didYouMean(ref.Path[0], names)
	if hint == "" {
		hint = "; it exports " + strings.Join(names, ", ")
	}
	if len(names) == 0 {
		hint = ""
	}

	p.errorAt(c.start, c.end, "%s has no export %q%s", ref.To.ID(), ref.Path[0], hint)
	return false
}

// CheckCall checks b, an instance of a custom component, against the argument blocks in body.
func CheckCall(b *ast.BlockStmt, body *Module) diag.Diagnostics {
	var p reporter
	required := map[string]bool{} // has a key for every argument
	for _, n := range body.byID {
		if n.Role == Argument {
			optional, _ := Value(orFalse(findAttribute(n.Block, "optional")), nil)
			required[n.Label] = optional != true
		}
	}

	seen := map[string]bool{}
	for _, stmt := range b.Body {
		switch stmt := stmt.(type) {
		case *ast.BlockStmt:
			p.errorAtHeader(stmt, "unknown block %q; a module takes arguments only", stmt.GetBlockName())
		case *ast.AttributeStmt:
			name := stmt.Name.Name
			if _, known := required[name]; !known {
				names := slices.Collect(maps.Keys(required))
				p.errorAtNode(stmt.Name, "unknown argument %q%s", name, didYouMean(name, names))
				seen[findNearest(name, names)] = true // not missing, but misspelt
			} else if seen[name] {
				p.errorAtNode(stmt.Name, "argument %q is given twice; remove one", name)
			}
			seen[name] = true
		}
	}

	for _, name := range slices.Sorted(maps.Keys(required)) {
		if required[name] && !seen[name] {
			p.errorAtHeader(b, "%s needs the argument %q; add %s = …", formatTitle(b), name, name)
		}
	}
	return p.list
}

// orFalse returns expr, or an empty list if expr is nil.
func orFalse(expr ast.Expr) ast.Expr {
	if expr == nil {
		return &ast.ArrayExpr{}
	}
	return expr
}
