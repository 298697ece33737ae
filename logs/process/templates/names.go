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

func (nc *nameCollector) visitList(l *parse.ListNode, top bool) {
	if l == nil {
		return
	}
	for _, n := range l.Nodes {
		nc.visitNode(n, top)
	}
}

func (nc *nameCollector) visitNode(n parse.Node, top bool) {
	switch n := n.(type) {
	case *parse.ActionNode:
		nc.visitPipe(n.Pipe, top)
	case *parse.TemplateNode:
		nc.visitPipe(n.Pipe, top)
	case *parse.IfNode:
		nc.visitBranch(&n.BranchNode, top, top)
	case *parse.RangeNode:
		nc.visitBranch(&n.BranchNode, top, false)
	case *parse.WithNode:
		nc.visitBranch(&n.BranchNode, top, false)
	}
}

// visitBranch visits an if, range or with node. body is the value of top inside its body.
func (nc *nameCollector) visitBranch(n *parse.BranchNode, top, body bool) {
	nc.visitPipe(n.Pipe, top)
	nc.visitList(n.List, body)
	nc.visitList(n.ElseList, top)
}

func (nc *nameCollector) visitPipe(p *parse.PipeNode, top bool) {
	if p == nil {
		return
	}
	for _, c := range p.Cmds {
		for _, a := range c.Args {
			nc.visitArgument(a, top)
		}
	}
}

func (nc *nameCollector) visitArgument(n parse.Node, top bool) {
	switch n := n.(type) {
	case *parse.DotNode:
		nc.all = nc.all || top
	case *parse.FieldNode:
		nc.names = append(nc.names, n.Ident[0])
	case *parse.VariableNode:
		if n.Ident[0] != "$" {
			return
		}
		if len(n.Ident) == 1 {
			nc.all = true
			return
		}
		nc.names = append(nc.names, n.Ident[1])
	case *parse.ChainNode:
		nc.names = append(nc.names, n.Field...)
		nc.visitArgument(n.Node, top)
	case *parse.PipeNode:
		nc.visitPipe(n, top)
	}
}
