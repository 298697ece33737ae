package targets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// maxListing is the number of watches that may wait for their first list at one time. It
// bounds the memory that these lists take.
const maxListing = 8

// An activeWatch is a running watch.
type activeWatch struct {
	*watch.Watch
	stop     func()
	host     string // of its pods; "": any
	isListed bool   // it has sent a complete list
}

// isSettled reports whether the watch has been listed or denied.
func (w *activeWatch) isSettled() bool { return w.isListed || w.Denied() }

// A watchUpdate is a change with the watch that received it.
type watchUpdate struct {
	source *activeWatch
	change
}

// A session is the state of a running discoverer. It starts and stops the watches of pods.
type session struct {
	*discoverer
	deliver    func(watchUpdate) // called by the watches
	table      targetTable
	metadata   []*activeWatch // of the attachments
	podWatches map[watch.Key]*activeWatch
	hosts      *hostChooser // nil: the node always needs all pods

	desired    map[watch.Key]string // the watches of pods, with their hosts; nil: not known yet
	isComplete bool                 // all desired watches are settled
	groups     []targetlist.Group   // changed groups that have not been sent yet
}

func newSession(d *discoverer, deliver func(watchUpdate)) *session {
	s := &session{
		discoverer: d,
		deliver:    deliver,
		podWatches: map[watch.Key]*activeWatch{},
		table:      targetTable{pods: map[watch.Key]podSet{}, attachments: slices.Collect(maps.Values(d.attached))},
	}

	for key := range d.attached {
		s.metadata = append(s.metadata, s.startWatch(key, ""))
	}

	if d.sharing != nil && d.sharing.Node != nil {
		s.hosts = &hostChooser{
			node:    d.sharing.Node,
			nodes:   s.startWatch(hostsKey, ""),
			names:   map[string]bool{},
			deleted: map[string]time.Time{},
		}
	}
	return s
}

func (s *session) startWatch(key watch.Key, host string) *activeWatch {
	f := &activeWatch{host: host}
	store := forwardingStore{
		receive:   func(c change) { s.deliver(watchUpdate{f, c}) },
		host:      host,
		marksHost: s.sharing != nil,
	}
	f.Watch, f.stop = s.watches.Reflect(key, store, s.failures.Inc)
	return f
}

// applyUpdate applies u, and reports whether the desired watches may have changed.
func (s *session) applyUpdate(u watchUpdate) (needsPlan bool) {
	f := u.source
	isFirst := u.isComplete && !f.isListed
	f.isListed = f.isListed || isFirst

	switch a := s.attached[f.Key]; {
	case f.Key == hostsKey:
		return s.hosts.applyChange(u.change) || isFirst
	case a != nil:
		s.groups = append(s.groups, s.table.applyAttached(a, u.change)...)
		return isFirst
	case s.podWatches[f.Key] != f: // it has been stopped
		return false
	}

	s.events.WithLabelValues("pod", u.event).Add(float64(len(u.objects)))
	groups := s.table.applyPods(f.Key, u.change)
	s.groups = append(s.groups, groups...)

	if isFirst {
		if len(groups) > 0 {
			s.groups[len(s.groups)-1].IsUrgent = true
		}
		s.reconcile()
	}
	return false
}

// planWatches computes the desired watches. The result is closed when the View changes, or is nil.
func (s *session) planWatches(now time.Time) (viewChanged <-chan struct{}) {
	hosts, isKnown := []string{""}, true
	if s.hosts != nil {
		_, viewChanged = s.hosts.node.View.Get()
		hosts, isKnown = s.hosts.chooseHosts(now, s.listWatchedHosts())
	}

	// The pods are listed last, so that no target appears without its attached labels.
	if !isKnown || slices.ContainsFunc(s.metadata, func(f *activeWatch) bool { return !f.isListed }) {
		return viewChanged
	}

	s.desired = make(map[watch.Key]string, len(hosts)*len(s.pods))
	for _, key := range s.pods {
		for _, host := range hosts {
			s.desired[restrictToHost(key, host)] = host
		}
	}
	s.reconcile()
	return viewChanged
}

// listWatchedHosts returns whether the watches of each watched host have pods.
func (s *session) listWatchedHosts() map[string]bool {
	hasPods := map[string]bool{}
	for key, f := range s.podWatches {
		hasPods[f.host] = hasPods[f.host] || len(s.table.pods[key]) > 0
	}
	return hasPods
}

// reconcile starts the desired watches. It stops the others only when all desired ones are settled,
// because per-host watches and the watch of all hosts replace each other.
func (s *session) reconcile() {
	listing := 0
	for key := range s.desired {
		if f := s.podWatches[key]; f != nil && !f.isSettled() {
			listing++
		}
	}

	for key, host := range s.desired {
		if listing < maxListing && s.podWatches[key] == nil {
			s.podWatches[key] = s.startWatch(key, host)
			listing++
		}
	}

	s.isComplete = listing == 0
	for key, f := range s.podWatches {
		_, isDesired := s.desired[key]
		mayStop := s.isComplete || !f.isListed
		if !isDesired && mayStop {
			f.stop()
			delete(s.podWatches, key)
			s.groups = append(s.groups, s.table.applyPods(key, change{isComplete: true})...)
		}
	}
}

// reportStatus passes the status to Sharing.Report.
func (s *session) reportStatus() {
	if s.sharing != nil {
		s.sharing.Report(s.buildStatus())
	}
}

// buildStatus returns the sharing status. A denial of some watches does not make the node unfit,
// because its peers have the same permissions.
func (s *session) buildStatus() (status owner.SharingStatus) {
	all := slices.AppendSeq(slices.Clone(s.metadata), maps.Values(s.podWatches))
	if s.hosts != nil {
		all = append(all, s.hosts.nodes)
	}

	for _, f := range all {
		status.Err = cmp.Or(status.Err, f.Err())
		if f.Err() != nil && !f.Denied() {
			status.IsUnfit = true
		}
	}
	if s.hosts != nil && s.hosts.nodes.Denied() {
		status.Err = fmt.Errorf(
			"shared discovery watches all pods, because it needs the names of the Kubernetes nodes: %w",
			s.hosts.nodes.Err())
	}

	isCovered := map[string]bool{} // namespaces whose watch of all hosts has not been replaced yet
	for _, key := range s.pods {
		isCovered[key.Namespace] = s.podWatches[key] != nil && s.podWatches[key].isListed
	}

	denied := 0
	for key, host := range s.desired {
		f := s.podWatches[key]
		isListed := f != nil && f.isListed
		switch {
		case f != nil && f.Denied():
			denied++
		case host != "" && !isListed && !isCovered[key.Namespace]:
			status.Unlisted = append(status.Unlisted, host)
		}
	}

	areAllDenied := denied > 0 && denied == len(s.desired)
	status.IsUnfit = status.IsUnfit || areAllDenied
	status.Unlisted = slices.Compact(slices.Sorted(slices.Values(status.Unlisted)))
	return status
}
