package pipeline

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/pipeline/gitclone/gittest"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// formatLibrary returns a library whose component "one" exports the string n.
func formatLibrary(n string) string {
	return `declare "one" { export "n" { value = "` + n + `" } }`
}

// waitUntil polls condition, and fails the test with the current state after a timeout.
func waitUntil(t *testing.T, condition func() bool, describeState func() string) {
	t.Helper()
	poll, timeout := time.NewTicker(10*time.Millisecond), time.After(time.Minute)
	defer poll.Stop()
	for !condition() {
		select {
		case <-poll.C:
		case <-timeout:
			t.Fatalf("timed out; current state: %s", describeState())
		}
	}
}

// awaitEvent waits for an event that contains text.
func awaitEvent(t *testing.T, rec *recorder, text string) {
	t.Helper()
	seen := ""
	waitUntil(t, func() bool {
		seen += rec.drainEvents()
		return strings.Contains(seen, text)
	}, func() string { return seen })
}

func TestModuleThatWasNeverFetchedIsNotHealthy(t *testing.T) {
	cfg := newTestConfig(newRecorder(), nil)
	cfg.Env.Dir = t.TempDir()
	p, stop := startPipeline(t, cfg, `
		import.git "lib" {
			repository = "`+filepath.Join(t.TempDir(), "missing")+`"
			path       = "lib"
		}
		test.pass "in" { value = "x" }
		lib.one "a" { n = test.pass.in.value }`)

	health := func(id string) string {
		s, _ := p.Component(id)
		return s.Health.Message
	}
	waitUntil(t, func() bool { return strings.Contains(health("import.git.lib"), "nothing is imported yet") }, func() string { return health("import.git.lib") })
	if got := health("lib.one.a"); got != "waiting for import.git.lib" {
		t.Errorf("the module's health is %q", got)
	}

	if err := stop(); err != nil {
		t.Fatal(err)
	}
}

func TestImportGitFollowsItsRepositoryAndStartsWithoutIt(t *testing.T) {
	testenv.RequireIntegration(t, "Git")
	repo := gittest.New(t)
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
	repo.Commit("lib/a.alloy", "declare {") // an invalid version does not replace the valid one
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

func TestGitSourceHasTheProxySettings(t *testing.T) {
	source, err := gitArguments{ProxyURL: "http://proxy.example.org", NoProxy: "example.org"}.buildSource()
	if err != nil || source.ProxyURL != "http://proxy.example.org" || source.NoProxy != "example.org" {
		t.Errorf("got %+v, %v", source, err)
	}
}
