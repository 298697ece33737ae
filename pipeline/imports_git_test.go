package pipeline

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/pipeline/clone/clonetest"
)

// formatLibrary is a library whose component "one" exports the text n.
func formatLibrary(n string) string {
	return `declare "one" { export "n" { value = "` + n + `" } }`
}

// waitUntil waits until right returns true; otherwise it shows what was there instead.
func waitUntil(t *testing.T, condition func() bool, describeState func() string) {
	t.Helper()
	poll, timeout := time.NewTicker(10*time.Millisecond), time.After(time.Minute)
	defer poll.Stop()
	for !condition() {
		select {
		case <-poll.C:
		case <-timeout:
			t.Fatalf("never happens; instead: %s", describeState())
		}
	}
}

// awaitEvent waits until the recorder has noted something with this text.
func awaitEvent(t *testing.T, rec *recorder, text string) {
	t.Helper()
	seen := ""
	waitUntil(t, func() bool {
		seen += rec.drainEvents()
		return strings.Contains(seen, text)
	}, func() string { return seen })
}

func TestImportGitFollowsItsRepositoryAndStartsWithoutIt(t *testing.T) {
	repo := clonetest.New(t)
	repo.Commit("lib/a.alloy", formatLibrary("first"))
	config := `
		import.git "lib" {
			repository     = "` + repo.URL + `"
			path           = "lib"
			pull_frequency = "20ms"
		}
		lib.one "a" { }
		test.pass "out" { value = lib.one.a.n }`
	dir := t.TempDir()
	run := func() (*Pipeline, *recorder, func() error) {
		rec := newRecorder()
		cfg := newTestConfig(rec, nil)
		cfg.Env.Dir = dir
		p, stop := startPipeline(t, cfg, config)
		return p, rec, stop
	}

	p, rec, stop := run()
	health := func() string {
		s, _ := p.Component("import.git.lib")
		return s.Health.Message
	}
	awaitEvent(t, rec, "{Value:first}")
	repo.Commit("lib/a.alloy", formatLibrary("second"))
	awaitEvent(t, rec, "{Value:second}")
	repo.Commit("lib/a.alloy", "declare {") // which does not replace the good one
	waitUntil(t, func() bool { return strings.Contains(health(), "cannot pull") }, health)
	if err := stop(); err != nil {
		t.Fatal(err)
	}

	if err := os.Rename(repo.URL, repo.URL+".gone"); err != nil {
		t.Fatal(err)
	}
	p, rec, stop = run()
	awaitEvent(t, rec, "{Value:second}")
	waitUntil(t, func() bool { return strings.Contains(health(), "is still used") }, health)
	if err := stop(); err != nil {
		t.Fatal(err)
	}
}
