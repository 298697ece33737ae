package writer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/succession"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// findFormerKey returns the key that p had before it got a name. It returns "" if p has no name, or
// if that queue may belong to another of the component's endpoints, which are all.
func findFormerKey(p deliver.Place, all []*Endpoint) string {
	former := deliver.Place{URL: p.URL}.Key()
	for _, other := range all {
		sharesURL := other.settings.Load().Place.URL == p.URL && other.key != p.Key()
		if sharesURL || other.key == former {
			return ""
		}
	}
	return former
}

// hasQueue reports whether dir has the main queue of a key.
func (s *Set[C, H]) hasQueue(dir, key string) bool {
	names, _ := s.cfg.FS.List(path.Join(dir, escapeName(key))) // without the directory there are none
	return len(names) > 0
}

// matchEndpoint returns how well e matches the queues of a key in dir.
func (s *Set[C, H]) matchEndpoint(dir, key string, e *Endpoint) account.Match {
	settings := e.settings.Load()
	m, stored := matchQueue(s.cfg.FS, path.Join(dir, escapeName(key)), settings.Account, s.cfg.Cluster.getSelf())
	hasNewName := stored.IsNamed || settings.Place.Name != ""

	switch {
	case key == e.key:
		return m
	case slices.Contains(stored.Siblings, e.key) && s.hasQueue(dir, e.key): // e has had the same data
		return account.Foreign
	case e.key == e.placeholder: // it has no destination yet
		return account.Foreign
	case stored.Former == e.key: // the change is reverted or rolled back
		stored.Offer.Fault = account.Denied // permits all that the change may have corrected
		return stored.Compare(settings.Account, s.cfg.Cluster.getSelf())
	case m == account.NewLogin && hasNewName:
		return account.Foreign
	case m != account.Unknown:
		return m
	case key == findFormerKey(settings.Place, s.endpoints.Load()) && !s.hasQueue(dir, e.key):
		return account.Unknown // only a key that is the hash of its URL shows whose data it is
	}
	return account.Foreign
}

// pairEndpoints returns, by the key of an endpoint, the unused key in dir whose queues it is to take over. The
// caller must hold closedQueues, unless s has not been run.
func (s *Set[C, H]) pairEndpoints(dir string) map[string]string {
	candidates := map[string]*Endpoint{}
	var used []string
	for _, e := range s.endpoints.Load() {
		used = append(used, e.key, e.placeholder, e.former)
		if e.former == "" {
			candidates[e.key] = e
		}
	}

	unused := slices.DeleteFunc(slices.Collect(maps.Keys(ListStored(dir))), func(key string) bool {
		return slices.Contains(used, key) || !s.hasQueue(dir, key)
	})
	return succession.Pair(unused, slices.Collect(maps.Keys(candidates)), func(old, new string) int {
		return int(s.matchEndpoint(dir, old, candidates[new]))
	})
}

// MatchStored returns how well the endpoints match the queues that another component has left in dir.
func (s *Set[C, H]) MatchStored(dir string) account.Match {
	var matches []account.Match
	inherited := s.pairEndpoints(dir)
	for _, e := range s.endpoints.Load() {
		// An endpoint would send the queues of all these keys.
		for _, key := range []string{inherited[e.key], e.key, e.placeholder} {
			if key != "" && s.hasQueue(dir, key) {
				matches = append(matches, s.matchEndpoint(dir, key, e))
			}
		}
	}

	if len(matches) == 0 {
		return account.Foreign
	}
	if worst := slices.Min(matches); worst < account.Unknown {
		return worst
	}
	return slices.Max(matches)
}

// inheritQueues gives an endpoint the queues that it had under another name or URL. It returns false if e has been
// stopped while its key still has the queues of another endpoint, so that it must not run.
func (s *Set[C, H]) inheritQueues(ctx context.Context, e *Endpoint) (mayRun bool) {
	for err := s.trySetAside(e); err != nil; err = s.trySetAside(e) {
		delay := pollInterval
		if !errors.Is(err, vfs.ErrLocked) {
			e.log.Error("cannot set aside the queue of a renamed endpoint", "err", err)
			delay = status.PointEvery
		}
		if !backoff.Sleep(ctx, delay) {
			return false
		}
	}

	former, err := s.tryInherit(e)
	for errors.Is(err, vfs.ErrLocked) && backoff.Sleep(ctx, pollInterval) {
		former, err = s.tryInherit(e)
	}

	switch {
	case err != nil:
		e.log.Error("cannot take over the queue of the endpoint's former name or url", "queue", former, "err", err)
	case former != "":
		e.log.Info("took over the queue of the endpoint's former name or url", "queue", former)
	}
	return true
}

// formerInfix marks the key of a queue that has lost its own to another endpoint.
const formerInfix = "_former_"

// findReassigned returns the keys that now name another endpoint than the one that has stored their queues, each
// with a free key for these. That is evident if the queues match another of the accounts better, or if the key's
// account matches other queues better. The caller must hold closedQueues.
func (s *Set[C, H]) findReassigned(byKey map[string]Settings) map[string]string {
	match := func(stored, key string) (account.Match, account.Stored) {
		return matchQueue(s.cfg.FS, path.Join(s.cfg.Dir, escapeName(stored)), byKey[key].Account, s.cfg.Cluster.getSelf())
	}
	isUnchanged := func(key string) bool {
		m, _ := match(key, key)
		return byKey[key].Account != nil && m == account.Same
	}

	reassigned := map[string]string{}
	for stored := range ListStored(s.cfg.Dir) {
		for key := range byKey {
			claim, _ := match(stored, key)
			if claim < account.Corrected || isUnchanged(stored) || isUnchanged(key) {
				continue
			}

			for _, k := range []string{stored, key} {
				own, a := match(k, k)

				// Only the status suggests such a name, to deliver an abandoned queue.
				isRemedy := byKey[k].Place.Name != "" && (!a.IsNamed || strings.Contains(k, formerInfix))
				if byKey[k].Account != nil && a.Offer != nil && own < claim && !isRemedy {
					reassigned[k] = fmt.Sprintf("%s%s%.6s", k, formerInfix, a.Salt) // the same after a crash
				}
			}
		}
	}
	return reassigned
}

// trySetAside moves the queues of reassigned keys to unused ones, from which their successors inherit them. The
// error is vfs.ErrLocked while one of them is open, or if e has been replaced.
func (s *Set[C, H]) trySetAside(e *Endpoint) error {
	s.closedQueues.Lock()
	defer s.closedQueues.Unlock()

	if current := s.findEndpoint(e.key, false); current != nil && current != e {
		return vfs.ErrLocked
	}

	byKey := map[string]Settings{}
	for _, other := range s.endpoints.Load() {
		byKey[other.key] = *other.settings.Load()
	}
	for key, free := range s.findReassigned(byKey) {
		if s.findEndpoint(key, false).ownsKey {
			continue // it has not saved its new account yet
		}
		if err := s.tryRenameQueues(e, key, free); err != nil {
			return err
		}
	}

	e.ownsKey = true
	return nil
}

// tryInherit returns the key whose queues e inherits, or "".
func (s *Set[C, H]) tryInherit(e *Endpoint) (former string, err error) {
	s.closedQueues.Lock()
	defer s.closedQueues.Unlock()

	former = s.pairEndpoints(s.cfg.Dir)[e.key]
	if former == "" || s.findEndpoint(e.key, false) != e {
		return "", nil
	}
	if err := s.tryRenameQueues(e, former, e.key); err != nil {
		return former, err
	}

	e.former = former
	return former, nil
}

// tryRenameQueues gives the queues of one key to another; e provides their layout. The error is vfs.ErrLocked
// while the former endpoint has not stopped.
func (s *Set[C, H]) tryRenameQueues(e *Endpoint, from, to string) error {
	s.mu.Lock()
	predecessor := s.removed[from]
	s.mu.Unlock()
	if predecessor != nil && predecessor.isRunning.Load() {
		predecessor.abortDrain()
		return vfs.ErrLocked
	}

	lock, err := s.cfg.FS.Lock(path.Join(s.cfg.Dir, escapeName(from), "lock"))
	if err != nil {
		return err
	}
	defer lock.Close()

	// The main queue of the first set is last, so the next start continues after a crash.
	for _, qs := range slices.Backward(e.sets) {
		for _, r := range qs.listRenames(from, to) {
			// A queue that is in the way stays. If it is a main one, adoptBacklog appends the records to it.
			err := r.apply(s.cfg.FS)
			if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
	}
	return nil
}

type rename struct{ from, to string }

// apply renames a file or a directory. It replaces only an empty directory.
func (r rename) apply(disk vfs.FS) error {
	if path.Ext(r.to) != heldSuffix {
		_ = disk.Remove(r.to) // it fails unless the directory is empty
	}
	return disk.Rename(r.from, r.to)
}

// listRenames returns the steps that give the files of the key former to key. Not all of the files exist.
func (qs *queueSet) listRenames(former, key string) (list []rename) {
	add := func(dir, tail string) {
		list = append(list, rename{path.Join(dir, escapeName(former)+tail), path.Join(dir, escapeName(key)+tail)})
	}
	addQueue := func(dir, tail string) {
		add(dir, escapeName(tail)+apartSuffix)
		add(dir, escapeName(tail))
	}

	mainDir := path.Join(qs.root, escapeName(former))
	markers, _ := qs.cfg.FS.List(mainDir + tenantsSuffix) // without the directory there are none
	for _, name := range markers {
		if label, ok := parseTenantMarker(name); ok {
			addQueue(mainDir+tenantsSuffix, tenantInfix+label)
		}
	}
	for _, id := range listGuestIDs(qs.cfg.FS, mainDir) {
		addQueue(qs.root, guestInfix+id)
	}

	add(qs.root, tenantsSuffix)
	add(qs.root, guestsSuffix)
	add(qs.root, heldSuffix)
	addQueue(qs.root, "")
	return list
}
