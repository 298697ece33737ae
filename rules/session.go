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

// A session follows the objects of one kind, and calls a look whenever there may be
// something to do.
type session struct {
	set        *watch.Set
	changed    chan struct{}
	all        *watch.Lease
	namespaces *watch.Lease // those that are chosen; nil: all
}

// openSession follows what k means, in namespaces with these labels.
func openSession(ctx context.Context, api *rest.Config, log *slog.Logger, k watch.Key, namespaces string) (*session, error) {
	set, err := watch.Open(api, log)
	if err != nil {
		return nil, fmt.Errorf("connect to Kubernetes: %w", err)
	}
	set.Attach(ctx)
	s := &session{set: set, changed: make(chan struct{}, 1)}
	if s.all, err = s.follow(k); err == nil && namespaces != "" {
		s.namespaces, err = s.follow(watch.Key{Resource: "namespaces", Label: namespaces})
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) close() {
	for _, l := range []*watch.Lease{s.all, s.namespaces} {
		if l != nil {
			l.Close()
		}
	}
	s.set.Close()
}

// follow returns a lease on what k means, whose changes are told.
func (s *session) follow(k watch.Key) (*watch.Lease, error) {
	l := s.set.Lease(k)
	_, err := l.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { s.tell() },
		UpdateFunc: func(any, any) { s.tell() },
		DeleteFunc: func(any) { s.tell() },
	})
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("follow %s: %w", k.Resource, err)
	}
	return l, nil
}

// tell says that something has changed.
func (s *session) tell() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// unseen says what is not known of the objects yet.
type unseen struct{ error }

// objects returns those that are chosen; the error is an unseen.
func (s *session) objects() ([]*watch.Custom, error) {
	for _, l := range []*watch.Lease{s.all, s.namespaces} {
		if l != nil && !l.Seen() {
			err := l.Err()
			if err == nil {
				err = fmt.Errorf("waiting for the list of %s", l.Key.Resource)
			}
			return nil, unseen{err}
		}
	}
	var list []*watch.Custom
	for _, item := range s.all.GetStore().List() {
		c, ok := item.(*watch.Custom)
		if !ok {
			continue
		}
		if s.namespaces != nil {
			if _, chosen, _ := s.namespaces.GetStore().GetByKey(c.Namespace); !chosen {
				continue
			}
		}
		list = append(list, c)
	}
	return list, nil
}

const (
	settles   = time.Second // in which more objects may change
	firstWait = time.Second // after a failure; then twice as long each time
	lastWait  = 30 * time.Second
)

// keep calls look until ctx is done: after changes, soon after an error, and every so often.
func (s *session) keep(ctx context.Context, every time.Duration, look func() error) {
	retry := backoff.Backoff{Min: firstWait, Max: lastWait}
	for {
		began := time.Now()
		again := every
		switch err := look(); {
		case err == nil:
			retry.Reset()
		case errors.As(err, new(unseen)): // looking again asks nobody
			again = firstWait
		default:
			again = retry.Next()
		}
		if !idle(ctx, s.changed, again, max(settles, 5*time.Since(began))) {
			return
		}
	}
}

// idle waits until it is time to look again; false: ctx is done. Changes count after
// pause, in which more of them may come.
func idle(ctx context.Context, changed <-chan struct{}, again, pause time.Duration) bool {
	timer := time.NewTimer(again)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	case <-changed:
	}
	timer.Reset(pause)
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
