package templates

import (
	"slices"
	"text/template"
	"text/template/parse"
)

// collectNames returns the names of the values that a template may read. all is true if the
// template uses the whole map, so that it may read any value.
func collectNames(t *template.Template) (names []string, all bool) {
	r := &nameCollector{}
	for _, t := range t.Templates() {
		if t.Tree != nil {
			r.visitList(t.Root, true)
		}
	}
	slices.Sort(r.names)
	return slices.Compact(r.names), r.all
}

// A nameCollector collects the names that a template reads. The parameter top is true where dot is
// the map of values. The bodies of range and with rebind dot, but not $.
type nameCollector struct {
	names []string
	all   bool
}

func (r *nameCollector) visitList(l *parse.ListNode, top bool) {
	if l == nil {
		return
	}
	for _, n := range l.Nodes {
		r.visitNode(n, top)
	}
}

func (r *nameCollector) visitNode(n parse.Node, top bool) {
	switch n := n.(type) {
	case *parse.ActionNode:
		r.visitPipe(n.Pipe, top)
	case *parse.TemplateNode:
		r.visitPipe(n.Pipe, top)
	case *parse.IfNode:
		r.visitBranch(&n.BranchNode, top, top)
	case *parse.RangeNode:
		r.visitBranch(&n.BranchNode, top, false)
	case *parse.WithNode:
		r.visitBranch(&n.BranchNode, top, false)
	}
}

// visitBranch visits an if, range or with node. body is the value of top inside its body.
func (r *nameCollector) visitBranch(n *parse.BranchNode, top, body bool) {
	r.visitPipe(n.Pipe, top)
	r.visitList(n.List, body)
	r.visitList(n.ElseList, top)
}

func (r *nameCollector) visitPipe(p *parse.PipeNode, top bool) {
	if p == nil {
		return
	}
	for _, c := range p.Cmds {
		for _, a := range c.Args {
			r.visitArgument(a, top)
		}
	}
}

func (r *nameCollector) visitArgument(n parse.Node, top bool) {
	switch n := n.(type) {
	case *parse.DotNode:
		r.all = r.all || top
	case *parse.FieldNode:
		r.names = append(r.names, n.Ident[0])
	case *parse.VariableNode:
		if n.Ident[0] != "$" {
			return
		}
		if len(n.Ident) == 1 {
			r.all = true
			return
		}
		r.names = append(r.names, n.Ident[1])
	case *parse.ChainNode:
		r.names = append(r.names, n.Field...)
		r.visitArgument(n.Node, top)
	case *parse.PipeNode:
		r.visitPipe(n, top)
	}
}
