package pipeline

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// listRemovedInstances returns the instances of old, which may be nil, that next does not have.
func listRemovedInstances(old, next *tree) (list []*instance) {
	for _, n := range old.listComponents() {
		successor := next.byID(n.id)
		isKept := successor != nil && successor.inst == n.inst
		if n.inst != nil && n.inst.built && !isKept {
			list = append(list, n.inst)
		}
	}
	return list
}

// updateArchive moves the counts of the removed components that have stopped to the archive. The
// result also has the counts of those that still drain their queues.
func (st *store) updateArchive(now time.Time) accounting.Archive {
	st.mu.Lock()
	sum := st.archive
	removed := map[*instance]component.Running{}
	for _, inst := range st.removed {
		removed[inst] = inst.running
	}
	st.mu.Unlock()

	for inst, running := range removed {
		hasStopped := inst.waitForExit(0) // comes first, so that the counts are final
		ledger := inst.flow.Ledger()
		if a, ok := running.As[component.Accountant](); ok {
			ledger.SetCopies(a.ListCounts())
		}

		relay, ok := running.As[component.Relay]()
		isRelay := ok && relay.SendsToCluster()
		sum = sum.Plus(ledger, isRelay, now)
		if hasStopped {
			st.archiveInstance(inst, isRelay, now)
		}
	}
	return sum
}

// archiveInstance does nothing if a concurrent call has archived inst.
func (st *store) archiveInstance(inst *instance, isRelay bool, now time.Time) {
	st.mu.Lock()
	defer st.mu.Unlock()

	if i := slices.Index(st.removed, inst); i >= 0 {
		st.removed = slices.Delete(st.removed, i, i+1)
		st.archive = st.archive.Plus(inst.flow.Ledger(), isRelay, now)
	}
}
