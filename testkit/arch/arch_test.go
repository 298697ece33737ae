// Package arch tests the architecture: the allowed imports between packages, and the rules for
// sizes and names in CONTRIBUTING.md. A failure names the file, the rule and the remedy.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/divvy-collector/divvy/"

// longFunctions lists the functions that may exceed 80 lines, with the reason.
var longFunctions = map[string]string{}

// longFiles lists the files that may exceed 600 lines, with the reason.
var longFiles = map[string]string{}

func TestFunctionsAndFilesStaySmall(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || f.generated {
			continue
		}
		if n := f.fset.Position(f.file.End()).Line; n > 600 && longFiles[f.name] == "" {
			t.Errorf("%s has %d lines; at most 600: split it by responsibility", f.name, n)
		}
		for _, d := range f.file.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			from, to := f.fset.Position(fn.Pos()), f.fset.Position(fn.End())
			if n := to.Line - from.Line + 1; n > 80 && longFunctions[f.pkg+"."+fn.Name.Name] == "" {
				t.Errorf("%s: %s has %d lines; at most 80", from, fn.Name.Name, n)
			}
		}
	}
}

// vagueWords must not appear in type names, because they do not describe a purpose.
var vagueWords = []string{"Manager", "Service", "Helper", "Util", "Impl", "Wrapper", "Globals"}

func TestTypeAndFileNamesAreSpecific(t *testing.T) {
	for _, f := range parseSources(t) {
		ast.Inspect(f.file, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				return true
			}
			for _, w := range vagueWords {
				if strings.Contains(spec.Name.Name, w) {
					t.Errorf("%s: type %s: %q is too vague; name the type after its content", f.fset.Position(spec.Pos()), spec.Name.Name, w)
				}
			}
			return true
		})
		base := strings.TrimSuffix(filepath.Base(f.name), ".go")
		if base == "types" || base == "utils" || base == "helpers" || base == "util" {
			t.Errorf("%s: name the file after its single responsibility", f.name)
		}
	}
}

func TestExportedNamesAreDocumented(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || f.generated {
			continue
		}
		for _, d := range f.file.Decls {
			for _, name := range listUndocumented(d) {
				t.Errorf("%s: exported %s has no doc comment", f.fset.Position(d.Pos()), name)
			}
		}
	}
}

// listUndocumented lists the exported names of d that have no comment of their own
// or of their group.
func listUndocumented(d ast.Decl) []string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && d.Doc == nil && hasExportedReceiver(d) && !wellKnown[d.Name.Name] {
			return []string{d.Name.Name}
		}
	case *ast.GenDecl:
		if d.Doc != nil {
			return nil
		}
		var names []string
		for _, spec := range d.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Name.Name)
				}
			case *ast.ValueSpec:
				if s.Names[0].IsExported() && s.Doc == nil && s.Comment == nil {
					names = append(names, s.Names[0].Name)
				}
			}
		}
		return names
	}
	return nil
}

// wellKnown methods implement an interface whose comment is their contract.
var wellKnown = map[string]bool{
	"String": true, "Error": true, "Len": true, "Less": true, "Swap": true, "Push": true, "Pop": true,
	"ServeHTTP": true, "RoundTrip": true, "Read": true, "Write": true, "Close": true, "Unwrap": true, "Is": true,
	"Describe": true, "Collect": true, "Run": true, "Update": true, "Health": true, "DebugInfo": true, "Handler": true,
	"SetToDefault": true, "Validate": true, "AlloyCapsule": true, "ConvertFrom": true, "ConvertInto": true,
	"MarshalText": true, "UnmarshalText": true, "Resolve": true, "Epoch": true, "Append": true, "Flush": true, "Release": true,
	"Enabled": true, "Handle": true, "WithAttrs": true, "WithGroup": true, "Accept": true, "Addr": true,
}

func hasExportedReceiver(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return true
	}
	typ := d.Recv.List[0].Type
	if star, ok := typ.(*ast.StarExpr); ok {
		typ = star.X
	}
	if index, ok := typ.(*ast.IndexExpr); ok {
		typ = index.X
	}
	id, ok := typ.(*ast.Ident)
	return ok && id.IsExported()
}

func TestTestsNeverSleepInRealTime(t *testing.T) {
	for _, f := range parseSources(t) {
		if !f.test || f.pkg == "e2e" || importsPath(f.file, "testing/synctest") {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok || sel.Sel.Name != "Sleep" {
				return true
			}
			if id, ok := sel.X.(*ast.Ident); ok && id.Name == "time" {
				t.Errorf("%s: a test that sleeps: use testing/synctest, or wait for a condition", f.fset.Position(sel.Pos()))
			}
			return true
		})
	}
}

// make ci runs only the tests that -short has skipped, or that have called testenv.IsShort.
func TestShortenedTestsAreMarked(t *testing.T) {
	for _, f := range parseSources(t) {
		if !f.test || strings.HasPrefix(f.pkg, "e2e") {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			if stmt, ok := n.(*ast.IfStmt); ok && isShortCall(stmt.Cond) && startsWithSkip(stmt.Body) {
				return false
			}
			if isShortCall(n) {
				t.Errorf("%s: call long.IsShort, unless the test is skipped", f.fset.Position(n.Pos()))
			}
			return true
		})
	}
}

func isShortCall(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == "testing.Short"
}

func startsWithSkip(block *ast.BlockStmt) bool {
	if len(block.List) == 0 {
		return false
	}
	stmt, ok := block.List[0].(*ast.ExprStmt)
	return ok && strings.HasPrefix(types.ExprString(stmt.X), "t.Skip(")
}

func TestRaceListHasAllConcurrentPackages(t *testing.T) {
	text, err := os.ReadFile("../../.ci/race")
	if err != nil {
		t.Fatal(err)
	}
	isListed := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		pkg, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		isListed[pkg] = true
	}

	files := parseSources(t)
	hasTests := map[string]bool{}
	for _, f := range files {
		hasTests[f.pkg] = hasTests[f.pkg] || f.test
	}

	for _, f := range files {
		isExempt := f.test || !hasTests[f.pkg] || isSupportProgram(f.pkg)
		if !isExempt && !isListed[f.pkg] && sharesState(f.file) {
			t.Errorf("%s uses goroutines or locks: add %s to .ci/race", f.name, f.pkg)
		}
	}
}

// isSupportProgram reports whether a package is a program of the tests, the bench or the release.
func isSupportProgram(pkg string) bool {
	return slices.ContainsFunc([]string{"e2e", "bench", "packaging"}, func(dir string) bool {
		return strings.HasPrefix(pkg, dir)
	})
}

func sharesState(file *ast.File) bool {
	return importsPath(file, "sync") || importsPath(file, "sync/atomic") || importsPath(file, module+"base/supervise")
}

func TestOnlyCommandsExit(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.test || strings.HasPrefix(f.pkg, "cmd/") || strings.HasPrefix(f.pkg, "bench") || strings.Contains(f.pkg, "/cmd/") {
			continue
		}
		ast.Inspect(f.file, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if id, isIdent := selIdent(sel, ok); isIdent && id == "os" && sel.Sel.Name == "Exit" {
				t.Errorf("%s: only a command may end the process; return an error", f.fset.Position(sel.Pos()))
			}
			return true
		})
	}
}

func selIdent(sel *ast.SelectorExpr, ok bool) (string, bool) {
	if !ok {
		return "", false
	}
	id, isIdent := sel.X.(*ast.Ident)
	if !isIdent {
		return "", false
	}
	return id.Name, true
}

func importsPath(f *ast.File, path string) bool {
	for _, imp := range f.Imports {
		if p, _ := strconv.Unquote(imp.Path.Value); p == path {
			return true
		}
	}
	return false
}

// matchesPackage reports whether pkg matches pattern, which is a package or a directory tree ending
// in "/".
func matchesPackage(pattern, pkg string) bool {
	if dir, ok := strings.CutSuffix(pattern, "/"); ok {
		return pkg == dir || strings.HasPrefix(pkg, pattern)
	}
	return pkg == pattern
}

// A sourceFile is one parsed Go file of the module.
type sourceFile struct {
	name      string // path from the root of the module
	pkg       string // its directory
	test      bool
	generated bool
	fset      *token.FileSet
	file      *ast.File
}

// parseSources parses every Go file of the module, without nested modules.
func parseSources(t *testing.T) []sourceFile {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	var list []sourceFile
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil && path != root {
				return filepath.SkipDir
			}
			if name := d.Name(); path != root && (strings.HasPrefix(name, ".") || name == "testdata" || name == "node_modules") {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(root, path)
		pkg := filepath.ToSlash(filepath.Dir(name))
		list = append(list, sourceFile{
			name:      filepath.ToSlash(name),
			pkg:       pkg,
			test:      strings.HasSuffix(path, "_test.go") || strings.HasSuffix(pkg, "test"),
			generated: ast.IsGenerated(file),
			fset:      fset,
			file:      file,
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}
