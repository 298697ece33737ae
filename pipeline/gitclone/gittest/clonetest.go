// Package gittest creates Git repositories for tests.
package gittest

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5/memfs"
	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-billy/v5/util"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// A Repo is a bare repository on disk with the branch main.
type Repo struct {
	URL string // its directory

	t    *testing.T
	repo *git.Repository
	tree *git.Worktree
}

// New returns an empty repository. Cloning it requires the git executable.
func New(t *testing.T) *Repo {
	t.Helper()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git, which serves a local repository")
	}

	dir := filepath.Join(t.TempDir(), "repo.git")
	store := filesystem.NewStorage(osfs.New(dir), cache.NewObjectLRUDefault())
	repo, err := git.InitWithOptions(store, memfs.New(), git.InitOptions{DefaultBranch: plumbing.Main})
	if err != nil {
		t.Fatal(err)
	}
	tree, err := repo.Worktree()
	if err != nil {
		t.Fatal(err)
	}
	return &Repo{URL: dir, t: t, repo: repo, tree: tree}
}

// Commit commits a file with the given text, and returns the commit's hash.
func (r *Repo) Commit(name, text string) string {
	r.t.Helper()
	if err := util.WriteFile(r.tree.Filesystem, name, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
	if _, err := r.tree.Add(name); err != nil {
		r.t.Fatal(err)
	}

	author := &object.Signature{Name: "test", When: time.Now()}
	hash, err := r.tree.Commit("change "+name, &git.CommitOptions{Author: author})
	if err != nil {
		r.t.Fatal(err)
	}
	return hash.String()
}

// Tag tags the latest commit.
func (r *Repo) Tag(name string) {
	r.t.Helper()
	head, err := r.repo.Head()
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := r.repo.CreateTag(name, head.Hash(), nil); err != nil {
		r.t.Fatal(err)
	}
}
