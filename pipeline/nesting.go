package pipeline

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// maxModuleDepth ends a recursion that passes through custom components.
const maxModuleDepth = 64

// A nesting is the path from the root to the module that is being staged.
type nesting struct {
	depth   int
	imports []openImport
	endless bool // a cycle was reported; following the other paths could take exponential time
}

// An openImport is a library whose own imports are being staged.
type openImport struct {
	name string
	hash [sha256.Size]byte
}

// stageModule stages f, which n instantiates, unless the modules recurse infinitely.
func (s *stage) stageModule(n *node, f *frame) {
	switch {
	case s.nesting.endless:
		s.markFailed(n)
	case s.nesting.depth == maxModuleDepth:
		s.nesting.endless = true
		s.reportErrors(graph.At(n.Block, "%s: modules are nested more than %d levels deep; a module must not use itself",
			n.ID(), maxModuleDepth))
	default:
		n.children = []*frame{f}
		s.nesting.depth++
		s.stageNodes(f)
		s.nesting.depth--
	}
}

// stageLibrary is like stageModule for the library that n imports, and also names an import cycle.
func (s *stage) stageLibrary(n *node, f *frame, content importContent) {
	this := openImport{strings.Join(sortedNames(content.files), ", "), Hash(content.files)}
	open := s.nesting.imports

	if first := slices.Index(open, this); first >= 0 && !s.nesting.endless {
		var cycle []string
		for _, i := range open[first:] {
			cycle = append(cycle, i.name)
		}

		s.nesting.endless = true
		s.reportErrors(graph.At(n.Block, "%s: the imports form a cycle: %s -> %s; remove one of them",
			n.ID(), strings.Join(cycle, " -> "), this.name))
	}

	s.nesting.imports = append(open, this)
	s.stageModule(n, f)
	s.nesting.imports = open
}
