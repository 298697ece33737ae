package assist

import (
	"strings"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A resolver finds the definitions of names during one request, and caches them.
type resolver struct {
	lang      *Language
	files     fileCache
	folders   map[string]*folder             // by directory
	modules   map[*outline.Statement]*module // by the block whose body they are
	libraries map[*outline.Statement]*module // by import block
}

func (w Workspace) newResolver() *resolver {
	return &resolver{
		lang:      w.lang,
		files:     newFileCache(w.open),
		folders:   map[string]*folder{},
		modules:   map[*outline.Statement]*module{},
		libraries: map[*outline.Statement]*module{},
	}
}

// findModule returns the module that a statement is part of.
func (r *resolver) findModule(s *outline.Statement) *module {
	return r.loadModule(findOwner(s).Parent)
}

// loadModule returns the module that is the body of a block.
func (r *resolver) loadModule(b *outline.Statement) *module {
	if m := r.modules[b]; m != nil {
		return m
	}

	var m *module
	switch {
	case b.Parent == nil:
		r.loadFolder(b.File)
		return r.modules[b]
	case isDeclare(b):
		m = newModule(declareModule, b)
	default:
		m = newModule(templateModule, b)
		m.variable = strings.Trim(b.Parent.Find("var").Value(), "\"`")
	}

	m.parent = r.findModule(b)
	r.modules[b] = m
	return m
}

// loadLibrary returns the top-level blocks of the files that a block imports.
func (r *resolver) loadLibrary(block *outline.Statement) *module {
	if r.libraries[block] == nil {
		r.libraries[block] = mergeFiles(r.files.readImport(block))
	}
	return r.libraries[block]
}

// findDeclare returns the declare block that a block instantiates, or nil.
func (r *resolver) findDeclare(block *outline.Statement) *outline.Statement {
	definition := r.findDefinition(block)
	if definition == nil || isDeclare(definition) {
		return definition
	}

	_, name := graph.Split(block.Name.Text)
	return r.loadLibrary(definition).declares[name]
}

// findDefinition returns the declare or import block that provides the type of a block, or nil.
func (r *resolver) findDefinition(block *outline.Statement) *outline.Statement {
	if block.IsArgument || !hasModule(block.Parent) {
		return nil
	}
	return r.findModule(block).findDefinition(block.Name.Text)
}
