package convert

import (
	"fmt"
	"slices"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
	"go.yaml.in/yaml/v3"
)

// An omission is a part of the source to remove because of an error: a setting of the file, a job
// or an endpoint, or else the whole rule or block that contains the error. A partial rule would
// have a different meaning.
type omission struct {
	pos     token.Position
	message string
	levels  int // number of nested elements to remove, from the innermost outwards
}

// Omit makes the next conversion omit the settings that errs refer to, with a note for each. If a
// position is reported again, the enclosing element is omitted too.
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

// applyOmissions removes the omitted settings from the file with the given root.
func (w *writer) applyOmissions(root *yaml.Node, all []omission) {
	file, _ := w.lines.findFile(root.Line)
	for _, o := range all {
		if o.pos.Filename == file.name {
			w.notes = append(w.notes, w.applyOmission(root, file, o))
		}
	}
}

// applyOmission removes one omission in file from the tree below root, and returns its note.
func (w *writer) applyOmission(root *yaml.Node, file sourceFile, o omission) Note {
	p := pruner{omission: o, lines: w.lines, results: map[*yaml.Node]int{}}
	p.pruneNode(root, "", 0)

	note := Note{Line: file.lineOffset + o.pos.Line, Text: o.message}
	if p.removed != "" {
		note.Text += "; left out: " + p.removed
	}
	return note
}

// A pruner removes one omission from a YAML tree.
type pruner struct {
	omission
	lines   sourceLines
	results map[*yaml.Node]int // cached results of pruneNode, because merged nodes occur several times
	removed string             // description of the removed element
}

// The entries of freeFormSettings have user-defined names, and can be removed individually.
// Removing one of essentialSettings also removes its parent, which is meaningless without it.
var (
	freeFormSettings  = []string{"external_labels", "labels", "params", "headers", "receivers", "processors", "exporters"}
	essentialSettings = []string{"job_name", "url"}
)

// pruneNode removes the omission from n, the value of the setting name, which is nested in depth
// mappings. It returns the number of enclosing elements that must be removed too.
func (p *pruner) pruneNode(n *yaml.Node, name string, depth int) (outerLevels int) {
	if outerLevels, done := p.results[n]; done {
		return outerLevels
	}

	size := 1
	if n.Kind == yaml.MappingNode {
		size = 2
		depth++
	}

	var rest []*yaml.Node
	for part := range slices.Chunk(n.Content, size) {
		key := part[0]
		value := part[len(part)-1]
		description := fmt.Sprintf("an item of %s", name)
		below := depth
		if size == 2 {
			description = key.Value
			name = key.Value
		}
		if slices.Contains(freeFormSettings, name) {
			below = 0
		}

		levels := p.pruneNode(value, name, below)
		if levels == 0 && (p.isErrorNode(key) || p.isErrorNode(value)) {
			levels = p.levels + countLevelsToBlock(n, key, depth)
		}
		if levels == 1 {
			p.removed = description
			continue
		}

		rest = append(rest, part...)
		outerLevels = max(outerLevels, levels-1)
	}

	n.Content = rest
	p.results[n] = outerLevels
	return outerLevels
}

// isErrorNode reports whether n is the leaf at the position of the error.
func (p *pruner) isErrorNode(n *yaml.Node) bool {
	from, _ := p.lines.locateNode(n)
	return len(n.Content) == 0 && from == p.pos
}

// countLevelsToBlock returns the number of levels from the element of n that starts with first to
// its enclosing rule or block.
func countLevelsToBlock(n, first *yaml.Node, depth int) int {
	isEssential := depth == 2 && slices.Contains(essentialSettings, first.Value)
	isInBlock := depth > 2 || isEssential
	switch {
	case n.Kind == yaml.MappingNode && isInBlock:
		return 1
	case n.Kind == yaml.SequenceNode && depth > 2 && first.Kind == yaml.ScalarNode:
		return 2
	}
	return 0
}
