package quarantine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

const (
	// watchPeriod is how long after a death new targets are watched. It covers a restart by Kubernetes, after
	// which they move back.
	watchPeriod = 10 * time.Minute

	// minCrashes is the number of recent crashes that make a loop. A single one has its own problem.
	minCrashes = 3
)

// A Target is the work that is watched.
type Target struct {
	Key  uint64 `json:"key"`  // changes with its configuration, and is the same on all nodes
	Name string `json:"name"` // its URL, without secrets

	Interval time.Duration `json:"-"` // between its scrapes
}

// A Quarantine is the state of one process. It is safe for concurrent use. If it is nil, nothing is watched.
type Quarantine struct {
	cfg        Config
	id         string
	trial      chan struct{} // of capacity 1; is full while a response with earlier strikes is read
	copies     []*copier
	hasStrikes chan struct{} // of capacity 1; signals that a peer has reported the first strike

	mu          sync.Mutex
	board       board
	strikes     map[uint64]mark      // of board
	crashedAt   time.Time            // of the previous process of this node
	emptyAt     time.Time            // when this process has started in a cluster without a file
	reportUntil map[uint64]time.Time // for the targets that this node has skipped, unless it skips them again

	isClusterSmall bool // all peers are keepers
}

// IsActive reports whether a target needs Check. isNew means that this process has not just read a
// response of it.
func (q *Quarantine) IsActive(isNew bool) bool {
	if q == nil {
		return false
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.strikes) > 0 || (isNew && q.isWatchingLocked())
}

// isWatchingLocked reports whether a process may have died recently. The caller must hold mu.
func (q *Quarantine) isWatchingLocked() bool {
	// Two targets can end all nodes of a small cluster, and without disks nobody remembers that.
	mayHaveForgotten := q.isClusterSmall && time.Since(q.emptyAt) < watchPeriod
	return mayHaveForgotten || time.Since(q.crashedAt) < watchPeriod || time.Since(q.cfg.LastDeath()) < watchPeriod
}

// errSetAside is the reason why a target with maxStrikes is not scraped.
var errSetAside = errors.New("its response has ended several processes; " +
	"correct the target or its configuration, or run divvy fleet release")

var errLastNode = errors.New("not scraped until a peer is back: " +
	"another node has died while it read this response, and this is the last one")

// Check returns an error if t must not be scraped. Otherwise it returns the Watch for its response.
func (q *Quarantine) Check(t Target, isNew bool) (*Watch, error) {
	m, err := q.findStrikes(t)
	if err != nil {
		return nil, err
	}

	// If the last node died too, all scrapes would stop, and without disks the strikes would be lost. The wait
	// has a limit, because the peers may never return.
	if m.Strikes > 0 && time.Since(q.cfg.LastDeath()) < minBackoff {
		if peers, _ := q.cfg.WatchPeers(); len(peers) == 0 {
			return nil, errLastNode
		}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	if m.Strikes > 0 || (isNew && q.isWatchingLocked()) {
		return &Watch{q: q, target: t}, nil
	}
	return nil, nil
}

// findStrikes returns the strikes of t, or an error if it is set aside.
func (q *Quarantine) findStrikes(t Target) (mark, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	m := q.strikes[t.Key]
	if m.Strikes < maxStrikes {
		return m, nil
	}

	now := time.Now()
	retryAt := q.board.findRetry(m, t.Interval, q.id, now)
	if now.After(retryAt) {
		delete(q.reportUntil, t.Key)
		return m, nil
	}

	if _, isKnown := q.reportUntil[t.Key]; !isKnown {
		q.cfg.Log.Warn("a target is set aside", "target", t.Name, "until", retryAt, "reason", errSetAside)
	}

	// The report ends if the target is changed, removed, or moves to another node.
	q.reportUntil[t.Key] = now.Add(2 * t.Interval)
	return mark{}, fmt.Errorf("set aside until %s UTC: %w", retryAt.UTC().Format(time.TimeOnly), errSetAside)
}

// A Watch covers one response. If it is nil, the response is not watched.
type Watch struct {
	q      *Quarantine
	target Target
	end    func() // nil: it has not begun
}

// Begin records a strike. An error means that the response must not be read. A target that has sent
// nothing cannot end the process, so the caller waits for the headers first.
func (w *Watch) Begin(ctx context.Context) error {
	if w == nil {
		return nil
	}

	for {
		before, err := w.q.findStrikes(w.target)
		if err != nil {
			return err
		}

		end, err := w.q.begin(ctx, w.target, before)
		if err != nil {
			return err
		}

		// The keepers may have known of a death before this node.
		w.q.mu.Lock()
		hasMore := w.q.strikes[w.target.Key].Strikes > before.Strikes
		w.q.mu.Unlock()
		if !hasMore {
			w.end = func() { end(before.Strikes > 0) }
			return nil
		}
		end(false)
	}
}

// End records that the process has survived the response.
func (w *Watch) End() {
	if w != nil && w.end != nil {
		w.end()
	}
}

// begin adds a strike to before, and waits until it is stored. end removes it, and clears the earlier ones too
// if asked to.
func (q *Quarantine) begin(ctx context.Context, t Target, before mark) (end func(clears bool), err error) {
	if before.Strikes > 0 {
		select {
		case q.trial <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	m := mark{Target: t, Strikes: before.Strikes + 1, At: stampAfter(before.At)}
	version := q.edit(func(s *sheet) { s.Reading = append(slices.Clip(s.Reading), m) })
	q.awaitCopies(version)

	return func(clears bool) {
		q.edit(func(s *sheet) {
			s.Reading = slices.DeleteFunc(slices.Clone(s.Reading), func(other mark) bool { return other == m })
			if clears {
				s.clear(m)
			}
		})
		if before.Strikes > 0 {
			<-q.trial
		}
	}, nil
}

// stampAfter returns the current time, or a later one than t if that is from a clock that is ahead.
func stampAfter(t time.Time) time.Time {
	return slices.MaxFunc([]time.Time{time.Now().Round(0), t.Add(time.Millisecond)}, time.Time.Compare)
}

// clear ends the strikes of a target up to m.
func (s *sheet) clear(m mark) {
	isReplaced := func(other mark) bool { return other.Key == m.Key || time.Since(other.At) > markLifetime }
	kept := slices.DeleteFunc(slices.Clone(s.Cleared), isReplaced)
	s.Cleared = append(kept, mark{Target: Target{Key: m.Key}, At: stampAfter(m.At), IsRelease: m.IsRelease})
}

// edit changes the sheet of this process, and returns its new version.
func (q *Quarantine) edit(change func(*sheet)) int {
	q.mu.Lock()
	defer q.mu.Unlock()

	s := q.board[q.id]
	change(&s)
	s.Version++
	s.ChangedAt = time.Now().Round(0)
	q.mergeLocked(board{q.id: s})

	q.wakeCopiers()
	return s.Version
}

// mergeLocked adds the sheets of other to the board. The caller must hold mu.
func (q *Quarantine) mergeLocked(other board) {
	q.board.merge(other, q.id, time.Now())
	q.strikes = q.board.listStrikes(q.id)
	maps.DeleteFunc(q.reportUntil, func(_ uint64, until time.Time) bool { return time.Now().After(until) })
}

// Release clears the targets that are set aside and have text in their name, and returns these names.
// An empty text, as from an unset variable, matches none: each release may end three processes.
func (q *Quarantine) Release(text string) []string {
	names := []string{}
	if text == "" {
		return names
	}

	version := q.edit(func(s *sheet) {
		for _, m := range q.strikes {
			if m.Strikes >= maxStrikes && strings.Contains(m.Name, text) {
				m.IsRelease = true
				s.clear(m)
				names = append(names, m.Name)
			}
		}
	})
	q.awaitCopies(version)

	slices.Sort(names)
	return slices.Compact(names)
}

// Conditions returns the targets that this node has set aside, and a loop of its own crashes.
func (q *Quarantine) Conditions() (list []condition.Condition) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := time.Now()
	for _, key := range slices.Sorted(maps.Keys(q.reportUntil)) {
		if m := q.strikes[key]; m.Strikes >= maxStrikes && now.Before(q.reportUntil[key]) {
			detail := fmt.Sprintf("the target %s is set aside: %s", m.Name, errSetAside)
			list = append(list, condition.Condition{Code: condition.TargetSetAside, Endpoint: m.Name, Since: m.At, Detail: detail})
		}
	}

	crashes := q.board.listCrashes(q.id, now)
	if n := len(crashes); n >= minCrashes && now.Sub(crashes[n-1].ChangedAt) < watchPeriod {
		const detail = "the process keeps crashing or being killed: see the log of the previous one, and its memory limit"
		list = append(list, condition.Condition{Code: condition.CrashLoop, Since: crashes[0].ChangedAt, Detail: detail})
	}
	return list
}
