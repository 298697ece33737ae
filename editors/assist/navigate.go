package assist

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"github.com/divvy-collector/divvy/editors/outline"
)

// A mention is an occurrence of a block's label: in its header, in a reference, in the type of
// another block, or as the name of an argument.
type mention struct {
	outline.Span
	statement *outline.Statement // that contains it
	target    *outline.Statement // the block with the label
}

func (m mention) location() Location { return Location{m.statement.File, m.Span} }

// isDefinition reports whether m is the label itself.
func (m mention) isDefinition() bool { return m.statement == m.target && m.Span == m.target.Label.Span }

// listMentions returns the mentions in the header or the value of a statement.
func (r *resolver) listMentions(s *outline.Statement) []mention {
	var found []mention
	add := func(w outline.Word, target *outline.Statement) {
		if target != nil {
			found = append(found, mention{w.Span, s, target})
		}
	}

	// addType adds the words of a declared type, with which the name of an instance begins.
	addType := func(name outline.Name, instance *outline.Statement) {
		definition := r.findDefinition(instance)
		add(name.Words[0], definition)
		if definition != nil && isImport(definition) {
			add(name.Words[1], r.findDeclare(instance))
		}
	}

	switch {
	case len(s.Name.Words) == 0:
	case hasModule(s.Parent):
		addType(s.Name, s)
		if s.Label.Text != "" {
			add(s.Label, s)
		}
	case s.IsArgument:
		if declare := r.findDeclare(s.Parent); declare != nil {
			add(s.Name.Words[0], findLabelled(declare, "argument", s.Name.Text))
		}
	}

	for _, reference := range s.References {
		block, words := r.findModule(s).findBlock(reference)
		if block == nil || block.Label.Text == "" || len(block.Name.Words) == 0 {
			continue
		}

		addType(reference, block)
		add(reference.Words[words-1], block)
		if declare := r.findDeclare(block); declare != nil && words < len(reference.Words) {
			add(reference.Words[words], findLabelled(declare, "export", reference.Words[words].Text))
		}
	}
	return found
}

// findMention returns the mention at an offset. The other words of a header or a reference stand
// for the label of their block.
func (r *resolver) findMention(f *outline.File, offset int) (mention, bool) {
	_, s := f.Locate(offset)
	if s == nil {
		return mention{}, false
	}

	mentions := r.listMentions(s)
	i := slices.IndexFunc(mentions, func(m mention) bool { return m.Touches(offset) })
	if i >= 0 {
		return mentions[i], true
	}

	block := s
	extent := s.Header()
	if reference, ok := s.FindReference(offset); ok {
		block, _ = r.findModule(s).findBlock(reference)
		extent = reference.Span
	}

	i = slices.IndexFunc(mentions, func(m mention) bool { return m.target == block && extent.Touches(m.Start) })
	if i < 0 || !extent.Touches(offset) {
		return mention{}, false
	}
	return mentions[i], true
}

// FindDefinition returns the header of the block that the name at an offset of an open file refers to.
func (w Workspace) FindDefinition(f *outline.File, offset int) (Location, bool) {
	m, ok := w.newResolver().findMention(f, offset)
	if !ok {
		return Location{}, false
	}
	return Location{m.target.File, m.target.Header()}, true
}

// FindReferences returns the uses of the label at an offset of an open file, and optionally the
// label itself.
func (w Workspace) FindReferences(f *outline.File, offset int, withDefinition bool) []Location {
	r := w.newResolver()
	start, ok := r.findMention(f, offset)
	if !ok {
		return nil
	}

	var locations []Location
	for _, m := range r.searchMentions(start, w.roots) {
		if withDefinition || !m.isDefinition() {
			locations = append(locations, m.location())
		}
	}
	return locations
}

// searchMentions returns all mentions with the same target as start, sorted.
func (r *resolver) searchMentions(start mention, roots []string) []mention {
	target := start.target
	files := slices.Concat(r.listConfiguration(target.File), r.listConfiguration(start.statement.File))
	if canBeImported(target) {
		files = append(files, r.listPossibleImporters(target.File, roots)...)
	}

	slices.SortFunc(files, func(a, b *outline.File) int { return cmp.Compare(a.Name, b.Name) })

	var found []mention
	for _, f := range slices.Compact(files) {
		for s := range f.Root.Descendants() {
			others := func(m mention) bool { return m.target != target }
			found = append(found, slices.DeleteFunc(r.listMentions(s), others)...)
		}
	}
	return found
}

// canBeImported reports whether a block is a top-level declare block, or an argument or export of one.
func canBeImported(block *outline.Statement) bool {
	isInterface := block.Name.Text == "argument" || block.Name.Text == "export"
	if isInterface && block.Parent.Parent != nil {
		block = block.Parent
	}
	return isDeclare(block) && block.Parent.Parent == nil
}

// listPossibleImporters returns the open files, and the files below roots or near a library.
func (r *resolver) listPossibleImporters(library *outline.File, roots []string) []*outline.File {
	files := slices.Collect(maps.Values(r.files.open))
	for _, root := range roots {
		files = append(files, r.files.readTree(root)...)
	}

	if filepath.IsAbs(library.Name) {
		dir := filepath.Dir(library.Name)
		files = slices.Concat(files, r.files.readFolder(dir), r.files.readFolder(filepath.Dir(dir)))
	}
	return files
}
