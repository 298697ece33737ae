package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// files maps the names of files to their contents. Empty contents mean no file.
type files map[string]string

var released = files{
	"go.mod":          "module example.org/m\n\ngo 1.26\n",
	"a/a.go":          `package a; import "io"; type T struct{ R io.Reader }; func F(int) {}`,
	"b/b.go":          `package b; import "os"; func G() { os.Exit(0) }`,
	"cmd/c/c.go":      `package main; func Exported() {}; func main() {}`,
	"internal/i/i.go": `package i; func Exported() {}`,
	"d/d.go":          `package d; import "example.org/m/internal/j"; var V j.J`,
	"internal/j/j.go": `package j; type J struct{}`,
}

func writeFiles(t *testing.T, dir string, contents files) {
	t.Helper()
	tree := fstest.MapFS{}
	for name, text := range contents {
		if text != "" {
			tree[name] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
}

func TestCheckAPI(t *testing.T) {
	f := func(name string, edits files, wantError string) {
		t.Helper()
		t.Run(name, func(t *testing.T) {
			oldDir, newDir := filepath.Join(t.TempDir(), "v1"), t.TempDir()
			current := maps.Clone(released)
			maps.Copy(current, edits)
			writeFiles(t, oldDir, released)
			writeFiles(t, newDir, current)
			err := checkAPI(newDir, newDir, []string{oldDir})
			if (err == nil) != (wantError == "") || (err != nil && !strings.Contains(err.Error(), wantError)) {
				t.Errorf("got error %v; want %q", err, wantError)
			}
		})
	}
	const withoutF = `package a; import "io"; type T struct{ R io.Reader }`
	f("unchanged", nil, "")
	f("changed command", files{"cmd/c/c.go": `package main; func main() {}`}, "")
	f("removed internal package", files{"internal/i/i.go": ""}, "")
	f("moved internal package", files{
		"d/d.go":            strings.Replace(released["d/d.go"], "internal/j", "internal/d/j", 1),
		"internal/j/j.go":   "",
		"internal/d/j/j.go": released["internal/j/j.go"],
	}, "")
	f("removed name", files{"a/a.go": withoutF}, "incompatible with v1: ./a.F: removed")
	f("removed package", files{"b/b.go": ""}, "example.org/m/b: removed")
	f("package with only tests left", files{"b/b.go": "", "b/b_test.go": "package b"}, "example.org/m/b: removed")
	f("changed signature", files{"a/a.go": withoutF + "; func F(string) {}"}, "./a.F: changed")
	f("changed imported type", files{"a/a.go": strings.Replace(released["a/a.go"], "Reader", "Writer", 1)}, "./a.T.R: changed")
	f("known change", files{"a/a.go": withoutF, "v1.txt": "# A comment.\n\n./a.F: removed\n"}, "")
	f("known and unknown change", files{"a/a.go": "package a", "v1.txt": "./a.F: removed\n"}, "./a.T: removed")
	f("outdated known change", files{"v1.txt": "./a.F: removed\n"}, "outdated line")
	f("syntax error", files{"a/new.go": "package a; func ("}, "load the current API")
	f("type error", files{"a/new.go": "package a; var V Missing"}, "undefined: Missing")
	f("missing import", files{"a/new.go": `package a; import _ "example.org/m/missing"`}, "load the current API")
	f("no public packages", files{"a/a.go": "", "b/b.go": "", "d/d.go": ""}, "there are none")

	const alias = `package a; import "example.org/m/internal/i"; type T = i.T; func F(int) {}`
	f("moved type without its field", files{"a/a.go": alias, "internal/i/t.go": `package i; type T struct{}`}, "./a.T: changed")

	add := func(code, listed string) files { return files{"a/new.go": "package a; " + code, "added.txt": listed} }
	f("added function", add("func New() {}", ""), "new exported name: ./a.New")
	f("listed function", add("func New() {}", "./a.New"), "")
	f("outdated addition", add("", "./a.F"), "added.txt: ./a.F")
	f("added method", add("func (*T) M() {}", ""), "new exported name: ./a.T.M")
	f("added field", files{"a/a.go": strings.Replace(released["a/a.go"], "R io", "R, S io", 1)}, "name: ./a.T.S")
	f("added package", files{"e/e.go": "package e; const C = 1"}, "name: ./e.C")
	f("field of a listed type", add("type U struct{ X struct{ Y int } }", "./a.U\n./a.U.X"), "name: ./a.U.X.Y")
	f("method of an interface", add("type U interface{ error; M() }", "./a.U"), "name: ./a.U.M")
	f("method of a generic type", add("type U[E any] []E; func (U[E]) M() {}", "./a.U"), "name: ./a.U.M")
	f("promoted field", add("type U struct{ *u }; type u struct{ *u; X int }", "./a.U"), "name: ./a.U.X")
	f("method behind an alias", add("type U = u; type u int; func (*u) M() {}", "./a.U"), "name: ./a.U.M")
	f("members of a dependency", add(`import "io"; type U = io.LimitedReader`, "./a.U"), "")
	f("unexported names", add("type u struct{ X int }; func (T) m() {}", ""), "")
	f("added internal name", files{"internal/i/new.go": "package i; func New() {}"}, "")
}

func TestNamesOfTheLatestReleaseNeedNoList(t *testing.T) {
	older, latest := t.TempDir(), t.TempDir()
	writeFiles(t, older, released)
	writeFiles(t, latest, released)
	writeFiles(t, latest, files{"a/new.go": "package a; func New() {}"})

	if err := checkAPI(latest, latest, []string{latest, older}); err != nil {
		t.Error(err)
	}
}

func TestAFormerDependencyMattersOnlyInTheAPI(t *testing.T) {
	f := func(oldCode string, wantsError bool) {
		t.Helper()
		old, current := t.TempDir(), t.TempDir()
		writeFiles(t, old, released)
		writeFiles(t, old, files{"a/v.go": `package a; import "example.org/former"; ` + oldCode})
		writeFiles(t, current, released)
		writeFiles(t, current, files{"a/v.go": "package a; var V int"})

		if err := checkAPI(current, current, []string{old}); (err != nil) != wantsError {
			t.Errorf("%s: got the error %v", oldCode, err)
		}
	}

	f("var V int; var v former.T", false)
	f("var V former.T", true)
}

func TestUnreadableReleaseFails(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, released)
	err := checkAPI(dir, dir, []string{filepath.Join(dir, "v1")})
	if err == nil || !strings.Contains(err.Error(), "load the API of v1") {
		t.Errorf("got error %v; want a load error", err)
	}
}
