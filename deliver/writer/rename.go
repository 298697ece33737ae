package writer

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/succession"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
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

	switch {
	case key == e.key:
		return m
	case slices.Contains(stored.Siblings, e.key): // e has had the same data
		return account.Foreign
	case e.key == e.placeholder: // it has no destination yet
		return account.Foreign
	case stored.Former == e.key: // the change is reverted or rolled back
		stored.Offer.Fault = account.Denied // permits all that the change may have corrected
		return stored.Compare(settings.Account, s.cfg.Cluster.getSelf())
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
	best := account.Foreign
	inherited := s.pairEndpoints(dir)

	for _, e := range s.endpoints.Load() {
		if former := inherited[e.key]; former != "" {
			best = max(best, s.matchEndpoint(dir, former, e))
		}

		// An endpoint would send the queues of these keys without any check.
		for _, key := range []string{e.key, e.placeholder} {
			if !s.hasQueue(dir, key) {
				continue
			}

			m := s.matchEndpoint(dir, key, e)
			if m == account.Foreign {
				return account.Foreign
			}
			best = max(best, m)
		}
	}
	return best
}

// inheritQueues gives an endpoint the queues that it had under another name or URL. It runs before e.Run.
func (s *Set[C, H]) inheritQueues(ctx context.Context, e *Endpoint) {
	former, err := s.tryRenameQueues(e)
	for errors.Is(err, vfs.ErrLocked) && backoff.Sleep(ctx, pollInterval) {
		former, err = s.tryRenameQueues(e)
	}

	switch {
	case err != nil:
		e.log.Error("cannot take over the queue of the endpoint's former name or url", "queue", former, "err", err)
	case former != "":
		e.log.Info("took over the queue of the endpoint's former name or url", "queue", former)
	}
}

// tryRenameQueues returns the key whose queues e inherits, or "". The error is vfs.ErrLocked while the former
// endpoint has not stopped.
func (s *Set[C, H]) tryRenameQueues(e *Endpoint) (former string, err error) {
	s.closedQueues.Lock()
	defer s.closedQueues.Unlock()

	former = s.pairEndpoints(s.cfg.Dir)[e.key]
	if former == "" {
		return "", nil
	}

	s.mu.Lock()
	predecessor := s.removed[former]
	s.mu.Unlock()
	if predecessor != nil && predecessor.isRunning.Load() {
		predecessor.abortDrain()
		return former, vfs.ErrLocked
	}

	lock, err := s.cfg.FS.Lock(path.Join(s.cfg.Dir, escapeName(former), "lock"))
	if err != nil {
		return former, err
	}
	defer lock.Close()

	// The main queue of the first set is last, so the next start continues after a crash.
	for _, qs := range slices.Backward(e.sets) {
		for _, r := range qs.listRenames(former) {
			// A queue that is in the way stays. If it is a main one, adoptBacklog appends the records to it.
			err := r.apply(s.cfg.FS)
			if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
				return former, err
			}
		}
	}

	e.former = former
	return former, nil
}

type rename struct{ from, to string }

// apply renames a file or a directory. It replaces only an empty directory.
func (r rename) apply(disk vfs.FS) error {
	if path.Ext(r.to) != heldSuffix {
		_ = disk.Remove(r.to) // it fails unless the directory is empty
	}
	return disk.Rename(r.from, r.to)
}

// listRenames returns the steps that give the files of the key former to qs. Not all of the files exist.
func (qs *queueSet) listRenames(former string) (list []rename) {
	add := func(dir, tail string) {
		list = append(list, rename{path.Join(dir, escapeName(former)+tail), path.Join(dir, escapeName(qs.key)+tail)})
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
