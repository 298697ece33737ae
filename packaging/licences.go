package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// allowedLicences may be linked into an Apache-2.0 program, and redistribution requires only their
// text.
var allowedLicences = map[string]bool{
	"0BSD": true, "Apache-2.0": true, "BSD-2-Clause": true, "BSD-2-Clause-FreeBSD": true, "BSD-2-Clause-Views": true, "BSD-3-Clause": true, "BSL-1.0": true, "CC0-1.0": true,
	"BlueOak-1.0.0": true, "ISC": true, "MIT": true, "MIT-0": true, "MPL-2.0": true, "Unlicense": true, "Zlib": true,
}

// licenceName matches licence files and other notices that must be redistributed.
var licenceName = regexp.MustCompile(`(?i)^((un|mit-)?licen[sc]e|copying|copyright|notice|patents)([-._].*)?$`)

// A licenceText is one text and the modules that it applies to.
type licenceText struct {
	text    string
	ids     []string // SPDX identifiers
	modules map[string]bool
}

// writeLicences writes the licences of all packages that the binaries are linked from
// into the file called name and, compressed, into name.gz. A package without a licence
// that is allowed is an error.
func writeLicences(source, name string, binaries []Binary) error {
	root, err := goRoot()
	if err != nil {
		return err
	}
	texts := map[string]*licenceText{}
	missing := map[string]bool{}
	for _, b := range binaries {
		packages, err := listLinkedPackages(source, b)
		if err != nil {
			return err
		}
		for _, p := range packages {
			if err := p.collectLicences(root, texts, missing); err != nil {
				return err
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("no licence that is allowed covers %s", strings.Join(slices.Sorted(maps.Keys(missing)), ", "))
	}
	list := slices.SortedFunc(maps.Values(texts), func(a, b *licenceText) int {
		return cmp.Or(cmp.Compare(slices.Min(slices.Collect(maps.Keys(a.modules))), slices.Min(slices.Collect(maps.Keys(b.modules)))), cmp.Compare(a.text, b.text))
	})
	var out bytes.Buffer
	fmt.Fprintln(&out, "divvy is linked from the software below. Each text follows the names of the modules that it applies to.")
	for _, s := range list {
		fmt.Fprintf(&out, "\n%s\n\n", strings.Repeat("=", 80))
		for _, module := range slices.Sorted(maps.Keys(s.modules)) {
			fmt.Fprintln(&out, module)
		}
		fmt.Fprintf(&out, "\n%s\n", strings.TrimRight(s.text, "\n"))
	}
	if err := os.WriteFile(name, out.Bytes(), 0o644); err != nil {
		return err
	}
	return compressFile(name)
}

// A goPackage is the output of go list for one package.
type goPackage struct {
	ImportPath, Dir string
	Module          *struct {
		Path, Version, Dir string
		Main               bool
	}
}

// listLinkedPackages returns the third-party packages that are linked into b.
func listLinkedPackages(source string, b Binary) ([]goPackage, error) {
	cmd := exec.Command("go", "list", "-deps", "-tags="+b.Tags, "-json=ImportPath,Dir,Module", "./cmd/divvy")
	cmd.Dir = source
	cmd.Env = append(os.Environ(), "GOOS="+b.OS, "GOARCH="+b.Arch, "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list packages for %s/%s: %w", b.OS, b.Arch, err)
	}
	var list []goPackage
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p goPackage
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		if p.Module == nil || !p.Module.Main {
			list = append(list, p)
		}
	}
}

// collectLicences adds the licence texts in the directory of p and its parents, up to the module
// root or, for the standard library, GOROOT.
func (p goPackage) collectLicences(goRoot string, texts map[string]*licenceText, missing map[string]bool) error {
	top, owner := goRoot, "the standard library of Go"
	if p.Module != nil {
		top, owner = p.Module.Dir, p.Module.Path+" "+p.Module.Version
	}
	covered := false
	for dir := p.Dir; strings.HasPrefix(dir, top); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.IsDir() || !licenceName.MatchString(e.Name()) || strings.HasSuffix(e.Name(), ".go") {
				continue
			}
			text, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return err
			}
			s := texts[string(text)]
			if s == nil {
				s = &licenceText{text: string(text), ids: detectLicences(text), modules: map[string]bool{}}
				texts[string(text)] = s
			}
			s.modules[owner] = true
			covered = covered || slices.ContainsFunc(s.ids, func(kind string) bool { return allowedLicences[kind] })
			if i := slices.IndexFunc(s.ids, func(kind string) bool { return strings.Contains(kind, "GPL") }); i >= 0 {
				missing[p.ImportPath+" ("+s.ids[i]+" in "+e.Name()+")"] = true
			}
		}
	}
	if !covered {
		missing[p.ImportPath] = true
	}
	if p.ImportPath == "go.opentelemetry.io/ebpf-profiler/support" {
		return addBPFLicence(p.Dir, owner, texts)
	}
	return nil
}

// addBPFLicence adds the GPL for the programs that the profiler embeds as data and loads into the kernel.
func addBPFLicence(dir, module string, texts map[string]*licenceText) error {
	text, err := os.ReadFile(filepath.Join(dir, "ebpf", "LICENSE"))
	name := "the BPF programs of " + module + ", whose source is in the directory support/ebpf of that module"
	texts[name] = &licenceText{text: string(text), modules: map[string]bool{name: true}}
	return err
}

// detectLicences returns the licences that a text holds.
func detectLicences(text []byte) (kinds []string) {
	for _, m := range licensecheck.Scan(text).Match {
		kinds = append(kinds, m.ID)
	}
	return kinds
}
