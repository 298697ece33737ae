// Package scrapecache converts scraped pages to batches for a sink, using a scrape cache per target.
//
//	page ─► inflate ─► by line (text), by comparison (OpenMetrics), ─► Batch ─► Sink.Append
//	                   or Prometheus' parser                             │
//	                        ▲                                            ▼
//	                        └──────────────── Memory ◄────────────────commit
//
// A Cache has one entry per line of the target's last page, in order, with the hash of
// the series text and the handle of the series in the sink. The next page is compared with it line
// by line, so an unchanged line costs one hash and the parsing of a number. Labels are built,
// validated and resolved once per series.
//
// A Walk reads the page and coordinates these parts, none of which refers back to it:
//
//	inflater          decompresses the body
//	matcher           finds lines in the cache, and builds the new entries
//	auditor           selects the cached lines to verify
//	revisionFilter    finds the series that a change of the sink's rules affects
//	seriesLimiter     enforces Limits.Series
//	growthMeter       charges new lines to the memory budget
//	costMeter         bounds the time and the temporary memory of parsing
//	timestampChecker  detects out-of-order and future samples
//	exemplarFilter    drops repeated and out-of-order exemplars
//
// A corrupt cache would attribute samples to the wrong series, so it is verified (audit.go). The
// next scrape detects a flipped bit or swapped handles, except once in 65,536 times, and resolves
// the line again. A hash collision, or a handle that was wrong from the start, is detected within
// auditEvery scrapes if the target's lines keep their order. The scrape that detects it is correct,
// and marks the previous series stale. Both cases are counted and logged.
//
// The semantics follow Prometheus' scrape loop, with these differences:
//
//   - A scrape that fails partway ends every series of the target, including the series read
//     before the error.
//   - Beyond the sample limit, series are counted but not resolved, so
//     scrape_samples_post_metric_relabeling includes all of them.
//   - Without a configured limit, the body size is bounded by Limits.Room.
//   - Lines and metrics have limits (measure.go), and parsing has a deadline.
//   - A zero sample at the start timestamp of a series is written only if no earlier scrape can
//     have written a later sample.
//   - The staleness markers for series that a reload has renamed follow the scrape in a batch of
//     their own: see package telemetry.
//
// Invariant: a scrape is one batch, including its report series, and is appended completely or not
// at all. The cached entries change only after the sink has accepted the batch.
// Invariant: an entry holds exactly one reference to its handle, released when the entry is removed.
// Invariant: a Walk starts no goroutines and blocks only on the sink.
package scrapecache
