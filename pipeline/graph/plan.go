package graph

import (
	"maps"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A planner plans the modules of one configuration or library. They share one reporter.
type planner struct {
	*Language
	*reporter
	stack     []*Declare // being planned, the outermost first
	suggested int        // number of searches for a suggestion
}

// planModule plans a body and its declare blocks. It collects definitions first, because a block
// may use a custom component before its definition. It then adds the other blocks, resolves their
// references and sorts them.
func (p *planner) planModule(body ast.Body, parent *Module, s scope, vars ...string) *Module {
	m := &Module{
		scope:    s,
		parent:   parent,
		vars:     append(vars, "module_path"),
		byID:     map[string]*Node{},
		declares: map[string]*Declare{},
		imports:  map[string]*Node{},
		blockIDs: map[string]bool{},
		unknown:  map[string]bool{},
	}
	if parent != nil && s == templateScope {
		m.vars = append(m.vars, parent.vars...)
	}

	var blocks []*ast.BlockStmt
	for _, stmt := range body {
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			p.errorAtNode(stmt.Name, "argument %q is outside of any block; move it into the block that it belongs to",
				stmt.Name.Name)
		case *ast.BlockStmt:
			blocks = append(blocks, stmt)
			m.blockIDs[stmt.GetBlockName()+"."+stmt.Label] = true
		}
	}
	blocks = slices.DeleteFunc(blocks, func(b *ast.BlockStmt) bool { return p.addDefinition(m, b) })

	for _, d := range slices.SortedFunc(maps.Values(m.declares), bySource) {
		p.planDeclare(d)
	}
	for _, b := range blocks {
		p.addNode(m, b)
	}

	nodes := slices.SortedFunc(maps.Values(m.byID), func(a, b *Node) int { return compareBlocks(a.Block, b.Block) })
	for _, n := range nodes {
		if n.Role == Foreach {
			p.planForeach(n) // only now, because its template may refer to any node of m
		}
		p.resolveReferences(n)
	}
	p.sortNodes(m, nodes)
	return m
}

func bySource(a, b *Declare) int { return compareBlocks(a.Block, b.Block) }

// compareBlocks orders blocks by source position.
func compareBlocks(a, b *ast.BlockStmt) int {
	x, y := resolvePosition(a.NamePos), resolvePosition(b.NamePos)
	if c := strings.Compare(x.Filename, y.Filename); c != 0 {
		return c
	}
	return x.Offset - y.Offset
}

// addDefinition reports whether b is a declare or import block, and adds it to m if it is valid.
func (p *planner) addDefinition(m *Module, b *ast.BlockStmt) bool {
	name := b.GetBlockName()
	kind, isImport := p.imports[name]
	if name != "declare" && !isImport {
		return false
	}

	c := checker{p.reporter, m}
	switch {
	case !c.validateLabel(b):
	case slices.Contains(keywords, b.Label) || b.Label == "import":
		p.errorAtHeader(b, "the name %q is reserved; choose another label", b.Label)
	case m.declares[b.Label] != nil:
		p.reportDuplicate(b, m.declares[b.Label].Block)
	case m.imports[b.Label] != nil:
		p.reportDuplicate(b, m.imports[b.Label].Block)
	case isImport:
		n := &Node{Role: Import, Name: name, Label: b.Label, Block: b, Kind: kind, Module: m}
		c.checkBody(b, kind.Arguments())
		m.byID[n.ID()] = n
		m.imports[b.Label] = n
	default:
		m.declares[b.Label] = &Declare{Name: b.Label, Block: b, Scope: m}
	}
	return true
}

// reportDuplicate reports that b has the same name as other.
func (p *planner) reportDuplicate(b, other *ast.BlockStmt) {
	p.errorAtHeader(b, "%s is defined twice; the other is at %s", formatTitle(b), resolvePosition(other.NamePos))
}

// planDeclare plans the body of d, once.
func (p *planner) planDeclare(d *Declare) {
	if d.Body != nil || d.planning {
		return
	}

	d.planning = true
	p.stack = append(p.stack, d)

	before := len(p.list)
	d.Body = p.planModule(d.Block.Body, d.Scope, declareScope)
	if d.Scope.scope == libraryScope {
		d.Faults = slices.Clone(p.list[before:])
		p.list = p.list[:before]
	}

	p.stack = p.stack[:len(p.stack)-1]
	d.planning = false
}

// addNode adds b to m as a node.
func (p *planner) addNode(m *Module, b *ast.BlockStmt) {
	n := p.classifyBlock(m, b)
	if n == nil { // references to it are secondary errors
		m.unknown[strings.Trim(b.GetBlockName()+"."+b.Label, ".")] = true
		return
	}
	if other := m.byID[n.ID()]; other != nil {
		p.reportDuplicate(b, other.Block)
		return
	}

	if t := typeOf(n); t != nil {
		checker{p.reporter, m}.checkBody(b, t)
	}
	m.byID[n.ID()] = n

	if n.Role == Custom {
		p.planCustom(n)
	}
}

// classifyBlock returns a node whose role follows from the name and scope of b, or reports an error
// and returns nil. The cases are in order of precedence: a custom component never shadows a keyword
// or a global configuration block.
func (p *planner) classifyBlock(m *Module, b *ast.BlockStmt) *Node {
	name := b.GetBlockName()
	n := &Node{Name: name, Label: b.Label, Block: b, Module: m}
	kind, isKind := p.kinds[name]
	config, isConfig := p.blocks[name]

	switch {
	case m.scope == libraryScope:
		p.errorAtHeader(b, "%s is not allowed in an imported file; only declare and import blocks are", formatTitle(b))
		return nil
	case name == "argument" || name == "export":
		return p.classifyArgumentOrExport(n)
	case isConfig:
		return p.classifyConfig(n, config)
	case name == "foreach":
		n.Role = Foreach
		n.Kind = component.Kind{Name: name}
	case p.findCustom(n):
		n.Role = Custom
	case !isKind:
		p.reportUnknown(m, b)
		return nil
	default:
		if other := m.findShadowingBlock(name); other != nil {
			p.errorAtHeader(b, "%s is hidden by %s at %s; give that another label",
				name, formatTitle(other), resolvePosition(other.NamePos))
			return nil
		}
		n.Role = Component
		n.Kind = kind
	}

	if level := n.Kind.Stability; n.Role != Custom && level < p.level {
		p.errorAtHeader(b, "%s is %s; to use it, start with --stability.level=%s", name, level, level)
		return nil
	}

	mayLackLabel := n.Role == Foreach && b.Label == ""
	if !mayLackLabel && !(checker{p.reporter, m}).validateLabel(b) {
		return nil
	}
	return n
}

// classifyArgumentOrExport sets the role of an argument or export block. It returns nil on error.
func (p *planner) classifyArgumentOrExport(n *Node) *Node {
	if n.Module.scope != declareScope {
		p.errorAtHeader(n.Block, "%s is allowed in a declare block only", formatTitle(n.Block))
		return nil
	}
	if !(checker{p.reporter, n.Module}).validateLabel(n.Block) {
		return nil
	}

	n.Role = Argument
	if n.Name == "export" {
		n.Role = Export
	}
	return n
}

// classifyConfig sets the role of a global configuration block. It returns nil on error.
func (p *planner) classifyConfig(n *Node, kind component.Kind) *Node {
	switch {
	case n.Module.scope != rootScope:
		p.errorAtHeader(n.Block, "%s configures the whole collector and is not allowed in a module; move it to the top level",
			formatTitle(n.Block))
		return nil
	case n.Label != "":
		p.errorAtHeader(n.Block, "%s takes no label; remove %q", n.Name, n.Label)
		return nil
	}

	n.Role = Config
	n.Kind = kind
	return n
}

// reportUnknown reports a block whose name is not defined in m.
func (p *planner) reportUnknown(m *Module, b *ast.BlockStmt) {
	name := b.GetBlockName()
	namespace, rest, _ := strings.Cut(name, ".")
	hint := p.suggestName(name, func() []string {
		names := slices.Concat(p.listBlockNames(), p.omitted)
		for s := m; s != nil; s = s.parent {
			names = slices.AppendSeq(names, maps.Keys(s.declares))
		}
		return names
	})

	switch {
	case name == "prometheus.exporter.cloudwatch", name == "prometheus.exporter.mongodb":
		p.errorAtHeader(b, "this build lacks %s; the build divvy-full has it", name)
	case slices.Contains(p.omitted, name):
		p.errorAtHeader(b, "this build lacks %s; the standard build, divvy, has it", name)
	case hint != "":
		p.errorAtHeader(b, "unknown component %q%s", name, hint)
	case !strings.Contains(name, "."):
		p.errorAtHeader(b, "unknown block %q; the name of a component has a dot, as in prometheus.scrape", name)
	case namespace == "module":
		p.errorAtHeader(b,
			"%s was a component of Grafana Agent; write import.%s, and use the components that the module declares",
			name, rest)
	case !slices.Contains(alloyNamespaces, namespace):
		p.errorAtHeader(b, "unknown component %q; if a module declares it, import that with the label %q", name, namespace)
	default:
		p.reportUnsupported(b)
	}
}

// maxSuggestions limits the searches for a suggestion, each of which compares a name with all
// others. More unknown names than this are not typos.
const maxSuggestions = 100

// suggestName is like didYouMean, but limited by maxSuggestions.
func (p *planner) suggestName(name string, candidates func() []string) string {
	p.suggested++
	if p.suggested > maxSuggestions {
		return ""
	}
	return didYouMean(name, candidates())
}

// findCustom finds the declare or import block for n's name. "add" is a declare block of this or an
// enclosing module. "math.add" is one in the library imported with the label "math"; its existence
// is checked once the library is loaded.
func (p *planner) findCustom(n *Node) bool {
	label, declare := Split(n.Name)
	for s := n.Module; s != nil; s = s.parent {
		if label == "" && s.declares[declare] != nil {
			n.Declare = s.declares[declare]
			return true
		}
		if label != "" && s.imports[label] != nil && !strings.Contains(declare, ".") {
			n.From = s.imports[label]
			n.addDependency(n.From)
			return true
		}
	}
	return false
}

// findShadowingBlock returns the declare or import block whose label shadows the namespace of the
// built-in component name, or nil.
func (m *Module) findShadowingBlock(name string) *ast.BlockStmt {
	first, _, _ := strings.Cut(name, ".")
	for s := m; s != nil; s = s.parent {
		if d := s.declares[first]; d != nil {
			return d.Block
		}
		if i := s.imports[first]; i != nil {
			return i.Block
		}
	}
	return nil
}

// planCustom plans the definition of n and checks n's arguments. n depends on the outer nodes that
// the definition uses.
func (p *planner) planCustom(n *Node) {
	if n.Declare == nil {
		return
	}
	if n.Declare.planning {
		n.Unsound = true
		p.reportRecursion(n)
		return
	}

	p.planDeclare(n.Declare)
	for _, o := range n.Declare.Body.Outer {
		n.addDependency(o)
	}
	p.list.Merge(CheckCall(n.Block, n.Declare.Body))
}

// reportRecursion reports that n instantiates a declare block that n is part of.
func (p *planner) reportRecursion(n *Node) {
	var path []string
	for _, d := range p.stack[slices.Index(p.stack, n.Declare):] {
		path = append(path, d.Name)
	}
	path = append(path, n.Declare.Name)

	p.errorAtHeader(n.Block, "declare %q contains itself: %s; remove this block",
		n.Declare.Name, strings.Join(path, " → "))
}

// planForeach plans the template of n.
func (p *planner) planForeach(n *Node) {
	var template *ast.BlockStmt
	for _, stmt := range n.Block.Body {
		if b, ok := stmt.(*ast.BlockStmt); ok && b.GetBlockName() == "template" {
			template = b
		}
	}
	expr := findAttribute(n.Block, "var")
	if template == nil || expr == nil {
		return // reported by the checker
	}

	name, _ := Value(expr, nil)
	v, ok := name.(string)
	if !ok || !isConstant(expr) {
		p.errorAtNode(expr, "var is the name by which the template refers to an item; write it as a string")
		return
	}

	n.Template = p.planModule(template.Body, n.Module, templateScope, v)
	for _, o := range n.Template.Outer {
		n.addDependency(o)
	}
}

// addDependency records that n is evaluated after o. If o belongs to an enclosing module, the node
// that instantiates n's module depends on o too, so o is added to Outer of each module in between.
func (n *Node) addDependency(o *Node) {
	for m := n.Module; m != o.Module; m = m.parent {
		if m == nil {
			return
		}
		if !slices.Contains(m.Outer, o) {
			m.Outer = append(m.Outer, o)
		}
	}

	if !slices.Contains(n.After, o) {
		n.After = append(n.After, o)
	}
}
