package relabel

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// maxDisplayed limits the series in a liveDisplay, and thus its memory. Further series are not
// shown.
const maxDisplayed = 20_000

// A liveDisplay publishes the labels of forwarded samples, before and after the rules, for live
// debugging. It is empty while the feed has no watchers.
type liveDisplay struct {
	feed    *live.Feed
	enabled atomic.Bool // lines is being maintained

	mu    sync.RWMutex
	lines map[telemetry.Handle]string
}

// syncWatched enables the display if the feed is watched, and disables and clears it otherwise.
func (d *liveDisplay) syncWatched() {
	watched := d.feed.Watched()
	if watched == d.enabled.Load() {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if watched == d.enabled.Load() {
		return // another goroutine was faster
	}

	d.lines = nil
	if watched {
		d.lines = map[telemetry.Handle]string{}
	}
	d.enabled.Store(watched)
}

// recordSeries stores the line for a handle. The line can stay when the series ends, because it is
// overwritten if the handle is reused.
func (d *liveDisplay) recordSeries(h telemetry.Handle, before, after telemetry.Labels) {
	if !d.enabled.Load() {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	_, known := d.lines[h]
	fits := known || len(d.lines) < maxDisplayed
	if d.lines != nil && fits {
		d.lines[h] = before.String() + " => " + after.String()
	}
}

// publishDropped publishes a dropped series when it is resolved, because its samples are never
// appended.
func (d *liveDisplay) publishDropped(before telemetry.Labels) {
	if d.enabled.Load() {
		d.feed.Publish(func() string { return before.String() + " => dropped" })
	}
}

// publishDroppedLater is like publishDropped for a series that has passed the rules.
func (d *liveDisplay) publishDroppedLater(before, after telemetry.Labels) {
	if d.enabled.Load() {
		d.feed.Publish(func() string { return fmt.Sprintf("%s => %s (no later component keeps it)", before, after) })
	}
}

// publishBatch publishes a line for each sample of b.
func (d *liveDisplay) publishBatch(b *telemetry.Batch) {
	if !d.enabled.Load() {
		return
	}

	d.mu.RLock()
	defer d.mu.RUnlock()

	publish := func(h telemetry.Handle) {
		if line := d.lines[h]; line != "" {
			d.feed.Publish(func() string { return line })
		}
	}

	for _, s := range b.Samples {
		publish(s.Handle)
	}
	for _, s := range b.Histograms {
		publish(s.Handle)
	}
}
