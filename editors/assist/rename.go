package assist

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/scanner"

	"github.com/divvy-collector/divvy/editors/outline"
)

// FindLabel returns the span of the label that a rename at an offset of an open file would change.
func (w Workspace) FindLabel(f *outline.File, offset int) (outline.Span, bool) {
	m, ok := w.newResolver().findMention(f, offset)
	return m.Span, ok
}

// Rename returns the edits that change the label at an offset of an open file, and warnings about
// the effects on a running collector.
func (w Workspace) Rename(f *outline.File, offset int, label string) (edits []Edit, warnings []string, err error) {
	r := w.newResolver()
	start, ok := r.findMention(f, offset)
	if !ok {
		return nil, nil, errors.New("only the label of a block can be renamed; put the cursor on one, or on a reference")
	}
	if label == start.target.Label.Text {
		return nil, nil, nil
	}

	if err := r.checkUnambiguous(start); err != nil {
		return nil, nil, err
	}

	mentions := r.searchMentions(start, w.roots)
	if err := r.checkLabel(label, start.target, mentions); err != nil {
		return nil, nil, err
	}

	for _, m := range mentions {
		edits = append(edits, Edit{m.location(), label})
	}
	return edits, r.listEffects(mentions), nil
}

// checkUnambiguous returns an error if a rename could miss references, or change those of another block.
func (r *resolver) checkUnambiguous(start mention) error {
	block := start.target
	files := r.listConfiguration(block.File)
	for _, f := range append(slices.Clone(files), start.statement.File) {
		if offset, ok := f.FindUnclosedText(); ok {
			return fmt.Errorf("the string or comment at %s is not closed, and may hide references", formatPlace(f, offset))
		}
	}

	if block.Parent != block.File.Root {
		return nil // other files cannot define its name
	}

	// A duplicate in the same file is not ambiguous, because the references belong to the first.
	hasID := func(other *outline.Statement) bool { return other.ID() == block.ID() }
	for _, f := range files {
		i := slices.IndexFunc(f.Root.Body, hasID)
		if i >= 0 && f != block.File {
			return fmt.Errorf("%s is also defined at %s; change one of the labels by hand",
				block.ID(), formatPlace(f, f.Root.Body[i].Start))
		}
	}
	return nil
}

func formatPlace(f *outline.File, offset int) string {
	return fmt.Sprintf("%s:%d", filepath.Base(f.Name), f.ToPosition(offset).Line+1)
}

// checkLabel returns an error if a block cannot get a label, or if its mentions would then refer to
// another block.
func (r *resolver) checkLabel(label string, block *outline.Statement, mentions []mention) error {
	if !scanner.IsValidIdentifier(label) {
		return fmt.Errorf("label %q is not valid; use letters, digits and underscores, and do not start with a digit", label)
	}

	isDefinition := isDeclare(block) || isImport(block)
	isBuiltIn := func(name string) bool { return name == label || strings.HasPrefix(name, label+".") }
	if isDefinition && slices.ContainsFunc(r.lang.names, isBuiltIn) {
		return fmt.Errorf("the label %q would hide a built-in block; choose another", label)
	}

	for _, m := range mentions {
		if other := r.findModule(m.statement).findConflict(block, label); other != nil {
			return fmt.Errorf("%s %q exists at %s; choose another label",
				other.Name.Text, label, formatPlace(other.File, other.Start))
		}
	}
	return nil
}

// findConflict returns a block that m can refer to, and whose name block would have with that
// label. It returns nil if m can use block only through an import or an instance.
func (m *module) findConflict(block *outline.Statement, label string) *outline.Statement {
	if !isDeclare(block) && !isImport(block) {
		if m.findByID(block.ID()) != block {
			return nil
		}
		return m.findByID(block.Name.Text + "." + label)
	}

	// Declare and import blocks share their labels.
	findByLabel := func(label string) *outline.Statement {
		return cmp.Or(m.findDefinition(label), m.findDefinition(label+".type"))
	}
	if findByLabel(block.Label.Text) != block {
		return nil
	}
	return findByLabel(label)
}
