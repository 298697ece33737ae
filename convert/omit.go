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
	place   token.Position
	message string
	parts   int // more than 1: so many, each around the one before
}

// Omit has the next conversion leave out what mistakes of this one are about, with a note for
// each. If a place is blamed once more, then also what is around it.
func (s *Source) Omit(mistakes diag.Diagnostics) {
	blamed := map[token.Position]bool{}
	for _, d := range mistakes {
		if blamed[d.StartPos] {
			continue
		}
		blamed[d.StartPos] = true
		i := slices.IndexFunc(s.omitted, func(o omission) bool { return o.place == d.StartPos })
		if i < 0 {
			s.omitted = append(s.omitted, omission{place: d.StartPos, message: d.Message, parts: 1})
		} else {
			s.omitted[i].parts++
		}
	}
}

// omit takes out of a file what is to be left out.
func (w *writer) omit(root *yaml.Node, all []omission) {
	file, _ := w.lines.file(root.Line)
	for _, o := range all {
		if o.place.Filename != file.name {
			continue
		}
		c := cutter{omission: o, lines: w.lines, more: map[*yaml.Node]int{}}
		c.cut(root, "", 0)
		if c.what != "" {
			o.message += "; left out: " + c.what
		}
		w.notes = append(w.notes, Note{Line: file.before + o.place.Line, Text: o.message})
	}
}

// A cutter takes one omission out of a tree.
type cutter struct {
	omission
	lines lines
	more  map[*yaml.Node]int // what cut returned, since merged settings are there several times
	what  string             // was taken out
}

// Mappings whose names are not settings: each can go by itself. And settings without which what
// they are in means nothing.
var (
	freeNames = []string{"external_labels", "labels", "params", "headers", "receivers", "processors", "exporters"}
	essential = []string{"job_name", "url"}
)

// cut takes the omission out of n, which is the value of the setting called name, and below so
// many mappings. It returns how many parts around n have to go, too.
func (c *cutter) cut(n *yaml.Node, name string, depth int) (more int) {
	if more, done := c.more[n]; done {
		return more
	}
	size := 1
	if n.Kind == yaml.MappingNode {
		size, depth = 2, depth+1
	}
	var rest []*yaml.Node
	for part := range slices.Chunk(n.Content, size) {
		key, value := part[0], part[len(part)-1]
		what, below := fmt.Sprintf("an item of %s", name), depth
		if size == 2 {
			what, name = key.Value, key.Value
		}
		if slices.Contains(freeNames, name) {
			below = 0
		}
		parts := c.cut(value, name, below)
		if parts == 0 && (c.at(key) || c.at(value)) {
			parts = c.parts + blockAround(n, key, depth)
		}
		if parts == 1 {
			c.what = what
			continue
		}
		rest = append(rest, part...)
		more = max(more, parts-1)
	}
	n.Content = rest
	c.more[n] = more
	return more
}

// at reports whether the mistake is at n, which has no parts.
func (c *cutter) at(n *yaml.Node) bool {
	from, _ := c.lines.span(n)
	return len(n.Content) == 0 && from == c.place
}

// blockAround returns how many parts there are from a part of n, which begins with first, to the
// rule or block that it is in.
func blockAround(n, first *yaml.Node, depth int) int {
	switch {
	case n.Kind == yaml.MappingNode && (depth > 2 || depth == 2 && slices.Contains(essential, first.Value)):
		return 1
	case n.Kind == yaml.SequenceNode && depth > 2 && first.Kind == yaml.ScalarNode:
		return 2
	}
	return 0
}
