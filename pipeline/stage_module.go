package pipeline

import (
	"cmp"
	"maps"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// stageCustom evaluates the arguments of a custom component and stages its module.
func (s *stage) stageCustom(n *node) {
	body, outer, path, ok := s.findDefinition(n)
	if !ok {
		return
	}

	value, ds := s.evaluator.evaluateValue(n)
	s.reportOrWait(n, ds)
	if len(ds) > 0 && n.pending == "" {
		return
	}

	n.value = value
	s.stageModule(n, &frame{plan: body, id: n.id, path: path, outer: outer, caller: n})
}

// findDefinition returns the module that n instantiates, its enclosing frame and its module_path.
// ok is false if n waits for an import, or if an error has been reported.
func (s *stage) findDefinition(n *node) (body *graph.Module, outer *frame, path string, ok bool) {
	if n.Declare != nil {
		s.reportDeclareErrors(n.Declare)
		outer = n.frame.findFrame(n.Declare.Scope)
		return n.Declare.Body, outer, outer.path, true
	}

	from := n.frame.findNode(n.From)
	if len(from.children) == 0 {
		n.pending = from.id
		return nil, nil, "", false
	}

	lib := from.children[0]
	_, name := graph.Split(n.Name)
	d := lib.plan.Declare(name)
	if d == nil {
		s.reportErrors(graph.At(n.Block, "%s declares no %q%s", from.ID(), name, lib.plan.DeclareNames(name)))
		return nil, nil, "", false
	}

	if ds := graph.CheckCall(n.Block, d.Body); len(ds) > 0 {
		s.reportErrors(ds)
		return nil, nil, "", false
	}
	s.reportDeclareErrors(d)
	return d.Body, lib, lib.path, true
}

// reportDeclareErrors reports the errors in d, once.
func (s *stage) reportDeclareErrors(d *graph.Declare) {
	if len(d.Faults) > 0 && !s.reported.In(d.Block) {
		s.reportErrors(d.Faults)
	}
}

// stageImport parses, plans and stages the library that n imports.
func (s *stage) stageImport(n *node, args any) {
	content, ok := s.loadImport(n, args)
	if !ok {
		return
	}

	if s.overlay != nil {
		for name, text := range content.files {
			content.files[name] = s.overlay(name, text)
		}
	}
	maps.Copy(s.allSources, content.files)

	body, ds := graph.Parse(sortedNames(content.files), content.files)
	s.reportErrors(ds)
	if len(ds) > 0 {
		return
	}

	s.bodies = append(s.bodies, body)
	plan, ds := s.lang.Library(body)
	s.reportErrors(ds)
	s.stageLibrary(n, &frame{plan: plan, id: n.id, path: cmp.Or(content.path, n.frame.path)}, content)
}

// loadImport returns the content that n imports, or false if it is not available. Each load reads
// local content again, to pick up changed files. Remote content comes from the import block's
// latest export.
func (s *stage) loadImport(n *node, args any) (importContent, bool) {
	if f, ok := args.(fetcher); ok {
		content, err := f.fetch()
		switch {
		case err != nil && s.dryRun: // the file may exist at run time
			s.addWarning(graph.At(n.Block, "cannot check the declarations of %s: %v", n.ID(), err)[0])
			return importContent{}, s.requireContent(n, importContent{})
		case err != nil:
			s.reportErrors(graph.At(n.Block, "%s: %v", n.ID(), err))
			return importContent{}, false
		}
		return content.withDefaultName(n.id), s.requireContent(n, content)
	}

	content, _ := s.store.loadExports(n).(importContent)
	return content.withDefaultName(n.id), s.requireContent(n, content)
}

// requireContent reports whether content has any files, and marks n as pending if not.
func (s *stage) requireContent(n *node, content importContent) bool {
	if len(content.files) > 0 {
		return true
	}

	n.pending = n.id
	n.evalError = "nothing is imported yet"
	return false
}
