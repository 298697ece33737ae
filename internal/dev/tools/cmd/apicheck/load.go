package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/exp/apidiff"
)

// A listedPackage is one entry of the output of go list.
type listedPackage struct {
	ImportPath string
	Name       string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string
	DepOnly    bool
	Module     struct{ Path string }
}

// isPublic reports whether another module can import the package.
func (p *listedPackage) isPublic() bool {
	return p.Name != "main" && len(p.GoFiles) > 0 && !p.isInternal()
}

func (p *listedPackage) isInternal() bool {
	relative := strings.TrimPrefix(p.ImportPath, p.Module.Path)
	return strings.Contains(relative+"/", "/internal/")
}

// comparedPath returns the path by which the package is identified in a comparison. Other modules
// cannot name the types of an internal package, so its place is not a part of the API.
func (p *listedPackage) comparedPath() string {
	if p.DepOnly || !p.isInternal() {
		return p.ImportPath
	}
	return p.Module.Path + "/internal/" + p.Name
}

// openLoader returns a loader for the module in dir. If current is not nil, it provides all
// dependencies, so that those of an older version are neither downloaded nor checked.
func openLoader(dir string, current *loader) (*loader, error) {
	mode := "-deps"
	if current != nil {
		mode = "-find"
	}
	listed, err := listPackages(dir, mode)
	if err != nil {
		return nil, err
	}

	l := &loader{
		fset:    token.NewFileSet(),
		listed:  map[string]*listedPackage{},
		checked: map[string]*types.Package{"unsafe": types.Unsafe},
		current: current,
	}
	for _, p := range listed {
		l.listed[p.ImportPath] = p
	}
	return l, nil
}

// loadModule type-checks the public packages of the module.
func (l *loader) loadModule() (*apidiff.Module, error) {
	module := &apidiff.Module{}
	for _, path := range slices.Sorted(maps.Keys(l.listed)) {
		p := l.listed[path]
		if p.DepOnly || !p.isPublic() {
			continue
		}
		pkg, err := l.checkPackage(p.ImportPath)
		if err != nil {
			return nil, err
		}
		module.Path = p.Module.Path
		module.Packages = append(module.Packages, pkg)
	}
	if len(module.Packages) == 0 {
		return nil, errors.New("find public packages: there are none")
	}
	return module, nil
}

// listPackages lists the packages in dir, with a flag of go list as the mode. The platform
// is fixed, so that the result is the same on every machine.
func listPackages(dir, mode string) ([]*listedPackage, error) {
	cmd := exec.Command("go", "list", mode, "-tags=", "-buildvcs=false", "-json=ImportPath,Name,Dir,GoFiles,ImportMap,DepOnly,Module", "./...")
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0", "GOWORK=off")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list packages in %s: %w\n%s", dir, err, &stderr)
	}
	var listed []*listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := new(listedPackage)
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("decode the output of go list: %w", err)
		}
		listed = append(listed, p)
	}
	return listed, nil
}

// A loader type-checks declarations from source. It skips function bodies, and
// the imports that only function bodies use.
type loader struct {
	fset    *token.FileSet
	listed  map[string]*listedPackage
	checked map[string]*types.Package
	current *loader // nil, except for an older version
}

// importerFunc adapts a function to types.Importer.
type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// checkPackage returns the types of the package with the import path.
func (l *loader) checkPackage(path string) (*types.Package, error) {
	if pkg := l.checked[path]; pkg != nil {
		return pkg, nil
	}
	p := l.listed[path]
	if p == nil && l.current != nil {
		return l.current.checkPackage(path)
	}
	if p == nil {
		return nil, errors.New("go list did not report this package")
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(l.fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		l.removeBodies(p, file)
		files = append(files, file)
	}
	config := types.Config{
		IgnoreFuncBodies: true,
		Sizes:            types.SizesFor("gc", "amd64"),
		Importer:         importerFunc(func(path string) (*types.Package, error) { return l.checkPackage(p.resolveImport(path)) }),
		Error:            func(error) {}, // continue after an error
	}

	// An older version may use names that the current dependencies lack. They become invalid types,
	// which are reported as changes if they are a part of its API.
	pkg, err := config.Check(p.comparedPath(), l.fset, files, nil)
	if err != nil && l.current == nil {
		return nil, err
	}
	l.checked[path] = pkg
	return pkg, nil
}

// resolveImport maps a path in an import declaration to the path of the
// package. The two differ for vendored packages of the standard library.
func (p *listedPackage) resolveImport(path string) string {
	if mapped, ok := p.ImportMap[path]; ok {
		return mapped
	}
	return path
}

// removeBodies empties the function bodies of a file of p, and removes the
// imports that are unused afterwards.
func (l *loader) removeBodies(p *listedPackage, file *ast.File) {
	used := map[string]bool{".": true}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt:
			n.List = nil
		case *ast.SelectorExpr:
			if qualifier, ok := n.X.(*ast.Ident); ok {
				used[qualifier.Name] = true
			}
		}
		return true
	})
	isUnused := func(s ast.Spec) bool {
		spec := s.(*ast.ImportSpec)
		if spec.Name != nil {
			return !used[spec.Name.Name]
		}
		path, _ := strconv.Unquote(spec.Path.Value) // The parser has validated the literal.
		imported := l.listed[p.resolveImport(path)]
		return imported != nil && !used[imported.Name]
	}
	file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
		decl, ok := d.(*ast.GenDecl)
		if !ok || decl.Tok != token.IMPORT {
			return false
		}
		decl.Specs = slices.DeleteFunc(decl.Specs, isUnused)
		return len(decl.Specs) == 0
	})
}
