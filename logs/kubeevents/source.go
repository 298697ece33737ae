package kubeevents

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/once"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/logsource"
	"github.com/divvy-collector/divvy/internal/positions"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/vfs"
)

// Settings say what is read. Update replaces them.
type Settings struct {
	Client     kubernetes.Interface
	Namespaces []string // none: all, together
	JSON       bool     // lines are objects, not logfmt
	Job        string   // label job
	Next       logs.Sink

	// Share says among which nodes the namespaces are shared. Only its View and its Lease
	// can change.
	Share once.Config
}

// Config is what Update leaves alone.
type Config struct {
	Settings Settings
	ID       string // of the component: label instance
	Disk     vfs.FS
	Dir      string
	Log      *slog.Logger // nil discards
	Live     *live.Feed
	Flow     *live.Flow
}

// A Source sends the events of a cluster to a sink. Any number of goroutines may use it, but
// Run is called once.
type Source struct {
	conf      Config
	maxHeld   int
	settings  *cell.Cell[Settings]
	tasks     *once.Tasks
	cursors   *positions.Table[cursor] // Run opens it
	forwarder *logsource.Forwarder

	mu      sync.Mutex
	states  map[string]*namespaceState // of namespaces that are or were read here
	saveErr error                      // why positions are not saved
}

// A namespaceState is how reading a namespace goes.
type namespaceState struct {
	since   time.Time // of err, or of its absence
	err     error
	last    time.Time // of the newest event
	lines   int64
	waiting time.Time // since when the sink has not taken what there is; zero: it has
}

// New returns a source that reads nothing yet: Run does.
func New(conf Config) *Source {
	if conf.Log == nil {
		conf.Log = slog.New(slog.DiscardHandler)
	}
	s := &Source{
		conf: conf, maxHeld: maxHeld, settings: cell.New(conf.Settings),
		tasks: once.New(conf.Settings.Share), states: map[string]*namespaceState{},
	}
	s.forwarder = logsource.NewForwarder(logsource.Config{Sink: func() logs.Sink { return s.settings.Load().Next }, Live: conf.Live, Flow: conf.Flow})
	s.tasks.Set(s.buildTasks(conf.Settings))
	return s
}

// Update goes on with other settings behind the last event that was sent.
func (s *Source) Update(set Settings) {
	s.settings.Set(set)
	s.tasks.Follow(set.Share.View, set.Share.Lease)
	s.tasks.Set(s.buildTasks(set))
}

// keyOf returns the key by which Alloy's nodes know a namespace, too.
func keyOf(namespace string) owner.Key { return owner.StringKey(namespace) }

// taskNamespaces returns what is read by itself: "" is all.
func (set Settings) taskNamespaces() []string {
	if len(set.Namespaces) == 0 {
		return []string{""}
	}
	return set.Namespaces
}

// buildTasks returns a task for each namespace.
func (s *Source) buildTasks(set Settings) map[owner.Key]once.Do {
	tasks := map[owner.Key]once.Do{}
	for _, namespace := range set.taskNamespaces() {
		tasks[keyOf(namespace)] = func(ctx context.Context, turn *once.Turn) []byte {
			return s.followNamespace(ctx, turn, namespace)
		}
	}
	return tasks
}

// ReceiveMessage takes a note of the source of the same name on another node.
func (s *Source) ReceiveMessage(from string, message []byte) { s.tasks.ReceiveMessage(from, message) }

// Run reads events until ctx is done. An error says that there are positions that cannot be
// read: to begin without them would send all events again.
func (s *Source) Run(ctx context.Context) error {
	cursors, err := openPositions(s.conf.Disk, s.conf.Dir)
	if err != nil {
		return err
	}
	s.cursors = cursors
	saving, stop := context.WithCancel(context.WithoutCancel(ctx))
	wg := supervise.NewGroup(ctx)
	wg.Go(func() { s.runSaveLoop(saving) })
	s.tasks.Run(ctx)
	stop()
	wg.Wait()
	return nil
}

// runSaveLoop writes positions down until ctx is done, and once more then.
func (s *Source) runSaveLoop(ctx context.Context) {
	ticker := time.NewTicker(saveInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		err := s.cursors.Save()
		s.mu.Lock()
		changed := (err == nil) != (s.saveErr == nil)
		s.saveErr = err
		s.mu.Unlock()
		if changed && err != nil {
			s.conf.Log.Error("after a restart events would come again", "err", err)
		}
	}
}

// reportError notes how reading a namespace goes, and logs what is new about that.
func (s *Source) reportError(namespace string, err error) {
	s.mu.Lock()
	st := s.stateLocked(namespace)
	before := st.err
	if (err == nil) != (before == nil) || err != nil && err.Error() != before.Error() {
		st.err, st.since = err, time.Now()
	}
	s.mu.Unlock()
	switch {
	case err != nil && (before == nil || err.Error() != before.Error()):
		s.conf.Log.Warn("cannot read events; trying on", "err", err)
	case err == nil && before != nil:
		s.conf.Log.Info("events are read again", "namespace", namespace)
	}
}

// markWaiting notes that there are events which the sink has not taken.
func (s *Source) markWaiting(namespace string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.stateLocked(namespace); st.waiting.IsZero() {
		st.waiting = time.Now()
	}
}

// markSent notes that the sink has taken so many, and the time of the newest.
func (s *Source) markSent(namespace string, lines int, last time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.stateLocked(namespace)
	st.last, st.waiting = last, time.Time{}
	st.lines += int64(lines)
}

// stateLocked returns how reading a namespace goes. It needs mu.
func (s *Source) stateLocked(namespace string) *namespaceState {
	st := s.states[namespace]
	if st == nil {
		st = &namespaceState{since: time.Now()}
		s.states[namespace] = st
	}
	return st
}

// removeState forgets how reading a namespace went, which goes on elsewhere.
func (s *Source) removeState(namespace string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.states, namespace)
}

// Status is how a namespace does.
type Status struct {
	Namespace string // "": all
	Reader    string // the node that reads it; "": none does

	// Only where this node reads it:
	Here    bool
	Last    time.Time // of the newest event; zero: there was none
	Lines   int64     // that were sent since it is read here
	Waiting time.Time // since when the sink has not taken what there is; zero: it has
	Err     error     // why it is not read
}

// Status returns how all namespaces do, in the order of their names.
func (s *Source) Status() []Status {
	var list []Status
	for _, namespace := range s.settings.Load().taskNamespaces() {
		list = append(list, Status{Namespace: namespace, Reader: s.tasks.Owner(keyOf(namespace))})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range list {
		if st := s.states[list[i].Namespace]; st != nil {
			list[i].Here, list[i].Last, list[i].Lines, list[i].Waiting, list[i].Err = true, st.last, st.lines, st.waiting, st.err
		}
	}
	slices.SortFunc(list, func(a, b Status) int { return strings.Compare(a.Namespace, b.Namespace) })
	return list
}

// Err returns all that is wrong, since when; nil if events are read.
func (s *Source) Err() (since time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	errs := []error{s.saveErr}
	for _, namespace := range slices.Sorted(maps.Keys(s.states)) {
		st := s.states[namespace]
		if st.err != nil && (since.IsZero() || st.since.Before(since)) {
			since = st.since
		}
		errs = append(errs, st.err)
	}
	return since, errors.Join(errs...)
}
