package kubestate

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/divvy-collector/divvy/kube/watch"
)

const (
	// maxAge is how long the last state is served while its watch fails. It outlasts a restart of
	// the API server, and is below the 15 minutes after which most of the standard alerts fire.
	maxAge = 10 * time.Minute

	// assignedLinger keeps a watch after its target has moved, for a late scrape of the last slot.
	assignedLinger = 15 * time.Second

	// scrapedLinger keeps a watch that only scrapes need. With a longer scrape interval, each scrape
	// lists the objects again.
	scrapedLinger = 10 * time.Minute
)

// errNotListed means that a page may become available soon.
var errNotListed = errors.New("the objects are not listed yet")

// A mirror is a store with the watch that fills it.
type mirror struct {
	store
	watch *watch.Watch
	stop  func()
}

// recordResult updates the age of the entries from the result of the last request.
func (m *mirror) recordResult() {
	err := m.watch.Err()
	switch {
	case err == nil:
		m.markCurrent(time.Now())
	case apierrors.IsNotFound(err):
		m.markUnserved()
	}
}

// checkEntries returns an error if the entries must not be served.
func (m *mirror) checkEntries() error {
	age, isListed := m.measureAge()
	err := m.watch.Err()
	isRecent := err == nil || age <= maxAge

	switch {
	case isListed && isRecent:
		return nil
	case isListed:
		return fmt.Errorf("the last state is older than %s: %w", maxAge, err)
	case apierrors.IsForbidden(err):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", errNotListed, err)
	}
	return errNotListed
}

// A watchedShard has the objects of a Shard.
type watchedShard struct {
	resource *resource
	mirrors  []*mirror

	admittedBytes atomic.Int64 // of the largest page so far

	// Guarded by the mutex of the session:
	assignedAt time.Time // when this node last was the owner or the successor
	scrapedAt  time.Time // of the last scrape that the assignment does not explain
}

func (w *watchedShard) isAssigned(now time.Time) bool { return now.Sub(w.assignedAt) <= assignedLinger }

func (w *watchedShard) isNeeded(now time.Time) bool {
	return w.isAssigned(now) || now.Sub(w.scrapedAt) <= scrapedLinger
}

// readPage returns all objects of the shard, or an error.
func (w *watchedShard) readPage() (Page, error) {
	page := Page{headers: w.resource.headers}
	for _, m := range w.mirrors {
		if err := m.checkEntries(); err != nil {
			return Page{}, err
		}
		page.entries = append(page.entries, m.listEntries()...)

		// This check comes last, because a rejection may empty the store at any time.
		if err := m.loadRejection().err; err != nil {
			return Page{}, err
		}
	}
	return page, nil
}

func (w *watchedShard) stop() {
	for _, m := range w.mirrors {
		m.stop()
	}
}
