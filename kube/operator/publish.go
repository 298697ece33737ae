package operator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/kube/operator/translate"
)

// applyGroupChanges updates the tasks with the groups that have changed.
func (s *session) applyGroupChanges() {
	// Tasks share sources, and a source reports each change only once.
	changed := map[*targetSource][]string{}
	for _, t := range s.tasks {
		for _, src := range t.sources {
			if _, ok := changed[src]; !ok {
				changed[src] = src.Changed()
			}
		}
	}

	for _, t := range s.tasks {
		before := t.firstTargetError()
		for i, src := range t.sources {
			for _, name := range changed[src] {
				t.updateGroup(i, name, src.Group(name))
			}
		}
		if after := t.firstTargetError(); fmt.Sprint(after) != fmt.Sprint(before) {
			s.recordStatus(t.object, s.objects[t.object])
		}
	}
}

// isSynced reports whether the objects, their references and their sources have all synced.
func (s *session) isSynced() bool {
	// A cache syncs before its handler has marked the objects as dirty.
	for _, h := range s.handlers {
		if !h.HasSynced() {
			return false
		}
	}

	s.mu.Lock()
	waiting := len(s.dirty)
	s.mu.Unlock()
	if waiting > 0 {
		return false
	}

	for _, o := range s.objects {
		if o.pending {
			return false
		}
	}
	for _, t := range s.tasks {
		if !t.isSynced() {
			return false
		}
	}
	return true
}

// hasExpiredStaleTargets reports whether a task still uses its predecessor's targets although its
// own sources have synced or been denied.
func (s *session) hasExpiredStaleTargets() bool {
	for _, t := range s.tasks {
		if t.stale != nil && t.isSynced() {
			return true
		}
	}
	return false
}

// publishJobs publishes the jobs if they have changed, or were never published.
func (s *session) publishJobs() {
	if !s.synced {
		s.applyGroupChanges() // include the groups of the last source to sync
	}

	e := s.engine
	for name, t := range s.tasks {
		if t.last == nil {
			t.adoptJob(e.published[name])
		}
	}

	jobs, targets, duplicates := buildJobs(s.tasks, &s.seen)
	e.metrics.jobs.Set(float64(len(jobs)))
	e.metrics.targets.Set(float64(targets))
	e.metrics.duplicates.Set(float64(duplicates))

	first := !s.synced
	s.synced = true
	if first || !sameJobs(jobs, e.published) {
		e.published = map[string]*Job{}
		for _, j := range jobs {
			e.published[j.Name] = j
		}
		s.conf.Publish(jobs)
	}

	// The replaced lists have no readers once Publish has returned.
	for _, t := range s.tasks {
		if t.replaced != nil && s.conf.ReusesTargets {
			t.recycleTargets(t.replaced)
		}
		t.replaced = nil
	}

	if first {
		e.mu.Lock()
		e.synced = true
		e.mu.Unlock()
	}
}

// sameJobs reports whether jobs equals the published list.
func sameJobs(jobs []*Job, published map[string]*Job) bool {
	return len(jobs) == len(published) &&
		!slices.ContainsFunc(jobs, func(j *Job) bool { return published[j.Name] != j })
}

// newRefFilter returns a function that reports whether any object uses a reference.
func (s *session) newRefFilter() func(translate.Ref) bool {
	used := map[translate.Ref]bool{}
	for _, o := range s.objects {
		for _, r := range o.refs {
			used[r] = true
		}
	}
	return func(r translate.Ref) bool { return used[r] }
}

// recordStatus stores the status of an object for queries.
func (s *session) recordStatus(k objectKey, o *objectState) {
	if o == nil {
		return
	}

	r := statusRecord{status: ObjectStatus{
		Namespace:     k.namespace,
		Name:          k.name,
		LastReconcile: o.translatedAt,
		Jobs:          len(o.tasks),
		Err:           o.err,
	}}
	for _, t := range o.tasks {
		r.scrapes = append(r.scrapes, t.scrape)
		r.sources = append(r.sources, t.sources)
		if r.status.Err == nil {
			r.status.Err = t.firstTargetError()
		}
	}

	s.statuses.set(k, r)
}

// updateObjectMetrics counts the objects by state. An object is invalid if its status has any
// error, including a target that cannot be scraped.
func (s *session) updateObjectMetrics() {
	n := map[string]int{stateValid: 0, stateInvalid: 0, statePending: 0}
	for k, o := range s.objects {
		r, _ := s.statuses.get(k)
		switch {
		case o.pending:
			n[statePending]++
		case r.status.Err == nil:
			n[stateValid]++
		default:
			n[stateInvalid]++
		}
	}

	for state, count := range n {
		s.engine.metrics.objects.WithLabelValues(state).Set(float64(count))
	}
}

// watchError returns the reason why the cached objects may be out of date, or nil. It lists only
// the first few failing watches, because the others usually have the same cause.
func (s *session) watchError() error {
	const maxShown = 3
	var errs []error
	for _, w := range s.set.Watches() {
		if err := w.Err(); err != nil {
			errs = append(errs, err)
		}
	}

	if more := len(errs) - maxShown; more > 0 {
		errs = append(errs[:maxShown], fmt.Errorf("and %d more", more))
	}
	return cmp.Or(errors.Join(errs...), s.pool.SharingStatus().Err)
}
