package telemetry

import (
	"math"

	"github.com/prometheus/prometheus/model/value"
)

// This file writes the staleness markers for series whose labels a reload has changed.
//
// A new handle does not imply new labels: a series may be renamed on only one branch of a fanout, or only
// pass through other components. A marker for a series that continues would conflict with its sample. The
// handles are therefore compared in the sinks at the end of the pipeline.
//
// Limitation: a sink that no longer gets the target's samples gets no markers, because its successor may
// write to the same receiver. Neither do the inputs of an aggregation.

// A RenameRouter is a sink that passes samples on.
type RenameRouter interface {
	// Route calls visit with the handle that h has in each next sink. It returns false if it cannot tell.
	Route(h Handle, visit func(Sink, Handle)) bool
}

// A RenameEnder is a sink at the end of the pipeline that can compare the series of different epochs. Other sinks get
// no markers.
type RenameEnder interface {
	// EndSeries appends the markers whose series are not among current.
	EndSeries(markers *Batch, current map[Handle]bool) error
}

// A RenamedPair holds the handles of a scraped series before and after a reload. After may be Dropped.
type RenamedPair struct{ Before, After Handle }

// A Renaming describes the first scrape of a target after a reload. All its handles must be held.
type Renaming struct {
	Before, After Sink
	Pairs         []RenamedPair
	Current       []Handle // all handles of the target in After
	Source        Batch    // without samples
	At            int64    // of the scrape, in Unix ms
}

type handlesBySink map[Sink]map[Handle]bool

// add records the handles that h has at the ends of the pipeline, and reports whether all are known.
func (m handlesBySink) add(sink Sink, h Handle) (isKnown bool) {
	if h == Dropped {
		return true
	}

	if r, ok := sink.(RenameRouter); ok {
		isKnown = true
		isRouted := r.Route(h, func(next Sink, h Handle) { isKnown = m.add(next, h) && isKnown })
		return isRouted && isKnown
	}

	if m[sink] == nil {
		m[sink] = map[Handle]bool{}
	}
	m[sink][h] = true
	return true
}

// EndRenamed appends the markers for the series that c has ended, and returns the last error.
func (c Renaming) EndRenamed() (err error) {
	before := handlesBySink{}
	after := handlesBySink{}
	for _, p := range c.Pairs {
		isKnown := after.add(c.After, p.After)
		if isKnown {
			before.add(c.Before, p.Before)
		}
	}
	for _, h := range c.Current {
		after.add(c.After, h)
	}

	for sink, current := range after {
		if failure := c.appendMarkers(sink, before[sink], current); failure != nil {
			err = failure
		}
	}
	return err
}

func (c Renaming) appendMarkers(sink Sink, before, current map[Handle]bool) error {
	markers := c.Source
	for h := range before {
		if !current[h] {
			markers.Samples = append(markers.Samples, Sample{Handle: h, T: c.At, V: math.Float64frombits(value.StaleNaN)})
		}
	}

	ender, ok := sink.(RenameEnder)
	if !ok || len(markers.Samples) == 0 {
		return nil
	}
	markers.Epoch = sink.Epoch()
	return ender.EndSeries(&markers, current)
}
