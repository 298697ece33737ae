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

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/positions"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Settings select the events to read. Update replaces them.
type Settings struct {
	Client     kubernetes.Interface
	Namespaces []string // empty: all namespaces, as one task
	JSON       bool     // format lines as JSON instead of logfmt
	Job        string   // the job label
	Next       logs.Sink

	// Share configures how the nodes share the namespaces. Only its View and Lease can change.
	Share singleton.Config
}

// Config holds the initial Settings and the options that Update cannot change.
type Config struct {
	Settings Settings
	ID       string // the component ID, used as the instance label
	Disk     vfs.FS
	Dir      string
	Log      *slog.Logger // nil discards
	Live     *live.Feed
	Flow     *live.Flow
}

// A Source sends the events of a cluster to a sink. It is safe for concurrent use, but Run must be
// called only once.
type Source struct {
	conf      Config
	maxHeld   int
	settings  *cell.Cell[Settings]
	tasks     *singleton.Tasks
	cursors   *positions.Table[cursor] // Run opens it
	forwarder *logsource.Forwarder

	mu       sync.Mutex
	states   map[string]*namespaceState // by namespace, for namespaces that this node reads
	received map[owner.Key]cursor       // from other nodes, and not yet in cursors
	saveErr  error                      // why positions are not saved
}

// A namespaceState holds the progress and health of one namespace.
type namespaceState struct {
	since   time.Time // when err last changed
	err     error
	last    time.Time // of the newest event
	lines   int64
	waiting time.Time // since when events have been waiting for the sink; zero if none are
}

// New returns a source, which starts reading in Run.
func New(conf Config) *Source {
	if conf.Log == nil {
		conf.Log = slog.New(slog.DiscardHandler)
	}

	s := &Source{
		conf:     conf,
		maxHeld:  maxHeld,
		settings: cell.New(conf.Settings),
		states:   map[string]*namespaceState{},
		received: map[owner.Key]cursor{},
	}

	share := conf.Settings.Share
	share.Store = s.keepReceived
	s.tasks = singleton.New(share)

	s.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:   func() logs.Sink { return s.settings.Load().Next },
		Live:   conf.Live,
		Flow:   conf.Flow,
		Branch: logs.NewBranch(conf.ID),
	})

	s.tasks.Set(s.buildTasks(conf.Settings))
	return s
}

// Update replaces the settings. Reading resumes after the last event sent.
func (s *Source) Update(set Settings) {
	s.settings.Set(set)
	s.tasks.Follow(set.Share.View, set.Share.Lease)
	s.tasks.Set(s.buildTasks(set))
}

// isReading reports whether this node has a reader for a namespace.
func (s *Source) isReading(namespace string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.states[namespace] != nil
}

// keyOf returns the ownership key of a namespace, which is the same as in Alloy.
func keyOf(namespace string) owner.Key { return owner.StringKey(namespace) }

// taskNamespaces returns the namespace of each task; "" means all namespaces.
func (set Settings) taskNamespaces() []string {
	if len(set.Namespaces) == 0 {
		return []string{""}
	}
	return set.Namespaces
}

// buildTasks returns a task for each namespace.
func (s *Source) buildTasks(set Settings) map[owner.Key]singleton.Do {
	tasks := map[owner.Key]singleton.Do{}
	for _, namespace := range set.taskNamespaces() {
		tasks[keyOf(namespace)] = func(ctx context.Context, turn *singleton.Turn) []byte {
			return s.followNamespace(ctx, turn, namespace)
		}
	}
	return tasks
}

// ReceiveMessage handles a message from the source of the same name on another node.
func (s *Source) ReceiveMessage(from string, message []byte) { s.tasks.ReceiveMessage(from, message) }

// Run reads events until ctx is done. It fails if it cannot open the saved positions or import
// those of Alloy, because starting without them would resend all events.
func (s *Source) Run(ctx context.Context) error {
	cursors, err := openPositions(s.conf.Disk, s.conf.Dir)
	if errors.Is(err, positions.ErrDamaged) {
		s.conf.Log.Warn("positions may be lost; events may be sent twice", "err", err)
	} else if err != nil {
		return err
	}
	cursors.SyncLines = s.forwarder.Sync
	s.cursors = cursors

	saving, stop := context.WithCancel(context.WithoutCancel(ctx))
	wg := supervise.NewGroup(ctx)
	wg.Go(func() { s.runSaveLoop(saving) })

	s.tasks.Run(ctx)
	stop()
	wg.Wait()
	return nil
}

// runSaveLoop saves the positions periodically, and a last time when ctx is done.
func (s *Source) runSaveLoop(ctx context.Context) {
	ticker := time.NewTicker(saveInterval)
	defer ticker.Stop()

	for ctx.Err() == nil {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}

		s.storeReceived()
		err := s.cursors.Save()
		s.mu.Lock()
		changed := (err == nil) != (s.saveErr == nil)
		s.saveErr = err
		s.mu.Unlock()

		if changed && err != nil {
			s.conf.Log.Error("cannot save positions: events will be sent again after a restart", "err", err)
		}
	}
}

// reportError records the error of a namespace, or nil, and logs changes.
func (s *Source) reportError(namespace string, err error) {
	s.mu.Lock()
	st := s.stateLocked(namespace)
	before := st.err
	hasFailed := err != nil && before == nil
	hasNewText := err != nil && before != nil && err.Error() != before.Error()
	hasRecovered := err == nil && before != nil
	if hasFailed || hasNewText || hasRecovered {
		st.err = err
		st.since = time.Now()
	}
	s.mu.Unlock()

	switch {
	case hasFailed, hasNewText:
		s.conf.Log.Warn("cannot read events; retrying", "err", err)
	case hasRecovered:
		s.conf.Log.Info("resumed reading events", "namespace", namespace)
	}
}

// markWaiting records that events are waiting for the sink.
func (s *Source) markWaiting(namespace string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.stateLocked(namespace); st.waiting.IsZero() {
		st.waiting = time.Now()
	}
}

// markSent records the number of events that the sink has accepted, and the time of the newest.
func (s *Source) markSent(namespace string, lines int, last time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	st := s.stateLocked(namespace)
	st.last = last
	st.waiting = time.Time{}
	st.lines += int64(lines)
}

// stateLocked returns the state of a namespace, creating it if needed. The caller must hold mu.
func (s *Source) stateLocked(namespace string) *namespaceState {
	st := s.states[namespace]
	if st == nil {
		st = &namespaceState{since: time.Now()}
		s.states[namespace] = st
	}
	return st
}

// removeState deletes the state of a namespace that this node no longer reads.
func (s *Source) removeState(namespace string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.states, namespace)
}

// Status describes the reading of one namespace.
type Status struct {
	Namespace string // "": all
	Reader    string // the node that reads it; "": none does

	// The remaining fields are set only if this node is the reader.
	Here    bool
	Last    time.Time // of the newest event; zero: there was none
	Lines   int64     // lines sent since this node started reading
	Waiting time.Time // since when events have been waiting for the sink; zero if none are
	Err     error     // why it is not read
}

// Status returns the status of all namespaces, sorted by name.
func (s *Source) Status() []Status {
	var list []Status
	for _, namespace := range s.settings.Load().taskNamespaces() {
		list = append(list, Status{Namespace: namespace, Reader: s.tasks.Owner(keyOf(namespace))})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range list {
		if st := s.states[list[i].Namespace]; st != nil {
			list[i].Here = true
			list[i].Last = st.last
			list[i].Lines = st.lines
			list[i].Waiting = st.waiting
			list[i].Err = st.err
		}
	}

	slices.SortFunc(list, func(a, b Status) int { return strings.Compare(a.Namespace, b.Namespace) })
	return list
}

// Err returns all current errors and the start of the oldest read error. err is nil if the source
// is healthy.
func (s *Source) Err() (since time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	errs := []error{s.saveErr}
	for _, namespace := range slices.Sorted(maps.Keys(s.states)) {
		st := s.states[namespace]
		isOldest := since.IsZero() || st.since.Before(since)
		if st.err != nil && isOldest {
			since = st.since
		}
		errs = append(errs, st.err)
	}
	return since, errors.Join(errs...)
}
