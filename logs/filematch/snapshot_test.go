package filematch

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestSnapshotIsCurrentUntilTheResultMayChange(t *testing.T) {
	create := func(name string) func() error {
		return func() error { return os.WriteFile(name, []byte("text"), 0o644) }
	}
	f := func(pattern string, change func() error, want bool) {
		t.Helper()
		t.Chdir(t.TempDir())
		if err := errors.Join(os.MkdirAll("logs/a", 0o755), create("logs/a/1.log")(), os.Symlink("../../target", "logs/a/link.log")); err != nil {
			t.Fatal(err)
		}
		_, s := searchFiles(Config{Targets: []telemetry.Target{labels.FromStrings(Path, pattern)}}, time.Now())
		before := s.isCurrent()
		if err := change(); err != nil || !before || s.isCurrent() != want {
			t.Errorf("%s: current before the change: %t, after it: %t; want true and %t: %v", pattern, before, s.isCurrent(), want, err)
		}
	}
	f("logs/*/*.log", create("logs/a/1.log"), true)
	f("logs/*/*.log", create("logs/a/2.log"), false)
	f("logs/*/*.log", create("target"), false)
	f("logs/**/*.log", func() error { return os.Rename("logs/a/1.log", "logs/a/2.log") }, false)
	f("logs/*/2.log", create("logs/a/2.log"), false)
	f("logs/a/1.log", func() error { return os.Remove("logs/a/1.log") }, false)
	f("other/*/*.log", func() error { return os.Rename("logs", "other") }, false)
}
