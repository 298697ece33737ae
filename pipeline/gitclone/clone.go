// Package gitclone keeps the files of one revision of a Git repository on disk.
//
//	Dir/current ──► Dir/VERSION/   the newest good version
//	Dir/new/                       a version that is being fetched
//
// Only one commit is fetched, and Git's metadata is not kept. Each Fetch first lists the server's
// references, which is a cheap request.
//
// Invariant: current points to a complete version that passed Check, even if the process is killed
// or the server is unavailable.
package gitclone

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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

// A Source specifies a repository, a revision and the connection settings.
type Source struct {
	URL      string // any address that git clone accepts
	Revision string // a tag, branch or commit, tried in that order; HEAD is the default branch

	Auth     transport.AuthMethod // nil: none; over HTTP, only the origin of URL gets it
	ProxyURL string               // "" uses the proxy from the environment
	NoProxy  string               // hosts that use no proxy at all; only with ProxyURL

	// TLS settings for HTTPS. Certificates and keys are PEM-encoded.
	Insecure            bool // accepts every certificate
	CA, ClientCert, Key []byte

	transport http.RoundTripper // replaces the network in tests
}

// A Copy is a checkout of a Source on disk. It is not safe for concurrent use.
type Copy struct {
	Dir    string // used only by this Copy
	Source Source
	Check  func(root string) error // validates a version before it becomes current

	rejected    string // the last version that failed Check
	rejectedErr error
}

// Root returns the directory of the current files. The path is the same for all versions.
func (c *Copy) Root() string { return filepath.Join(c.Dir, "current") }

// Version returns the hash of the current version, or "" if there is none.
func (c *Copy) Version() string {
	version, _ := os.Readlink(c.Root())
	return version
}

// Forget unsets the current version, so that the next Fetch downloads the files even if they are
// unchanged.
func (c *Copy) Forget() error { return os.Remove(c.Root()) }

// Timeouts for an unresponsive server.
const (
	listTimeout  = 30 * time.Second
	cloneTimeout = 10 * time.Minute
)

// Fetch makes the latest version current. On error, the previous version stays current.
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
		c.rejected = version
		c.rejectedErr = fmt.Errorf("version %.7s: %w", version, err)
		return c.rejectedErr
	}
	return c.activateVersion(fresh, version)
}

// activateVersion atomically makes the files in fresh current.
func (c *Copy) activateVersion(fresh, version string) error {
	old := c.Version()
	files := filepath.Join(c.Dir, version)
	link := filepath.Join(c.Dir, "next")

	if err := errors.Join(os.RemoveAll(files), os.RemoveAll(link)); err != nil {
		return err
	}
	if err := os.Rename(fresh, files); err != nil {
		return err
	}

	// Renaming a new link over the old one replaces it in one step.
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

// isCommit reports whether a revision is a full hash.
func isCommit(revision string) bool { return plumbing.IsHash(revision) }

// hashPrefixPattern matches a full or abbreviated commit hash.
var hashPrefixPattern = regexp.MustCompile(`^[0-9a-f]{7,40}$`)

// resolveRevision queries the server for the reference and hash of the revision. The reference is
// empty for a commit, which may have none.
func (s Source) resolveRevision(ctx context.Context) (plumbing.ReferenceName, string, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	remote := git.NewRemote(memory.NewStorage(), &config.RemoteConfig{
		Name: git.DefaultRemoteName,
		URLs: []string{s.URL},
	})
	list, err := remote.ListContext(ctx, &git.ListOptions{
		Auth:            s.newLogin(ctx),
		InsecureSkipTLS: s.Insecure,
		CABundle:        s.CA,
		ClientCert:      s.ClientCert,
		ClientKey:       s.Key,
	})
	if err != nil {
		return "", "", fmt.Errorf("list revisions: %w", err)
	}

	refs := map[plumbing.ReferenceName]*plumbing.Reference{}
	for _, ref := range list {
		refs[ref.Name()] = ref
	}

	candidates := []plumbing.ReferenceName{
		plumbing.NewTagReferenceName(s.Revision),
		plumbing.NewBranchReferenceName(s.Revision),
		plumbing.ReferenceName(s.Revision),
	}
	for _, name := range candidates {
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

// clone checks out ref into dir, or the commit s.Revision if ref is empty.
func (s Source) clone(ctx context.Context, ref plumbing.ReferenceName, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, cloneTimeout)
	defer cancel()

	o := &git.CloneOptions{
		URL:               s.URL,
		Auth:              s.newLogin(ctx),
		ReferenceName:     ref,
		SingleBranch:      true,
		Depth:             1,
		Tags:              git.NoTags,
		RecurseSubmodules: git.DefaultSubmoduleRecursionDepth,
		InsecureSkipTLS:   s.Insecure,
		CABundle:          s.CA,
		ClientCert:        s.ClientCert,
		ClientKey:         s.Key,
	}

	if ref != "" {
		_, err := cloneChecked(ctx, dir, o)
		return err
	}

	// The commit may be anywhere, so the whole history is needed.
	o.SingleBranch = false
	o.Depth = 0
	o.Tags = git.AllTags
	o.NoCheckout = true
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
