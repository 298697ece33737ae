package pipeline

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/gitclone"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// gitArguments are the arguments of import.git.
type gitArguments struct {
	Repository string        `alloy:"repository,attr"` // any address that git clone accepts
	Revision   string        `alloy:"revision,attr,optional"`
	Path       string        `alloy:"path,attr"`                    // in the repository: a file, or a directory of *.alloy files
	Every      time.Duration `alloy:"pull_frequency,attr,optional"` // 0: once
	ProxyURL   string        `alloy:"proxy_url,attr,optional"`
	NoProxy    string        `alloy:"no_proxy,attr,optional"`
	ProxyEnv   bool          `alloy:"proxy_from_environment,attr,optional"` // implied unless proxy_url is set
	BasicAuth  *gitBasicAuth `alloy:"basic_auth,block,optional"`
	SSHKey     *gitSSHKey    `alloy:"ssh_key,block,optional"`
	TLS        gitTLS        `alloy:"tls_config,block,optional"`
}

type gitBasicAuth struct {
	Username string            `alloy:"username,attr,optional"`
	Password alloytypes.Secret `alloy:"password,attr,optional"`
}

// gitSSHKey is a client key. The server must be listed in $SSH_KNOWN_HOSTS or ~/.ssh/known_hosts.
type gitSSHKey struct {
	Username   string            `alloy:"username,attr"`
	Key        alloytypes.Secret `alloy:"key,attr,optional"`
	File       string            `alloy:"key_file,attr,optional"`
	Passphrase alloytypes.Secret `alloy:"passphrase,attr,optional"`
}

type gitTLS struct {
	CA       string            `alloy:"ca_pem,attr,optional"`
	CAFile   string            `alloy:"ca_file,attr,optional"`
	Cert     string            `alloy:"cert_pem,attr,optional"`
	CertFile string            `alloy:"cert_file,attr,optional"`
	Key      alloytypes.Secret `alloy:"key_pem,attr,optional"`
	KeyFile  string            `alloy:"key_file,attr,optional"`
	Insecure bool              `alloy:"insecure_skip_verify,attr,optional"`
}

// SetToDefault implements syntax.Defaulter.
func (a *gitArguments) SetToDefault() { *a = gitArguments{Revision: "HEAD", Every: time.Minute} }

// Validate implements syntax.Validator.
func (a *gitArguments) Validate() error {
	var errs []error
	if _, err := transport.NewEndpoint(a.Repository); err != nil || a.Repository == "" {
		errs = append(errs, errors.New("repository must be an address that git clone accepts"))
	}
	if !filepath.IsLocal(a.Path) {
		errs = append(errs, fmt.Errorf("path %q must be inside the repository", a.Path))
	}
	if a.Revision == "" {
		errs = append(errs, errors.New("revision is empty; leave it out for the default branch"))
	}
	if a.Every < 0 {
		errs = append(errs, errors.New("pull_frequency must not be negative"))
	}
	if a.BasicAuth != nil && a.SSHKey != nil {
		errs = append(errs, errors.New("set one of basic_auth and ssh_key"))
	}

	hasBothProxies := a.ProxyEnv && a.ProxyURL != ""
	lacksProxyURL := a.NoProxy != "" && a.ProxyURL == ""
	if hasBothProxies || lacksProxyURL {
		errs = append(errs, errors.New("set proxy_url, with or without no_proxy, or proxy_from_environment"))
	}

	hasBothForms := map[string]bool{
		"ca":   a.TLS.CA != "" && a.TLS.CAFile != "",
		"cert": a.TLS.Cert != "" && a.TLS.CertFile != "",
		"key":  a.TLS.Key != "" && a.TLS.KeyFile != "",
	}
	for name, both := range hasBothForms {
		if both {
			errs = append(errs, fmt.Errorf("tls_config: set one of %s_pem and %[1]s_file", name))
		}
	}

	return errors.Join(errs...)
}

// buildSource converts the arguments to a gitclone.Source, reading key and certificate files.
func (a gitArguments) buildSource() (gitclone.Source, error) {
	s := gitclone.Source{
		URL:      a.Repository,
		Revision: a.Revision,
		ProxyURL: a.ProxyURL,
		NoProxy:  a.NoProxy,
		Insecure: a.TLS.Insecure,
	}

	var errs []error
	read := func(text, file string) []byte {
		if text != "" || file == "" {
			return []byte(text)
		}
		content, err := charset.ReadStream(file)
		errs = append(errs, err)
		return content
	}

	s.CA = read(a.TLS.CA, a.TLS.CAFile)
	s.ClientCert = read(a.TLS.Cert, a.TLS.CertFile)
	s.Key = read(string(a.TLS.Key), a.TLS.KeyFile)

	if a.BasicAuth != nil {
		s.Auth = &githttp.BasicAuth{Username: a.BasicAuth.Username, Password: string(a.BasicAuth.Password)}
	}
	if k := a.SSHKey; k != nil {
		key := read(string(k.Key), k.File)
		if errors.Join(errs...) == nil {
			auth, err := gitssh.NewPublicKeys(k.Username, key, string(k.Passphrase))
			if err != nil {
				return s, fmt.Errorf("ssh_key: %w", err)
			}
			s.Auth = auth
		}
	}
	return s, errors.Join(errs...)
}

// A gitImport is a running import.git. It starts with the files from a previous run, so that an
// unavailable server does not block startup. Without such files, its custom components wait for the
// first pull.
type gitImport struct {
	env      component.Env
	checkout *cell.Cell[*checkout]

	mu     sync.Mutex
	health component.Health
	last   importContent
}

// A checkout is the local copy of the repository for one set of arguments.
type checkout struct {
	args  gitArguments
	files gitclone.Copy
}

func newGitKind() component.Kind {
	k := component.Of[gitArguments, importContent]("import.git", newGitImport)
	k.CachesCredentials = func(args any) bool { return args.(gitArguments).Every > 0 } // an update pulls
	return k
}

func newGitImport(env component.Env, args gitArguments) (component.Instance[gitArguments], error) {
	g := &gitImport{env: env}
	c, err := g.newCheckout(args)
	if err != nil {
		return nil, err
	}

	g.checkout = cell.New(c)
	if err := g.exportCached(c); err != nil {
		return g, c.files.Forget() // so that they are fetched again
	}
	return g, nil
}

// newCheckout does not contact the server. Each repository and revision has its own directory, so
// that their files are never mixed up.
func (g *gitImport) newCheckout(args gitArguments) (*checkout, error) {
	source, err := args.buildSource()
	if err != nil {
		return nil, err
	}

	id := sha256.Sum256([]byte(args.Repository + "\n" + args.Revision))
	files := gitclone.Copy{
		Dir:    filepath.Join(g.env.Dir, fmt.Sprintf("%x", id[:8])),
		Source: source,
		Check:  args.validateLibrary,
	}
	return &checkout{args: args, files: files}, nil
}

// validateLibrary returns an error if the library below root cannot be read or parsed.
func (a gitArguments) validateLibrary(root string) error {
	content, err := readLibrary(filepath.Join(root, a.Path))
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), root+string(filepath.Separator), ""))
	}

	short := map[string][]byte{}
	for name, text := range content.files {
		short[strings.TrimPrefix(name, root+string(filepath.Separator))] = text
	}

	if _, ds := graph.Parse(sortedNames(short), short); len(ds) > 0 {
		return ds[0]
	}
	return nil
}

// exportCached exports the files on disk, if any, or returns the reason why they are unusable.
func (g *gitImport) exportCached(c *checkout) error {
	version := c.files.Version()
	if version == "" {
		g.setHealth(component.Unhealthy, "waiting for the first pull")
		return nil
	}

	err := c.args.validateLibrary(c.files.Root())
	if err == nil {
		err = g.exportIfChanged(c)
	}
	if err != nil {
		g.setHealth(component.Unhealthy, "the files on disk cannot be used: "+err.Error())
		return err
	}

	message := fmt.Sprintf("uses the last good checkout, version %.7s, until the server responds", version)
	g.setHealth(component.Healthy, message)
	return nil
}

// exportIfChanged exports the current files if they have changed.
func (g *gitImport) exportIfChanged(c *checkout) error {
	content, err := readLibrary(filepath.Join(c.files.Root(), c.args.Path))
	if err != nil {
		return err
	}

	g.mu.Lock()
	changed := !reflect.DeepEqual(content, g.last)
	g.last = content
	g.mu.Unlock()

	if changed {
		g.env.Export(content)
	}
	return nil
}

// setHealth sets the health, and reports whether it has changed.
func (g *gitImport) setHealth(state component.HealthState, message string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	changed := state != g.health.State || message != g.health.Message
	g.health = component.Health{State: state, Message: message, Since: time.Now()}
	return changed
}

// Health reports the version in use and the result of the last pull.
func (g *gitImport) Health() component.Health {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.health
}

// Update triggers a pull with the new arguments. The previous content stays in use until new
// content is available.
func (g *gitImport) Update(args gitArguments) error {
	c, err := g.newCheckout(args)
	if err != nil {
		return err
	}

	_ = g.exportCached(c) // Health reports the error, and the next pull may fix it
	g.checkout.Set(c)
	return nil
}

// Run pulls until ctx is done.
func (g *gitImport) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		c, changed := g.checkout.Get()
		g.pullLoop(ctx, c, changed)
	}
	return nil
}

// maxPullBackoff is the longest delay before a failed pull is retried.
const maxPullBackoff = time.Minute

// pullLoop pulls until ctx is done or the arguments have changed.
func (g *gitImport) pullLoop(ctx context.Context, c *checkout, changed <-chan struct{}) {
	for {
		wait := c.args.Every
		if err := g.pullOnce(ctx, c); err != nil {
			wait = min(cmp.Or(wait, maxPullBackoff), maxPullBackoff)
		}

		var due <-chan time.Time
		if wait > 0 {
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			return
		case <-due:
		}
	}
}

// pullOnce fetches and exports the latest version, and updates the health.
func (g *gitImport) pullOnce(ctx context.Context, c *checkout) error {
	err := c.files.Fetch(ctx)
	if err == nil {
		err = g.exportIfChanged(c)
	}

	version := c.files.Version()
	switch {
	case ctx.Err() != nil:
	case err == nil:
		g.setHealth(component.Healthy, fmt.Sprintf("version %.7s of %s", version, c.args.Revision))
	default:
		effect := "nothing is imported yet"
		if version != "" {
			effect = fmt.Sprintf("version %.7s is still used", version)
		}
		isNew := g.setHealth(component.Unhealthy, fmt.Sprintf("cannot pull: %v; %s", err, effect))
		if isNew {
			g.env.Log.Error("cannot pull the repository; "+effect, "err", err)
		}
	}
	return err
}
