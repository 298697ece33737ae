package pipeline

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/filewatch"
)

// credentialsInterval is the time between two checks of the files. A change is applied at the second
// check that sees it, so within five seconds.
const credentialsInterval = 2 * time.Second

// A credentialWatch follows the credentials that a component has read in one build or update. Only
// followCredentials uses its fields.
type credentialWatch struct {
	files      *filewatch.CredentialWatch
	lastLogged string // the latest error
}

// newCredentialWatch returns nil if the component caches no credentials from files.
func (i *instance) newCredentialWatch(args any) *credentialWatch {
	if i.kind.CachesCredentials == nil || !i.kind.CachesCredentials(args) {
		return nil
	}

	files := filewatch.FindCredentials(args)
	if len(files) == 0 {
		return nil
	}
	return &credentialWatch{files: filewatch.NewCredentialWatch(files)}
}

// followCredentials updates the components whose credentials change, until ctx is done. It polls
// without loadLock, so that a hung file system delays neither discovery nor the shutdown.
func (p *Pipeline) followCredentials(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(credentialsInterval):
		}

		if t := p.store.currentTree(); t != nil {
			for _, n := range t.nodes {
				p.checkCredentials(ctx, n)
			}
		}
	}
}

func (p *Pipeline) checkCredentials(ctx context.Context, n *node) {
	if n.inst == nil {
		return
	}
	w := n.inst.credentials.Load()
	if w == nil {
		return
	}

	hasChanged, err := w.files.Poll()
	if hasChanged {
		err = p.applyCredentials(ctx, n, w)
	}

	if err != nil && err.Error() != w.lastLogged {
		w.lastLogged = err.Error()
		p.log.Warn("cannot use the changed credentials; keeping the previous ones", "component", n.id, "err", err)
	}
}

// applyCredentials updates a component with its current arguments, unless it has changed since w was polled.
func (p *Pipeline) applyCredentials(ctx context.Context, n *node, w *credentialWatch) error {
	p.loadLock.Lock()
	defer p.loadLock.Unlock()

	isCurrent := p.store.currentTree().byID(n.id) == n && n.inst.credentials.Load() == w
	if ctx.Err() != nil || !isCurrent || !n.inst.built {
		return nil
	}

	if err := n.inst.callUpdate(n.inst.args); err != nil {
		return err
	}
	p.log.Info("read the changed credentials", "component", n.id)
	return nil
}
