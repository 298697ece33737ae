package convert

import (
	"fmt"
	"slices"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
	"go.yaml.in/yaml/v3"
)

// An omission is what a mistake is about: a setting of the whole file, of a job or of a
// receiver, or else the rule or block that the mistake is in. Half a rule would mean something
// else.
type omission struct {
	pos     token.Position
	message string
	levels  int // more than 1: so many, each around the one before
}

// Omit has the next conversion leave out what mistakes of this one are about, with a note for
// each. If a place is blamed once more, then also what is around it.
func (s *Source) Omit(errs diag.Diagnostics) {
	seen := map[token.Position]bool{}
	for _, d := range errs {
		if seen[d.StartPos] {
			continue
		}
		seen[d.StartPos] = true
		i := slices.IndexFunc(s.omitted, func(o omission) bool { return o.pos == d.StartPos })
		if i < 0 {
			s.omitted = append(s.omitted, omission{pos: d.StartPos, message: d.Message, levels: 1})
		} else {
			s.omitted[i].levels++
		}
	}
}

// applyOmissions takes out of a file what is to be left out.
func (w *writer) applyOmissions(root *yaml.Node, all []omission) {
	file, _ := w.lines.findFile(root.Line)
	for _, o := range all {
		if o.pos.Filename != file.name {
			continue
		}
		c := pruner{omission: o, lines: w.lines, results: map[*yaml.Node]int{}}
		c.pruneNode(root, "", 0)
		if c.removed != "" {
			o.message += "; left out: " + c.removed
		}
		w.notes = append(w.notes, Note{Line: file.lineOffset + o.pos.Line, Text: o.message})
	}
}

// A pruner takes one omission out of a tree.
type pruner struct {
	omission
	lines   sourceLines
	results map[*yaml.Node]int // what cut returned, since merged settings are there several times
	removed string             // was taken out
}

// Mappings whose names are not settings: each can go by itself. And settings without which what
// they are in means nothing.
var (
	freeFormSettings  = []string{"external_labels", "labels", "params", "headers", "receivers", "processors", "exporters"}
	essentialSettings = []string{"job_name", "url"}
)

// pruneNode takes the omission out of n, which is the value of the setting called name, and below so
// many mappings. It returns how many parts around n have to go, too.
func (c *pruner) pruneNode(n *yaml.Node, name string, depth int) (outerLevels int) {
	if outerLevels, done := c.results[n]; done {
		return outerLevels
	}
	size := 1
	if n.Kind == yaml.MappingNode {
		size, depth = 2, depth+1
	}
	var rest []*yaml.Node
	for part := range slices.Chunk(n.Content, size) {
		key, value := part[0], part[len(part)-1]
		description, below := fmt.Sprintf("an item of %s", name), depth
		if size == 2 {
			description, name = key.Value, key.Value
		}
		if slices.Contains(freeFormSettings, name) {
			below = 0
		}
		levels := c.pruneNode(value, name, below)
		if levels == 0 && (c.isErrorNode(key) || c.isErrorNode(value)) {
			levels = c.levels + countLevelsToBlock(n, key, depth)
		}
		if levels == 1 {
			c.removed = description
			continue
		}
		rest = append(rest, part...)
		outerLevels = max(outerLevels, levels-1)
	}
	n.Content = rest
	c.results[n] = outerLevels
	return outerLevels
}

// isErrorNode reports whether the mistake is at n, which has no parts.
func (c *pruner) isErrorNode(n *yaml.Node) bool {
	from, _ := c.lines.locateNode(n)
	return len(n.Content) == 0 && from == c.pos
}

// countLevelsToBlock returns how many parts there are from a part of n, which begins with first, to the
// rule or block that it is in.
func countLevelsToBlock(n, first *yaml.Node, depth int) int {
	switch {
	case n.Kind == yaml.MappingNode && (depth > 2 || depth == 2 && slices.Contains(essentialSettings, first.Value)):
		return 1
	case n.Kind == yaml.SequenceNode && depth > 2 && first.Kind == yaml.ScalarNode:
		return 2
	}
	return 0
}
