package arch

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// A go:linkname bypasses the type check and the API of a library, so an update can break it silently.
func TestLinknamesAreJustified(t *testing.T) {
	isLinkname := func(c *ast.Comment) bool { return strings.HasPrefix(c.Text, "//go:linkname ") }
	for _, f := range parseSources(t) {
		for _, comment := range f.file.Comments {
			if !slices.ContainsFunc(comment.List, isLinkname) {
				continue
			}

			text := strings.Join(strings.Fields(comment.Text()), " ")
			for _, phrase := range []string{"No public API serves:", "It can go when"} {
				if !strings.Contains(text, phrase) {
					t.Errorf("%s: the comment of a go:linkname needs a sentence that begins %q", f.fset.Position(comment.Pos()), phrase)
				}
			}
		}
	}
}

// An init function would change the state of every program that imports its package.
func TestOnlyProgramsHaveInitFunctions(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || f.generated || f.file.Name.Name == "main" {
			continue
		}

		for _, d := range f.file.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && fn.Recv == nil && fn.Name.Name == "init" {
				t.Errorf("%s: export a function instead of init, and call it in standard.ConfigureLibraries", f.fset.Position(fn.Pos()))
			}
		}
	}
}
