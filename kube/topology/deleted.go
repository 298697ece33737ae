package topology

import (
	"maps"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// deletionTTL is how long a deleted host is remembered. It exceeds the hour for which the status lists a
// dead node, because the process may outlive the Node object.
const deletionTTL = 2 * time.Hour

// deletions holds the times at which hosts were deleted, by owner.HostKey. It is immutable.
type deletions map[owner.Key]time.Time

// follow returns the deletions after a change of the hosts, which are the keys of before and after.
func (d deletions) follow(before, after map[string]string, now time.Time) deletions {
	next := deletions{}
	maps.Copy(next, d)
	maps.DeleteFunc(next, func(_ owner.Key, at time.Time) bool { return now.Sub(at) > deletionTTL })

	for host := range before {
		if _, exists := after[host]; !exists {
			next[owner.HostKey(host)] = now
		}
	}
	for host := range after {
		delete(next, owner.HostKey(host))
	}
	return next
}

// IsDeleted reports whether the Watcher has recently seen a Kubernetes node disappear. A host that was
// never listed may be outside this Kubernetes cluster, so it does not count.
func (w *Watcher) IsDeleted(host owner.Key) bool {
	_, ok := w.deleted.Load()[host]
	return ok
}
