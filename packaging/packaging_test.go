package main

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// The same binary gives the same bytes in each file. This test packs itself, since it is
// smaller than divvy.
func TestPackingTwiceGivesTheSameBytes(t *testing.T) {
	const native = "../divvy"
	if _, err := os.Stat(native); err != nil {
		t.Skip("needs divvy: make build")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	b, err := openBinary(runtime.GOOS + "/" + runtime.GOARCH + "=" + self)
	if err != nil {
		t.Fatal(err)
	}
	pack := func() string {
		t.Helper()
		r := Release{Version: "v1.2.3-rc.1", Time: time.Unix(1800000000, 0), Source: "..", Out: t.TempDir(), Native: native}
		r.Extension = newExtensionRelease(t, "MIT", "a/LICENSE").Extension
		if err := r.Pack([]Binary{b}); err != nil {
			t.Fatal(err)
		}
		return r.Out
	}
	first, second := pack(), pack()
	files, err := os.ReadDir(first)
	if err != nil {
		t.Fatal(err)
	}
	var kinds []string
	for _, f := range files {
		if strings.Contains(f.Name(), "~") {
			t.Errorf("GitHub would rename %s", f.Name())
		}

		kinds = append(kinds, filepath.Ext(f.Name()))
		a, errA := os.ReadFile(filepath.Join(first, f.Name()))
		b, errB := os.ReadFile(filepath.Join(second, f.Name()))
		if errA != nil || errB != nil || !bytes.Equal(a, b) {
			t.Errorf("%s differs: %v %v", f.Name(), errA, errB)
		}
	}
	if got, want := strings.Join(kinds, " "), " .tar .json .gz .tgz .vsix .rpm .deb"; runtime.GOOS == "linux" && got != want {
		t.Errorf("there are files of the kinds%s; want%s", got, want)
	}
}

// A binary is not packed for a platform that it does not run on.
func TestBinaryOfAnotherPlatformIsRejected(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, arg := range []string{self, "plan9/amd64=" + self, runtime.GOOS + "/mips=" + self, "linux/amd64=none"} {
		if _, err := openBinary(arg); err == nil {
			t.Errorf("%s is accepted", arg)
		}
	}
}

// Licence files are recognised by name, and licences by their text.
func TestLicencesAreRecognised(t *testing.T) {
	f := func(name string, want bool) {
		t.Helper()
		if got := licenceName.MatchString(name); got != want {
			t.Errorf("%s: %v", name, got)
		}
	}
	f("LICENSE", true)
	f("LICENCE.txt", true)
	f("MIT-LICENSE", true)
	f("UNLICENSE", true)
	f("NOTICE", true)
	f("COPYING.LESSER", true)
	f("license.go", true) // excluded later by its extension
	f("notices", false)
	apache, err := os.ReadFile("../LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	if kinds := detectLicences(apache); len(kinds) != 1 || kinds[0] != "Apache-2.0" {
		t.Errorf("divvy's licence is %v", kinds)
	}
}

func TestFullVariantHasItsOwnNameAndAllLicences(t *testing.T) {
	b, name := Binary{OS: "linux", Arch: "amd64", Tags: "mongodb,cloudwatch"}, filepath.Join(t.TempDir(), "licences")
	if got := (&Release{Version: "v1.2.3"}).nameFiles(b); got != "divvy-full-1.2.3-linux-amd64" {
		t.Errorf("the name is %s", got)
	}
	if err := writeLicences("..", name, []Binary{b}); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(name)
	for _, want := range []string{"mongodb_exporter", "yet-another-cloudwatch-exporter", "the BPF programs of", "GNU GENERAL PUBLIC LICENSE"} {
		if !bytes.Contains(text, []byte(want)) {
			t.Errorf("the licences lack %q", want)
		}
	}
}
