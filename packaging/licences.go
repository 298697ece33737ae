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

// allowed are the licences that may be linked into a program under Apache-2.0 and passed
// on with no more than their text.
var allowed = map[string]bool{
	"0BSD": true, "Apache-2.0": true, "BSD-2-Clause": true, "BSD-2-Clause-FreeBSD": true, "BSD-2-Clause-Views": true, "BSD-3-Clause": true, "BSL-1.0": true, "CC0-1.0": true,
	"ISC": true, "MIT": true, "MIT-0": true, "MPL-2.0": true, "Unlicense": true, "Zlib": true,
}

// licenceName fits the files in which modules state their licence, and what else must be
// passed on with them.
var licenceName = regexp.MustCompile(`(?i)^((un|mit-)?licen[sc]e|copying|copyright|notice|patents)([-._].*)?$`)

// A statement is one text, and what it belongs to.
type statement struct {
	text  string
	kinds []string // by SPDX
	of    map[string]bool
}

// writeLicences writes the licences of all packages that the binaries are linked from
// into the file called name and, compressed, into name.gz. A package without a licence
// that is allowed is an error.
func writeLicences(source, name string, binaries []Binary) error {
	root, err := goRoot()
	if err != nil {
		return err
	}
	texts := map[string]*statement{}
	missing := map[string]bool{}
	for _, b := range binaries {
		packages, err := linked(source, b)
		if err != nil {
			return err
		}
		for _, p := range packages {
			if err := p.collect(root, texts, missing); err != nil {
				return err
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("no licence that is allowed covers %s", strings.Join(slices.Sorted(maps.Keys(missing)), ", "))
	}
	list := slices.SortedFunc(maps.Values(texts), func(a, b *statement) int {
		return cmp.Or(cmp.Compare(slices.Min(slices.Collect(maps.Keys(a.of))), slices.Min(slices.Collect(maps.Keys(b.of)))), cmp.Compare(a.text, b.text))
	})
	var out bytes.Buffer
	fmt.Fprintln(&out, "divvy is linked from the software below. Each text follows the names of what it applies to.")
	for _, s := range list {
		fmt.Fprintf(&out, "\n%s\n\n", strings.Repeat("=", 80))
		for _, of := range slices.Sorted(maps.Keys(s.of)) {
			fmt.Fprintln(&out, of)
		}
		fmt.Fprintf(&out, "\n%s\n", strings.TrimRight(s.text, "\n"))
	}
	if err := os.WriteFile(name, out.Bytes(), 0o644); err != nil {
		return err
	}
	return compress(name)
}

// A goPackage is what go list says about a package.
type goPackage struct {
	ImportPath, Dir string
	Module          *struct {
		Path, Version, Dir string
		Main               bool
	}
}

// linked returns the packages of others that b is linked from.
func linked(source string, b Binary) ([]goPackage, error) {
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

// collect adds the statements in the folder of p and those above it, up to its module
// or, for the standard library, to the folder that Go is in.
func (p goPackage) collect(goRoot string, texts map[string]*statement, missing map[string]bool) error {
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
				s = &statement{text: string(text), kinds: kindsOf(text), of: map[string]bool{}}
				texts[string(text)] = s
			}
			s.of[owner] = true
			covered = covered || slices.ContainsFunc(s.kinds, func(kind string) bool { return allowed[kind] })
			if i := slices.IndexFunc(s.kinds, func(kind string) bool { return strings.Contains(kind, "GPL") }); i >= 0 {
				missing[p.ImportPath+" ("+s.kinds[i]+" in "+e.Name()+")"] = true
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
func addBPFLicence(dir, module string, texts map[string]*statement) error {
	text, err := os.ReadFile(filepath.Join(dir, "ebpf", "LICENSE"))
	name := "the BPF programs of " + module + ", whose source is in the folder support/ebpf of that module"
	texts[name] = &statement{text: string(text), of: map[string]bool{name: true}}
	return err
}

// kindsOf returns the licences that a text holds.
func kindsOf(text []byte) (kinds []string) {
	for _, m := range licensecheck.Scan(text).Match {
		kinds = append(kinds, m.ID)
	}
	return kinds
}
