package scrapecache

import (
	"errors"
	"time"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/base/memory"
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
	Memory     *Cache // updated once the sink has accepted the batch
	Sink       telemetry.Sink
	Hold       *Hold // delays the batch; nil: no delay

	Start time.Time // when the scrape began
	Time  time.Time // timestamp of its samples
	Page  fetch.Page
	Err   error // why there is no page

	// Deadline ends the inflating and parsing of the page with ErrSlow, unless it is zero. That fails the
	// scrape. With CanRepeat, nothing is appended instead, and the caller repeats the Visit.
	Deadline  time.Time
	CanRepeat bool

	// UnscrapedSince is set for a newly discovered target. No node has scraped it after that time.
	UnscrapedSince time.Time

	// IsAdded is set until the first successful scrape of a target that discovery has added after
	// the start. Its series are new to the fleet.
	IsAdded bool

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

	Collision *Collision // the cause of Duplicates; nil if there are none, or the scrape has failed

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
	Timed       int // samples that keep a timestamp of their own

	// Samples that were rejected without failing the scrape, and the series text of the first one.
	Duplicates, OutOfOrder, OutOfBounds, ExemplarsOutOfOrder int
	Refused                                                  string

	// The limit that failed the scrape.
	LabelLimit, SampleLimit, BucketLimit bool
}

func (v *Visit) parserOptions() textparse.ParserOptions {
	cfg := v.Rules
	return textparse.ParserOptions{
		EnableTypeAndUnitLabels:                 cfg.TypeAndUnitLabels,
		IgnoreNativeHistograms:                  !v.Target.Native,
		ConvertClassicHistogramsToNHCB:          v.Target.NHCB,
		KeepClassicOnClassicAndNativeHistograms: v.Target.Classic,
		OpenMetricsSkipSTSeries:                 cfg.StartTimestamps,
		FallbackContentType:                     cfg.DefaultType,
	}
}

func (v *Visit) isProtobuf() bool {
	return parseMediaType(v.Page.ContentType, v.Rules.DefaultType) == mediaProtobuf
}

// sendBatch passes the batch to the sink or the Hold. It does not flush: the sink commits
// concurrent scrapes together, and a flush per scrape would cost more than the scrape.
func (v *Visit) sendBatch(b *batchBuilder, epoch telemetry.Epoch, r *Result) error {
	b.Epoch = epoch
	b.setTarget(v.Target)

	isFirst := v.Memory.epoch == 0 // no scrape has succeeded yet
	if isFirst && !v.IsAdded {
		b.Source = telemetry.FromFirstScrape
	}

	var err error
	if hold := v.Hold; hold != nil {
		hold.delayAppend(v.Sink, &b.Batch)
	} else {
		start := time.Now()
		err = v.Sink.Append(&b.Batch)
		r.Latency = time.Since(start)
	}

	if err == nil {
		r.Forwarded = len(b.Samples) + len(b.Histograms)
	}
	return err
}

// releaseHandles releases handles, after any delayed batches.
func (v *Visit) releaseHandles(handles []telemetry.Handle) {
	if hold := v.Hold; hold != nil {
		hold.delayRelease(v.Sink, handles)
	} else {
		v.Sink.Release(handles)
	}
}

// appendInCurrentEpoch appends b even if the sink's rules have changed. The caller must still hold
// its handles.
func appendInCurrentEpoch(sink telemetry.Sink, b *telemetry.Batch) (err error) {
	for range maxAttempts {
		b.Epoch = sink.Epoch()
		err = sink.Append(b)
		if !errors.Is(err, telemetry.ErrEpoch) {
			break
		}
	}
	return err
}
