package rules

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A watchSession follows the objects of one kind, and calls a look whenever there may be
// something to do.
type watchSession struct {
	set            *watch.Set
	changed        chan struct{}
	objectLease    *watch.Lease
	namespaceLease *watch.Lease // those that are chosen; nil: all
}

// openSession follows what k means, in namespaces with these labels.
func openSession(ctx context.Context, api *rest.Config, log *slog.Logger, k watch.Key, namespaces string) (*watchSession, error) {
	set, err := watch.Open(api, log)
	if err != nil {
		return nil, fmt.Errorf("connect to Kubernetes: %w", err)
	}
	set.Attach(ctx)
	s := &watchSession{set: set, changed: make(chan struct{}, 1)}
	if s.objectLease, err = s.watchResource(k); err == nil && namespaces != "" {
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

// watchResource returns a lease on what k means, whose changes are told.
func (s *watchSession) watchResource(k watch.Key) (*watch.Lease, error) {
	l := s.set.Lease(k)
	_, err := l.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { s.notifyChange() },
		UpdateFunc: func(any, any) { s.notifyChange() },
		DeleteFunc: func(any) { s.notifyChange() },
	})
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("follow %s: %w", k.Resource, err)
	}
	return l, nil
}

// notifyChange says that something has changed.
func (s *watchSession) notifyChange() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// notSyncedError says what is not known of the objects yet.
type notSyncedError struct{ error }

// listObjects returns those that are chosen; the error is an unseen.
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
	debounceDelay = time.Second // in which more objects may change
	minBackoff    = time.Second // after a failure; then twice as long each time
	maxBackoff    = 30 * time.Second
)

// reconcileLoop calls look until ctx is done: after changes, soon after an error, and every so often.
func (s *watchSession) reconcileLoop(ctx context.Context, interval time.Duration, reconcile func() error) {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		start := time.Now()
		delay := interval
		switch err := reconcile(); {
		case err == nil:
			retry.Reset()
		case errors.As(err, new(notSyncedError)): // looking again asks nobody
			delay = minBackoff
		default:
			delay = retry.Next()
		}
		if !waitForChange(ctx, s.changed, delay, max(debounceDelay, 5*time.Since(start))) {
			return
		}
	}
}

// waitForChange waits until it is time to look again; false: ctx is done. Changes count after
// pause, in which more of them may come.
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
