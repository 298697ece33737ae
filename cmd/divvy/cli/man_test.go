package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cmd/divvy/node"
)

// Each command has a page that lists its flags and does not depend on the build machine.
func TestEachCommandHasManPage(t *testing.T) {
	dir := t.TempDir()
	if code := execute([]string{"man", dir}, console{variant: testVariant(), in: strings.NewReader(""), out: io.Discard, err: io.Discard}); code != 0 {
		t.Fatalf("exit code %d", code)
	}
	page := func(name string) string {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	f := func(name string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(page(name), part) {
				t.Errorf("%s has no %q:\n%s", name, part, page(name))
			}
		}
	}
	f("divvy.1", ".TH DIVVY 1", ".BR divvy\\-run (1)")
	f("divvy-run.1", "Run a configuration", `\fB\-\-storage.path\fR=\fIdirectory\fR`, "(default: data\\-divvy/)", "the name of the host")
	f("divvy-fleet-status.1", "INHERITED OPTIONS", `\-\-addr`)
	if strings.Contains(page("divvy-run.1"), node.HostName()+")") {
		t.Error("a page names this host")
	}
}

func TestRoffMacrosAreEscaped(t *testing.T) {
	if got, want := escapeRoff("a-b\n.alloy\n'x\\"), "a\\-b\n\\&.alloy\n\\&'x\\e"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
