package writer

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
)

// FindFormerKey returns the key that p had before it got a name. It returns "" if p has no name, or
// if that queue may belong to another of the component's endpoints, which are all.
func FindFormerKey(p deliver.Place, all []deliver.Place) string {
	former := deliver.Place{URL: p.URL}.Key()
	for _, other := range all {
		sharesURL := other.URL == p.URL && other.Key() != p.Key()
		if sharesURL || other.Key() == former {
			return ""
		}
	}
	return former
}

// findInheritedKey returns the key whose queues e has yet to take over, or "". An endpoint that has run
// before inherits nothing, because the unnamed one was then a different endpoint, perhaps of another tenant.
func (s *Set[C, H]) findInheritedKey(e *Endpoint) string {
	var all []deliver.Place
	for _, other := range s.endpoints.Load() {
		all = append(all, other.settings.Load().Place)
	}

	hasQueue := func(key string) bool {
		names, _ := s.cfg.FS.List(path.Join(s.cfg.Dir, escapeName(key))) // without the directory there are none
		return len(names) > 0
	}

	former := FindFormerKey(e.settings.Load().Place, all)
	if former == "" || !hasQueue(former) || hasQueue(e.key) {
		return ""
	}
	return former
}

// inheritQueues gives an endpoint that has just got a name the queues of its URL. It runs before e.Run.
func (s *Set[C, H]) inheritQueues(ctx context.Context, e *Endpoint) {
	former := s.findInheritedKey(e)
	if former == "" {
		return
	}

	err := s.tryRenameQueues(e, former)
	for errors.Is(err, vfs.ErrLocked) && backoff.Sleep(ctx, pollInterval) {
		err = s.tryRenameQueues(e, former)
	}

	if err != nil {
		e.log.Error("cannot take over the queue that the endpoint had without a name", "queue", former, "err", err)
		return
	}
	e.log.Info("took over the queue that the endpoint had without a name", "queue", former)
}

// tryRenameQueues returns vfs.ErrLocked while the former endpoint has not stopped.
func (s *Set[C, H]) tryRenameQueues(e *Endpoint, former string) error {
	s.mu.Lock()
	predecessor := s.removed[former]
	s.mu.Unlock()

	if predecessor != nil && predecessor.isRunning.Load() {
		predecessor.abortDrain()
		return vfs.ErrLocked
	}

	s.closedQueues.Lock()
	defer s.closedQueues.Unlock()

	lock, err := s.cfg.FS.Lock(path.Join(s.cfg.Dir, former, "lock"))
	if err != nil {
		return err
	}
	defer lock.Close()

	// The main queue of the first set is last, so the next start continues after a crash.
	for _, qs := range slices.Backward(e.sets) {
		for _, r := range qs.listRenames(former) {
			if err := s.cfg.FS.Rename(r.from, r.to); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

type rename struct{ from, to string }

// listRenames returns the steps that give the files of the key former to qs. Not all of the files exist.
func (qs *queueSet) listRenames(former string) (list []rename) {
	add := func(dir, tail string) {
		list = append(list, rename{path.Join(dir, former+tail), path.Join(dir, escapeName(qs.key)+tail)})
	}
	addQueue := func(dir, tail string) {
		add(dir, escapeName(tail)+apartSuffix)
		add(dir, escapeName(tail))
	}

	mainDir := path.Join(qs.root, former)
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
