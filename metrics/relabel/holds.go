package relabel

import (
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/telemetry"
)

// A holdTable counts the holds that Rules has in its current and former next sinks. It is safe for
// concurrent use.
type holdTable struct {
	mu    sync.RWMutex
	byID  map[telemetry.SinkID]*issuer
	total int
}

// An issuer is a sink that has created handles. Rules only passes handles on, and is never one.
type issuer struct {
	sink telemetry.Sink

	// routes has the next sinks that have returned these handles, the oldest first. There are several
	// after a reload has inserted or removed other Rules before the issuer.
	routes []route
}

// A route is a next sink with the number of holds that were acquired in it.
type route struct {
	next  telemetry.Sink
	holds int
}

// addHold records a hold on h, which next has returned.
func (t *holdTable) addHold(h telemetry.Handle, next telemetry.Sink) {
	sink := next
	if rules, ok := next.(*Rules); ok {
		sink = rules.holds.findIssuer(h)
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	if t.byID == nil {
		t.byID = map[telemetry.SinkID]*issuer{}
	}
	i := t.byID[h.Sink()]
	if i == nil {
		i = &issuer{}
		t.byID[h.Sink()] = i
	}
	i.sink = sink

	if len(i.routes) == 0 || i.routes[len(i.routes)-1].next != next {
		i.routes = append(i.routes, route{next: next})
	}
	i.routes[len(i.routes)-1].holds++
	t.total++
}

// findIssuer returns the sink that has created h, or nil if h is not held.
func (t *holdTable) findIssuer(h telemetry.Handle) telemetry.Sink {
	t.mu.RLock()
	defer t.mu.RUnlock()

	if i := t.byID[h.Sink()]; i != nil {
		return i.sink
	}
	return nil
}

// listOtherIssuers returns the issuers of the handles in b, except for current.
//
// A reload may reverse a chain, so that a former next sink now forwards to the caller. Batches cannot
// circulate, because they skip the former route, and reach a fanout only with its own handles.
func (t *holdTable) listOtherIssuers(b *telemetry.Batch, current telemetry.Sink) (list []telemetry.Sink) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for id, i := range t.byID {
		if i.sink != current && hasHandleOf(b, id) && !slices.Contains(list, i.sink) {
			list = append(list, i.sink)
		}
	}
	return list
}

func hasHandleOf(b *telemetry.Batch, id telemetry.SinkID) bool {
	return slices.ContainsFunc(b.Samples, func(s telemetry.Sample) bool { return s.Handle.Sink() == id }) ||
		slices.ContainsFunc(b.Histograms, func(h telemetry.HistogramSample) bool { return h.Handle.Sink() == id })
}

// removeHolds removes a hold for each handle, from the oldest route to its issuer. It returns the
// handles by the sink in which they must be released.
func (t *holdTable) removeHolds(handles []telemetry.Handle) map[telemetry.Sink][]telemetry.Handle {
	t.mu.Lock()
	defer t.mu.Unlock()

	bySink := map[telemetry.Sink][]telemetry.Handle{}
	for _, h := range handles {
		i := t.byID[h.Sink()]
		if h == telemetry.Dropped || i == nil {
			continue
		}

		oldest := &i.routes[0]
		bySink[oldest.next] = append(bySink[oldest.next], h)
		t.total--

		oldest.holds--
		if oldest.holds == 0 {
			i.routes = slices.Delete(i.routes, 0, 1)
		}
		if len(i.routes) == 0 {
			delete(t.byID, h.Sink())
		}
	}
	return bySink
}

func (t *holdTable) countHolds() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.total
}
