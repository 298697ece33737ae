package scrapecache

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Hold buffers the delayed sink calls of one target, in order. It is not safe for concurrent use;
// the scrapes of a target are sequential.
type Hold struct{ calls []delayedCall }

// A delayedCall appends a batch, ends renamed series, or releases handles.
type delayedCall struct {
	sink        telemetry.Sink
	batch       *telemetry.Batch
	discardCopy func() // of the batch
	change      *telemetry.Renaming
	handles     []telemetry.Handle
}

// delayAppend keeps a clone of b, and has the sink save a copy that survives the process.
func (h *Hold) delayAppend(sink telemetry.Sink, b *telemetry.Batch) {
	c := *b
	c.Samples = slices.Clone(b.Samples)
	c.Exemplars = slices.Clone(b.Exemplars)
	c.History.Added = slices.Clone(b.History.Added)
	c.Starts = slices.Clone(b.Starts)
	c.Histograms = slices.Clone(b.Histograms)
	for i, x := range c.Histograms {
		if x.H != nil {
			c.Histograms[i].H = x.H.Copy()
		} else {
			c.Histograms[i].FH = x.FH.Copy()
		}
	}

	h.calls = append(h.calls, delayedCall{sink: sink, batch: &c, discardCopy: telemetry.SaveCopy(sink, &c)})
}

// delayRelease delays the release of handles, which earlier batches may use.
func (h *Hold) delayRelease(sink telemetry.Sink, handles []telemetry.Handle) {
	h.calls = append(h.calls, delayedCall{sink: sink, handles: slices.Clone(handles)})
}

// LetGo makes the delayed calls. A batch keeps the labels that the rules gave it at its scrape.
// The result is the last error.
func (h *Hold) LetGo() (err error) {
	for _, c := range h.calls {
		if c.change != nil {
			err = cmp.Or(c.change.EndRenamed(), err)
			continue
		}
		if c.batch == nil {
			c.sink.Release(c.handles)
			continue
		}

		if rejected := appendInCurrentEpoch(c.sink, c.batch); rejected != nil {
			err = rejected
		}
		c.discardCopy()
	}

	h.calls = nil
	return err
}
