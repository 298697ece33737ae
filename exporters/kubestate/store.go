package kubestate

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/base/memory"
)

// An entry is all that is kept of an object. It is immutable.
type entry struct {
	cache.ObjectName
	block []byte // see encodeSeries
}

// GetObjectMeta lets client-go index the entries of a list that is being streamed.
func (e *entry) GetObjectMeta() metav1.Object {
	return &metav1.ObjectMeta{Namespace: e.Namespace, Name: e.Name}
}

// A store has the entries of one watch, and implements cache.TransformingStore. Unlike the library's
// store, it replaces its contents atomically. It is safe for concurrent use.
type store struct {
	encode  func(object any) []byte
	account *memory.Account

	mu        sync.Mutex
	entries   map[cache.ObjectName]*entry // nil until the first list
	currentAt time.Time                   // when the entries were last known to be up to date
	listedAt  time.Time                   // of the first list

	freedBytes int // of deleted entries, and not yet used by new ones
	rejection  rejection
}

// convertObject returns the entry of an object, which may be an entry already.
func (s *store) convertObject(object any) *entry {
	if e, ok := object.(*entry); ok {
		return e
	}

	e := &entry{cache.MetaObjectToName(object.(metav1.Object)), s.encode(object)}
	if !s.admitEntry(e) {
		return &entry{} // all rejected objects share one key, so they take no memory
	}
	return e
}

// Transformer converts the objects of a streamed list as they arrive, so that they need not all
// be in memory at once.
func (s *store) Transformer() cache.TransformFunc {
	return func(object any) (any, error) { return s.convertObject(object), nil }
}

// Replace stores a complete list.
func (s *store) Replace(objects []any, _ string) error {
	entries := make(map[cache.ObjectName]*entry, len(objects))
	for _, object := range objects {
		e := s.convertObject(object)
		entries[e.ObjectName] = e
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.rejection.err != nil {
		clear(entries)
	}
	s.entries = entries
	s.listedAt = cmp.Or(s.listedAt, time.Now())
	s.currentAt = time.Now()
	return nil
}

// Add stores an object. A reflector calls it only after Replace.
func (s *store) Add(object any) error {
	e := s.convertObject(object)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries[e.ObjectName] = e
	return nil
}

// Update replaces an object.
func (s *store) Update(object any) error { return s.Add(object) }

// Delete removes an object.
func (s *store) Delete(object any) error {
	name := cache.MetaObjectToName(object.(metav1.Object))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.freedBytes += s.entries[name].countBytes()
	delete(s.entries, name)
	return nil
}

// Resync does nothing.
func (s *store) Resync() error { return nil }

// markCurrent records that the watch works at now.
func (s *store) markCurrent(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.currentAt = now
}

// markUnserved records that the server lacks the resource, which counts as an empty list. Known
// objects are kept for maxAge, because the servers of a cluster differ during an upgrade.
func (s *store) markUnserved() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.entries) == 0 || time.Since(s.currentAt) > maxAge {
		s.entries = map[cache.ObjectName]*entry{}
		s.listedAt = cmp.Or(s.listedAt, time.Now())
		s.currentAt = time.Now()
	}
}

// measureAge returns how long the entries may have been out of date, and false before the first list.
func (s *store) measureAge() (age time.Duration, isListed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.currentAt), s.entries != nil
}

func (s *store) loadListTime() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listedAt
}

// listEntries returns the entries by name. A scrape is fastest if its lines keep their order.
func (s *store) listEntries() []*entry {
	s.mu.Lock()
	entries := slices.Collect(maps.Values(s.entries))
	s.mu.Unlock()

	slices.SortFunc(entries, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return entries
}
