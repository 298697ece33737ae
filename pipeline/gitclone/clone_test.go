package gitclone

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/gitclone/gittest"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func newCopy(t *testing.T, url, revision string) *Copy {
	return &Copy{Dir: t.TempDir(), Source: Source{URL: url, Revision: revision}, Check: func(string) error { return nil }}
}

func readContent(t *testing.T, c *Copy) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(c.Root(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func mustFetch(t *testing.T, c *Copy) {
	t.Helper()
	if err := c.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestCopyFollowsABranch(t *testing.T) {
	testenv.RequireIntegration(t, "Git")
	repo := gittest.New(t)
	repo.Commit("file", "one")
	c := newCopy(t, repo.URL, "HEAD")
	mustFetch(t, c)
	if got := readContent(t, c); got != "one" {
		t.Errorf("file has %q", got)
	}
	repo.Commit("file", "two")
	mustFetch(t, c)
	mustFetch(t, c)
	if got := readContent(t, c); got != "two" {
		t.Errorf("file has %q", got)
	}
	if kept, _ := os.ReadDir(c.Dir); len(kept) != 2 { // the symlink and its target
		t.Errorf("kept %v", kept)
	}
}

func TestARevisionIsATagABranchOrACommit(t *testing.T) {
	testenv.RequireIntegration(t, "Git")
	repo := gittest.New(t)
	first := repo.Commit("file", "one")
	repo.Tag("v1")
	repo.Commit("file", "two")
	f := func(revision, want string) {
		t.Helper()
		c := newCopy(t, repo.URL, revision)
		mustFetch(t, c)
		if got := readContent(t, c); got != want {
			t.Errorf("%s: file has %q; want %q", revision, got, want)
		}
	}
	f("v1", "one")
	f("main", "two")
	f(first, "one")
	f(first[:8], "one")
	if err := newCopy(t, repo.URL, "none").Fetch(t.Context()); err == nil || !strings.Contains(err.Error(), `no tag, branch or commit "none"`) {
		t.Errorf("unknown revision: %v", err)
	}
}

func TestFailedFetchKeepsPreviousVersion(t *testing.T) {
	testenv.RequireIntegration(t, "Git")
	repo := gittest.New(t)
	repo.Commit("file", "good")
	c := newCopy(t, repo.URL, "main")
	checks := 0
	c.Check = func(root string) error {
		checks++
		if text, _ := os.ReadFile(filepath.Join(root, "file")); string(text) != "good" {
			return errors.New("it is bad")
		}
		return nil
	}
	mustFetch(t, c)
	repo.Commit("file", "bad")
	for range 2 {
		if err := c.Fetch(t.Context()); err == nil || !strings.Contains(err.Error(), "it is bad") {
			t.Errorf("a bad version is accepted: %v", err)
		}
	}
	if checks != 2 {
		t.Errorf("%d versions were fetched; want 2", checks)
	}
	if err := os.Rename(repo.URL, repo.URL+".gone"); err != nil {
		t.Fatal(err)
	}
	if err := c.Fetch(t.Context()); err == nil {
		t.Error("Fetch succeeded for a missing repository")
	}
	if got := readContent(t, c); got != "good" {
		t.Errorf("file has %q", got)
	}
}
