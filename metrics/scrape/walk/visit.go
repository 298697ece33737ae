package walk

import (
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Visit is the input of one scrape: the page or the fetch error, the rules, and the destination
// of the samples.
type Visit struct {
	Rules      *Rules
	Generation uint64 // of Rules; after a change, series may have different labels
	Target     *Target
	Memory     *Memory // updated once the sink has accepted the batch
	Sink       telemetry.Sink
	Hold       *Hold // delays the batch; nil: no delay

	Start time.Time // when the scrape began
	Time  time.Time // timestamp of its samples
	Page  fetch.Page
	Err   error // why there is no page

	// Check is called before the batch is appended. An error discards the batch, so neither samples
	// nor staleness markers are written.
	Check func() error

	Live   *live.Feed      // receives the samples for live debugging; may be nil
	Budget *memory.Account // admits the growth of the page; may be nil
}

// A Result is the outcome of a Visit.
type Result struct {
	Err   error         // why the target is down
	Lost  error         // why the sink did not accept all samples
	Bytes int           // of the decompressed body; -1: over the limit
	Took  time.Duration // since Start, excluding Page.Waited
	Kept  bool          // the sink accepted the batch
	Ended bool          // all series have ended
	Tally

	// Damaged is the number of corrupt cache entries found. They were rebuilt, so the appended
	// samples are correct.
	Damaged int

	Dropped      int // samples that the sink drops without counting them
	DroppedLater int // samples that it drops and counts: see accounting.Drop

	GrownFrom   int    // the series before a sudden growth; 0: there is none
	GrowthCause string // of that growth or of Limited, such as "the label id of requests_total"; may be empty

	Forwarded int           // samples and histograms that were appended
	Latency   time.Duration // of Sink.Append; 0: the batch was delayed, or there was none
}

// A Tally holds the counters of a scrape.
type Tally struct {
	Total       int // samples in the body
	Added       int // samples that the sink does not drop
	Appended    int // samples that count towards the sample limit
	SeriesAdded int // samples whose series was not cached
	Limited     int // samples beyond Limits.Series

	// Samples that were rejected without failing the scrape, and the series text of the first one.
	Duplicates, OutOfOrder, OutOfBounds, ExemplarsOutOfOrder int
	Refused                                                  string

	// The limit that failed the scrape.
	LabelLimit, SampleLimit, BucketLimit bool
}

var errRulesKeepChanging = errors.New("the receivers' rules kept changing")

// maxAttempts bounds the attempts to append a scrape while the sink's rules keep changing.
const maxAttempts = 5

// Take converts a page, or a fetch error, into one batch that includes the report series, and
// appends it. It retries if the sink's rules change meanwhile.
func (w *Walk) Take(v *Visit) Result {
	w.visit, w.rules, w.target, w.memory, w.sink = v, v.Rules, v.Target, v.Memory, v.Sink
	w.now = v.Time.UnixMilli()
	defer w.detachTarget()
	r := Result{Err: v.Err}
	body := v.Page.Body
	switch {
	case r.Err != nil:
	case v.Page.Encoding == fetch.Gzip:
		body, r.Err = w.inflateBody(v.Start.Add(w.target.Timeout+v.Page.Waited), body)
	case v.Page.Encoding == fetch.Zstd:
		r.Err = errZstd
	}
	switch {
	case r.Err == nil:
		r.Bytes = len(body)
	case errors.Is(r.Err, fetch.ErrBodyLimit):
		r.Bytes, r.Err = -1, w.rules.Limits.bodyLimitError()
	}
	w.page = body
	reason := r.Err
	for range maxAttempts {
		r.Err = reason
		if retry := w.attemptScrape(body, &r); !retry {
			return r
		}
	}
	r.Lost = errRulesKeepChanging
	return r
}

// attemptScrape reads body and appends the batch. It returns true if the sink's rules changed
// meanwhile.
func (w *Walk) attemptScrape(body []byte, r *Result) (retry bool) {
	v := w.visit
	w.startScrape(time.Now().UnixMilli())
	if r.Err == nil {
		r.Err = w.readPage(body, v.Page.ContentType)
	}
	// An empty body also ends every series, but is not a failure.
	r.Ended = r.Err != nil || len(body) == 0
	if r.Ended {
		w.failScrape()
	}
	r.Took, r.Tally, r.Damaged = time.Since(v.Start)-v.Page.Waited, w.Tally, w.damaged
	w.appendReports(r.Err == nil, r.Took, r.Bytes)
	if err := v.Check(); err != nil {
		w.discardPass()
		r.Err = err
		return false
	}
	err := w.sendBatch(r)
	if err != nil {
		w.discardPass()
		if errors.Is(err, telemetry.ErrEpoch) {
			return true
		}
		r.Lost = err
		return false
	}
	w.commit(r.Ended)
	if w.countDrops(r); !r.Ended {
		w.commitCardinality(r)
	}
	r.Kept, r.Lost = true, w.lost
	w.publishLive(body, v.Page.ContentType, r)
	return false
}

// sendBatch passes the batch to the sink or the Hold. It does not flush: the sink commits
// concurrent scrapes together, and a flush per scrape would cost more than the scrape.
func (w *Walk) sendBatch(r *Result) error {
	w.batch.Epoch, w.batch.Key, w.batch.Scope = w.epoch, w.target.Key, w.target.Scope
	w.batch.Discovery = w.target.Discovery
	var err error
	if hold := w.visit.Hold; hold != nil {
		hold.delayAppend(w.sink, &w.batch)
	} else {
		start := time.Now()
		err = w.sink.Append(&w.batch)
		r.Latency = time.Since(start)
	}
	if err == nil {
		r.Forwarded = len(w.batch.Samples) + len(w.batch.Histograms)
	}
	return err
}

// releaseHandles releases handles, after any delayed batches.
func (w *Walk) releaseHandles(handles []telemetry.Handle) {
	if hold := w.visit.Hold; hold != nil {
		hold.delayRelease(w.sink, handles)
	} else {
		w.sink.Release(handles)
	}
}

// appendInCurrentEpoch appends b even if the sink's rules have changed. The caller must still hold
// its handles.
func appendInCurrentEpoch(sink telemetry.Sink, b *telemetry.Batch) (err error) {
	for range maxAttempts {
		b.Epoch = sink.Epoch()
		if err = sink.Append(b); !errors.Is(err, telemetry.ErrEpoch) {
			break
		}
	}
	return err
}

// detachTarget drops all references to the target, and frees oversized buffers.
func (w *Walk) detachTarget() {
	w.shrink(cap(w.page))
	w.releaseGrowth()
	w.visit, w.rules, w.target, w.memory, w.sink, w.old = nil, nil, nil, nil, nil, nil
	w.family, w.cursor, w.lost = family{}, lineCursor{}, nil
	w.batch.Reset()
}

// An Ending selects the series of a target to mark stale.
type Ending struct {
	Target  *Target
	At      int64                     // timestamp of the markers, Unix ms
	Reports bool                      // include the report series
	GoesOn  map[telemetry.Handle]bool // series to exclude
}

// End marks the series in m stale and empties m. It returns the number of staleness markers
// appended.
func (w *Walk) End(m *Memory, e Ending) (n int, err error) {
	if m.sink == nil {
		return 0, nil
	}
	defer w.detachTarget()
	defer m.Forget()
	w.memory = m
	w.batch.Reset()
	w.appendFinalMarkers(e)
	w.batch.Key, w.batch.Scope, w.batch.Discovery = e.Target.Key, e.Target.Scope, e.Target.Discovery
	if err := appendInCurrentEpoch(m.sink, &w.batch); err != nil {
		return 0, fmt.Errorf("append the markers: %w", err)
	}
	return len(w.batch.Samples), nil
}
