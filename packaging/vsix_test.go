package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"encoding/xml"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const extensionDir = "../editors/vscode"

// newExtensionRelease copies the real extension, and gives it one dependency with the given licence
// and files, so that the tests need no npm.
func newExtensionRelease(t *testing.T, licence string, installed ...string) Release {
	t.Helper()
	dir := t.TempDir()
	write := func(name string, data []byte) {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		check(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}

	for _, name := range append([]string{"package.json"}, extensionFiles...) {
		data, err := os.ReadFile(filepath.Join(extensionDir, name))
		check(t, err)
		write(name, data)
	}

	write("package-lock.json", []byte(`{"packages": {"": {}, "node_modules/a": {"license": "`+licence+`"}}}`))
	for _, name := range installed {
		write("node_modules/"+name, []byte(name))
	}
	return Release{Version: "v1.2.3-rc.1", Time: time.Unix(1800000000, 0), Source: "..", Out: t.TempDir(), Extension: dir}
}

func packExtension(t *testing.T) []byte {
	t.Helper()
	r := newExtensionRelease(t, "MIT", "a/LICENSE", "a/lib/a.js", "a/lib/a.d.ts", "unlocked/index.js")
	check(t, r.writeExtension())

	data, err := os.ReadFile(filepath.Join(r.Out, "divvy-1.2.3-rc.1.vsix"))
	check(t, err)
	return data
}

func TestExtensionIsCompleteAndReproducible(t *testing.T) {
	data := packExtension(t)
	if !bytes.Equal(data, packExtension(t)) {
		t.Error("packing twice gives different bytes")
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	check(t, err)

	var names []string
	for _, f := range archive.File {
		names = append(names, f.Name)
		if f.Modified.Unix() != 1800000000 || f.Mode() != 0o644 {
			t.Errorf("%s has the time %v and the mode %v", f.Name, f.Modified, f.Mode())
		}
	}
	want := []string{
		"[Content_Types].xml", "extension.vsixmanifest",
		"extension/LICENSE.txt", "extension/extension.js", "extension/language-configuration.json",
		"extension/node_modules/a/LICENSE", "extension/node_modules/a/lib/a.js", "extension/package.json",
	}
	if !slices.Equal(names, want) {
		t.Errorf("the archive has\n%q; want\n%q", names, want)
	}

	var extension struct{ Main, Version string }
	text, err := fs.ReadFile(archive, "extension/package.json")
	check(t, err)
	check(t, json.Unmarshal(text, &extension))
	if extension.Version != "1.2.3-rc.1" || !slices.Contains(names, filepath.Join("extension", extension.Main)) {
		t.Errorf("package.json has %+v", extension)
	}

	text, err = fs.ReadFile(archive, "extension.vsixmanifest")
	check(t, err)
	check(t, xml.Unmarshal(text, new(struct{})))
	if !bytes.Contains(text, []byte(`Id="divvy" Version="1.2.3-rc.1" Publisher="divvy-collector"`)) {
		t.Errorf("the manifest is\n%s", text)
	}
}

func TestExtensionWithMissingOrUnlicensedDependencyIsRejected(t *testing.T) {
	f := func(want, licence string, installed ...string) {
		t.Helper()
		r := newExtensionRelease(t, licence, installed...)
		if err := r.writeExtension(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
	f("run npm ci", "MIT")
	f("no licence", "MIT", "a/a.js", "a/lib/LICENSE")
	f("no licence", "GPL-3.0", "a/a.js", "a/LICENSE")
}

// An update of the lock file must not first fail in make release.
func TestLockFilePinsAllowedPackagesWithoutARegistry(t *testing.T) {
	var lock struct {
		Packages map[string]struct{ License, Integrity, Resolved string }
	}
	check(t, readJSON(filepath.Join(extensionDir, "package-lock.json"), &lock))
	delete(lock.Packages, "")
	if len(lock.Packages) == 0 {
		t.Fatal("the lock file has no packages")
	}

	for name, p := range lock.Packages {
		if !allowedLicences[p.License] || p.Integrity == "" || p.Resolved != "" {
			t.Errorf("%s has %+v; want an allowed licence, a checksum and no address", name, p)
		}
	}
}
