// Package assist provides the features of an editor for configurations: diagnostics, completion,
// help, navigation and renaming. Places are byte offsets; package lsp speaks the protocol.
//
// Diagnostics come from pipeline.Check. All other features use the outlines of the files, so they
// work while a file has errors. Files that are not open are read from the disk for each request.
//
// Invariant: no component is built, and nothing is written or sent.
//
// Invariant: no result contains a value that the text of the files does not show.
package assist

import (
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/editors/outline"
)

// A Workspace is the state of an editor at one moment. It is immutable and safe for concurrent use.
// Files have absolute paths as their names; a file with another name exists only in the editor.
type Workspace struct {
	lang  *Language
	roots []string
	open  map[string]*outline.File
}

// NewWorkspace returns a Workspace without open files. It searches the directories in roots for the
// files that import a module.
func NewWorkspace(lang *Language, roots []string) Workspace {
	return Workspace{lang: lang, roots: roots, open: map[string]*outline.File{}}
}

// WithFile returns a copy of w in which a file is open and has that text.
func (w Workspace) WithFile(name, text string) Workspace {
	w.open = maps.Clone(w.open)
	w.open[name] = outline.Read(name, text)
	return w
}

// WithoutFile returns a copy of w in which a file is closed.
func (w Workspace) WithoutFile(name string) Workspace {
	w.open = maps.Clone(w.open)
	delete(w.open, name)
	return w
}

// File returns an open file, or nil.
func (w Workspace) File(name string) *outline.File { return w.open[name] }

// ListOpen returns the sorted names of the open files.
func (w Workspace) ListOpen() []string { return slices.Sorted(maps.Keys(w.open)) }

// A Location is a span of a file.
type Location struct {
	File *outline.File
	outline.Span
}

// An Edit replaces the text at a location.
type Edit struct {
	Location
	Text string
}
