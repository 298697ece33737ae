package assist

import (
	"strings"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A module holds the names that one body of blocks defines. It resolves them like a graph.Module,
// which needs a file without syntax errors, and omits the blocks that have other errors.
type module struct {
	kind     moduleKind
	parent   *module // the enclosing module; for a file its folder, or nil
	variable string  // of a template

	blocks   []*outline.Statement          // the values of byID, in the order of the text
	byID     map[string]*outline.Statement // all blocks except the definitions
	declares map[string]*outline.Statement // by label
	imports  map[string]*outline.Statement // by label

	duplicates int // blocks whose name an earlier one has
}

type moduleKind uint8

const (
	fileModule moduleKind = iota // the top level of one file or of several
	declareModule
	templateModule
)

// newModule returns the module that consists of the bodies of some blocks.
func newModule(kind moduleKind, owners ...*outline.Statement) *module {
	m := &module{
		kind:     kind,
		byID:     map[string]*outline.Statement{},
		declares: map[string]*outline.Statement{},
		imports:  map[string]*outline.Statement{},
	}

	for _, owner := range owners {
		for _, s := range owner.Body {
			if s.HasBody {
				m.addBlock(s)
			}
		}
	}
	return m
}

// mergeFiles returns the module of the top-level blocks of some files.
func mergeFiles(files []*outline.File) *module {
	roots := make([]*outline.Statement, len(files))
	for i, f := range files {
		roots[i] = f.Root
	}
	return newModule(fileModule, roots...)
}

func (m *module) addBlock(b *outline.Statement) {
	switch {
	case isDeclare(b):
		m.tryAdd(m.declares, b.Label.Text, b)
	case isImport(b):
		m.tryAdd(m.imports, b.Label.Text, b)
	default:
		if m.tryAdd(m.byID, b.ID(), b) {
			m.blocks = append(m.blocks, b)
		}
	}
}

// tryAdd adds b to an index, unless its name is a duplicate.
func (m *module) tryAdd(index map[string]*outline.Statement, name string, b *outline.Statement) bool {
	if index[name] != nil {
		m.duplicates++
		return false
	}

	index[name] = b
	return true
}

// outer returns the enclosing module if expressions in m can refer to its blocks, or else nil.
func (m *module) outer() *module {
	if m.kind == declareModule {
		return nil
	}
	return m.parent
}

// findBlock returns the block that a reference begins with, and the number of words of its ID.
func (m *module) findBlock(reference outline.Name) (*outline.Statement, int) {
	for s := m; s != nil; s = s.outer() {
		if s.variable == reference.Words[0].Text {
			return nil, 0
		}
	}

	for s := m; s != nil; s = s.outer() {
		for n := 1; n <= len(reference.Words); n++ {
			if b := s.byID[reference.Prefix(n)]; b != nil {
				return b, n
			}
		}
	}
	return nil, 0
}

// findByID returns the block with that ID that expressions in m can refer to, or nil.
func (m *module) findByID(id string) *outline.Statement {
	for s := m; s != nil; s = s.outer() {
		if b := s.byID[id]; b != nil {
			return b
		}
	}
	return nil
}

// listVisible returns the blocks that expressions in m can refer to, the nearest first.
func (m *module) listVisible() []*outline.Statement {
	var blocks []*outline.Statement
	isListed := map[string]bool{}

	for s := m; s != nil; s = s.outer() {
		for _, b := range s.blocks {
			if id := b.ID(); b.Label.Text != "" && !isListed[id] {
				isListed[id] = true
				blocks = append(blocks, b)
			}
		}
	}
	return blocks
}

// findDefinition returns the declare block of a type such as add, the import block of a type such
// as math.add, or nil.
func (m *module) findDefinition(typeName string) *outline.Statement {
	label, name := graph.Split(typeName)
	for s := m; s != nil; s = s.parent {
		if label == "" && s.declares[name] != nil {
			return s.declares[name]
		}
		if label != "" && s.imports[label] != nil && !strings.Contains(name, ".") {
			return s.imports[label]
		}
	}
	return nil
}

func isDeclare(s *outline.Statement) bool { return s.Name.Text == "declare" }

func isImport(s *outline.Statement) bool { return strings.HasPrefix(s.Name.Text, "import.") }

// hasModule reports whether the body of a block is a module.
func hasModule(b *outline.Statement) bool {
	switch {
	case b.Parent == nil:
		return true
	case b.Name.Text == "template":
		return b.Parent.Name.Text == "foreach" && hasModule(b.Parent.Parent)
	}
	return isDeclare(b) && hasModule(b.Parent)
}

// findOwner returns the block of a module that s is part of, which may be s.
func findOwner(s *outline.Statement) *outline.Statement {
	for !hasModule(s.Parent) {
		s = s.Parent
	}
	return s
}

// findLabelled returns the block of a declare block with that name and label, or nil.
func findLabelled(declare *outline.Statement, name, label string) *outline.Statement {
	for _, b := range declare.Body {
		if b.Name.Text == name && b.Label.Text == label {
			return b
		}
	}
	return nil
}
