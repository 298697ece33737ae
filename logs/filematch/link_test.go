package filematch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestBrokenLinkThatAPatternNamesIsReported(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "link")
	if err := os.Symlink(filepath.Join(dir, "unmounted"), link); err != nil {
		t.Fatal(err)
	}

	files := scanner{search: searchFiles}
	f := func(pattern string, want bool) {
		t.Helper()
		files.scan(Config{Targets: []telemetry.Target{labels.FromStrings(Path, dir+pattern)}}, time.Now())
		if got := files.found.Unreadable; strings.Contains(got[link], "unmounted") != want {
			t.Errorf("%s: got %q", pattern, got)
		}
	}
	f("/**/*.log", false)
	f("/missing/*.log", false)
	f("/link", true)
	f("/link/app/*.log", true)

	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
	f("/link/app/*.log", false)
}
