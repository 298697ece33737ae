// Package clone keeps the files of one revision of a Git repository on disk.
//
//	Dir/current ──► Dir/VERSION/   the newest good version
//	Dir/new/                       a version that is being fetched
//
// Only one commit is fetched, and what Git needs beside the files is not kept. Each
// Fetch asks the server for the names of its versions first, which is a small answer.
//
// Invariant: current leads to complete files that passed Check, also when the process
// is killed or the server is away.
package clone

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/storage/memory"
)

// A Source says which files are wanted, and how the server is asked.
type Source struct {
	URL      string // whatever git clone takes
	Revision string // a tag, else a branch, else a commit; HEAD: what the server has by default

	Auth     transport.AuthMethod // nil: none
	ProxyURL string               // "": as the environment says

	// For HTTPS, as PEM.
	Insecure            bool // accepts every certificate
	CA, ClientCert, Key []byte
}

// A Copy is the files of a Source on disk. One goroutine at a time may use it.
type Copy struct {
	Dir    string // its own
	Source Source
	Check  func(root string) error // whether a version may become current

	rejected    string // a version that did not pass
	rejectedErr error
}

// Root returns the folder of the current files. It stays the same when they change.
func (c *Copy) Root() string { return filepath.Join(c.Dir, "current") }

// Version returns the hash of what is current; "" if nothing is.
func (c *Copy) Version() string {
	version, _ := os.Readlink(c.Root())
	return version
}

// Forget makes nothing current, so that the next Fetch brings even the same version.
func (c *Copy) Forget() error { return os.Remove(c.Root()) }

// Limits on a server that does not answer.
const (
	listTimeout  = 30 * time.Second
	cloneTimeout = 10 * time.Minute
)

// Fetch makes the newest version current. If it fails, the last one stays.
func (c *Copy) Fetch(ctx context.Context) error {
	if isCommit(c.Source.Revision) && c.Version() == c.Source.Revision {
		return nil // a commit does not change
	}
	ref, version, err := c.Source.resolveRevision(ctx)
	switch {
	case err != nil:
		return err
	case version == c.Version():
		return nil
	case version == c.rejected:
		return c.rejectedErr
	}
	fresh := filepath.Join(c.Dir, "new")
	defer os.RemoveAll(fresh)
	if err := errors.Join(os.RemoveAll(fresh), os.MkdirAll(c.Dir, 0o750)); err != nil {
		return err
	}
	if err := c.Source.clone(ctx, ref, fresh); err != nil {
		return fmt.Errorf("clone %s: %w", c.Source.Revision, err)
	}
	if err := os.RemoveAll(filepath.Join(fresh, git.GitDirName)); err != nil {
		return err
	}
	if err := c.Check(fresh); err != nil {
		c.rejected, c.rejectedErr = version, fmt.Errorf("version %.7s: %w", version, err)
		return c.rejectedErr
	}
	return c.activateVersion(fresh, version)
}

// activateVersion makes the files in fresh current, in one step for whoever reads.
func (c *Copy) activateVersion(fresh, version string) error {
	old, files, link := c.Version(), filepath.Join(c.Dir, version), filepath.Join(c.Dir, "next")
	if err := errors.Join(os.RemoveAll(files), os.RemoveAll(link)); err != nil {
		return err
	}
	if err := os.Rename(fresh, files); err != nil {
		return err
	}
	if err := os.Symlink(version, link); err != nil {
		return err
	}
	if err := os.Rename(link, c.Root()); err != nil {
		return err
	}
	if old != "" {
		return os.RemoveAll(filepath.Join(c.Dir, old))
	}
	return nil
}

// isCommit reports whether a revision is a whole hash.
func isCommit(revision string) bool { return plumbing.IsHash(revision) }

// hashPrefixPattern is what may name a commit.
var hashPrefixPattern = regexp.MustCompile(`^[0-9a-f]{7,40}$`)

// resolveRevision asks the server what the revision is now: a reference and its hash. For a
// commit, which no reference has to lead to, the reference is empty.
func (s Source) resolveRevision(ctx context.Context) (plumbing.ReferenceName, string, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	remote := git.NewRemote(memory.NewStorage(), &config.RemoteConfig{Name: git.DefaultRemoteName, URLs: []string{s.URL}})
	list, err := remote.ListContext(ctx, &git.ListOptions{
		Auth: s.Auth, InsecureSkipTLS: s.Insecure, CABundle: s.CA, ClientCert: s.ClientCert, ClientKey: s.Key,
		ProxyOptions: s.buildProxyOptions(ctx),
	})
	if err != nil {
		return "", "", fmt.Errorf("ask for revisions: %w", err)
	}
	refs := map[plumbing.ReferenceName]*plumbing.Reference{}
	for _, ref := range list {
		refs[ref.Name()] = ref
	}
	for _, name := range []plumbing.ReferenceName{plumbing.NewTagReferenceName(s.Revision), plumbing.NewBranchReferenceName(s.Revision), plumbing.ReferenceName(s.Revision)} {
		ref := refs[name]
		if ref != nil && ref.Type() == plumbing.SymbolicReference {
			ref = refs[ref.Target()]
		}
		if ref != nil {
			return ref.Name(), ref.Hash().String(), nil
		}
	}
	if hashPrefixPattern.MatchString(s.Revision) {
		return "", s.Revision, nil
	}
	return "", "", fmt.Errorf("the repository has no tag, branch or commit %q", s.Revision)
}

// clone brings the files of ref to dir; without ref, those of the commit Revision.
func (s Source) clone(ctx context.Context, ref plumbing.ReferenceName, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, cloneTimeout)
	defer cancel()
	o := &git.CloneOptions{
		URL: s.URL, Auth: s.Auth, ReferenceName: ref, SingleBranch: true, Depth: 1, Tags: git.NoTags,
		RecurseSubmodules: git.DefaultSubmoduleRecursionDepth,
		InsecureSkipTLS:   s.Insecure, CABundle: s.CA, ClientCert: s.ClientCert, ClientKey: s.Key,
		ProxyOptions: s.buildProxyOptions(ctx),
	}
	if ref != "" {
		_, err := cloneChecked(ctx, dir, o)
		return err
	}
	o.SingleBranch, o.Depth, o.Tags, o.NoCheckout = false, 0, git.AllTags, true // the commit may be anywhere
	repo, err := cloneChecked(ctx, dir, o)
	if err != nil {
		return err
	}
	hash, err := repo.ResolveRevision(plumbing.Revision(s.Revision))
	if err != nil {
		return err
	}
	tree, err := repo.Worktree()
	if err != nil {
		return err
	}
	return tree.Checkout(&git.CheckoutOptions{Hash: *hash, Force: true})
}
