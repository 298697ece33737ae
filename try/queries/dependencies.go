package queries

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

type contentKind int

const (
	libraryPanel contentKind = iota
	configMapEntry
	chartFile
)

// A contentID identifies queries that one file may refer to and another may contain.
type contentID struct {
	kind contentKind
	name string // the UID, name or path

	namespace, key string // of a ConfigMap; empty: any
}

// A dependency is a reference to queries outside a document.
type dependency struct {
	contentID
	place string
}

func (f *File) addDependency(id contentID, place string) {
	if d := (dependency{id, place}); !slices.Contains(f.dependencies, d) {
		f.dependencies = append(f.dependencies, d)
	}
}

func (id contentID) isIn(f *File) bool {
	if id.kind == chartFile { // relative to the chart, whose folder is not known
		return strings.HasSuffix("/"+filepath.ToSlash(f.Path), filepath.ToSlash(filepath.Clean("/"+id.name)))
	}

	agree := func(a, b string) bool { return a == b || a == "" || b == "" }
	return slices.ContainsFunc(f.definitions, func(d contentID) bool {
		isNamed := d.kind == id.kind && d.name == id.name
		return isNamed && agree(d.namespace, id.namespace) && agree(d.key, id.key)
	})
}

func (id contentID) describeAbsence() string {
	switch id.kind {
	case configMapEntry:
		return fmt.Sprintf("its content in ConfigMap %q is in none of these files; export it too", id.name)
	case chartFile:
		return fmt.Sprintf("%s is not among these files; name it too", id.name)
	}
	return "its queries are in none of these files; export it too"
}

// noteMissingDependencies adds each dependency that is in none of the files. It may read any metric.
func noteMissingDependencies(files []*File) {
	for _, f := range files {
		for _, d := range f.dependencies {
			if !slices.ContainsFunc(files, d.isIn) {
				f.addMissing(d.place, d.describeAbsence())
			}
		}
	}
}
