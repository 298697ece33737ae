package rulesync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A watchSession watches the objects of one kind and triggers reconciliations.
type watchSession struct {
	set            *watch.Set
	changed        chan struct{}
	objectLease    *watch.Lease
	namespaceLease *watch.Lease // the selected namespaces; nil selects all
}

// openSession starts watching the objects for k in the namespaces that match a label selector.
func openSession(
	ctx context.Context, api *rest.Config, log *slog.Logger, k watch.Key, namespaces string,
) (*watchSession, error) {
	set, err := watch.Open(api, log)
	if err != nil {
		return nil, fmt.Errorf("connect to Kubernetes: %w", err)
	}
	set.Attach(ctx)

	s := &watchSession{set: set, changed: make(chan struct{}, 1)}
	s.objectLease, err = s.watchResource(k)
	if err == nil && namespaces != "" {
		s.namespaceLease, err = s.watchResource(watch.Key{Resource: "namespaces", Label: namespaces})
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *watchSession) close() {
	for _, l := range []*watch.Lease{s.objectLease, s.namespaceLease} {
		if l != nil {
			l.Close()
		}
	}
	s.set.Close()
}

// watchResource returns a lease on the objects for k, and calls notifyChange when they change.
func (s *watchSession) watchResource(k watch.Key) (*watch.Lease, error) {
	l := s.set.Lease(k)
	_, err := l.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { s.notifyChange() },
		UpdateFunc: func(any, any) { s.notifyChange() },
		DeleteFunc: func(any) { s.notifyChange() },
	})
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("watch %s: %w", k.Resource, err)
	}
	return l, nil
}

// notifyChange wakes reconcileLoop. It does not block.
func (s *watchSession) notifyChange() { syncs.Notify(s.changed) }

// A notSyncedError means that the objects or their references have not been fetched yet.
type notSyncedError struct{ error }

// listObjects returns the selected objects. Any error is a notSyncedError.
func (s *watchSession) listObjects() ([]*watch.Custom, error) {
	for _, l := range []*watch.Lease{s.objectLease, s.namespaceLease} {
		if l != nil && !l.Seen() {
			err := l.Err()
			if err == nil {
				err = fmt.Errorf("waiting for the list of %s", l.Key.Resource)
			}
			return nil, notSyncedError{err}
		}
	}

	var list []*watch.Custom
	for _, item := range s.objectLease.GetStore().List() {
		c, ok := item.(*watch.Custom)
		if !ok {
			continue
		}
		if s.namespaceLease != nil {
			if _, selected, _ := s.namespaceLease.GetStore().GetByKey(c.Namespace); !selected {
				continue
			}
		}
		list = append(list, c)
	}
	return list, nil
}

const (
	debounceDelay = time.Second // lets further changes accumulate
	minBackoff    = time.Second // doubles after each failure
	maxBackoff    = 30 * time.Second
)

// reconcileLoop calls reconcile until ctx is done: after changes, with backoff after an error, and
// otherwise once per interval.
func (s *watchSession) reconcileLoop(ctx context.Context, interval time.Duration, reconcile func() error) {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		start := time.Now()
		delay := interval
		switch err := reconcile(); {
		case err == nil:
			retry.Reset()
		case errors.As(err, new(notSyncedError)): // this retry sends no request, so it needs no backoff
			delay = minBackoff
		default:
			delay = retry.Next()
		}

		if !waitForChange(ctx, s.changed, delay, max(debounceDelay, 5*time.Since(start))) {
			return
		}
	}
}

// waitForChange waits until delay has passed, or until debounce has passed after a change. It
// returns false if ctx is done.
func waitForChange(ctx context.Context, changed <-chan struct{}, delay, debounce time.Duration) bool {
	timer := time.NewTimer(delay)
	defer timer.Stop()

	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	case <-changed:
	}

	timer.Reset(debounce)
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
