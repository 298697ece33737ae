package match

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestStalledScanDoesNotDelayTheNext(t *testing.T) {
	var p scanPacer
	f := func(took, want time.Duration) {
		t.Helper()
		if got := p.chooseDelay(took, 10*time.Second); got != want {
			t.Errorf("after %s: got %s, want %s", took, got, want)
		}
	}
	f(time.Second, 9*time.Second)
	f(10*time.Millisecond, 500*time.Millisecond)
	f(time.Second, 500*time.Millisecond)
	f(time.Minute, minDelay)
}

func TestLoopsOfLinksAreNotFollowed(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"logs/a", "other"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, dir, "app.log"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{"logs/current": ".", "logs/a/up": "../..", "logs/b": "../other", "other/back": "../logs"} {
		if err := os.Symlink(to, filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}

	for _, pattern := range []string{"/logs/**/*.log", "/logs/**/app.log"} {
		found := Expand(Config{Targets: []telemetry.Target{labels.FromStrings(Path, root+pattern)}}, time.Now()).Targets
		if len(found) != 2 || found[0].Get(Path) != root+"/logs/a/app.log" || found[1].Get(Path) != root+"/logs/b/app.log" {
			t.Errorf("%s matches %v", pattern, found)
		}
	}
}
