package pipeline

import (
	"path/filepath"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// StorageUsers has the IDs whose directories below Env.Dir are in use.
type StorageUsers struct {
	Components []string // includes modules and foreach blocks whose components are not known yet
	Modules    []string // their directories contain those of components
	Stopping   []string // removed components that have not exited

	// Checkouts has the only subdirectory that an import.git among Components needs, by its ID.
	Checkouts map[string]string
}

// LockStorage calls f, and keeps components from being added or updated until it returns. It does
// nothing unless a configuration is running.
func (p *Pipeline) LockStorage(f func(StorageUsers)) {
	p.loadLock.Lock()
	defer p.loadLock.Unlock()

	t := p.store.currentTree()
	if t == nil || p.runner.phase != running {
		return
	}

	users := StorageUsers{Checkouts: p.listCheckouts()}
	for _, n := range t.listComponents() {
		if n.inst != nil || p.store.isIncomplete(n) {
			users.Components = append(users.Components, n.id)
		} else {
			users.Modules = append(users.Modules, n.id)
		}
	}

	for id, inst := range p.runner.stopping {
		if !inst.waitForExit(0) {
			users.Stopping = append(users.Stopping, id)
		}
	}
	f(users)
}

// listCheckouts omits unhealthy imports, whose modules may still use the files of an earlier revision.
func (p *Pipeline) listCheckouts() map[string]string {
	checkouts := map[string]string{}
	for id, g := range p.ComponentsAs[*gitImport]() {
		if state, _ := p.Component(id); state.Health.State == component.Healthy {
			checkouts[id] = filepath.Base(g.checkout.Load().files.Dir)
		}
	}
	return checkouts
}
