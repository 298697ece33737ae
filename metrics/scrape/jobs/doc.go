// Package jobs scrapes the targets of many jobs, each with its own settings and
// its own rules for series, as one component.
//
//	SetJobs(list) ─► Run: the difference ─► a scrape.Pool per job ─► its rules ─► one sink
//
// Package scrape does the scraping, target sharing and staleness marking; this package starts,
// updates and stops pools. A job has a pool only while it has targets, or series that are still to
// be marked.
//
// Jobs and their settings are compared by pointer, so the caller must reuse unchanged values. A job
// with another name is another job.
//
// Invariant: a change of one job affects only its own pool.
//
// Invariant: a removed job is handled like the removal of its targets: their owners mark the
// series, and only then does the pool stop.
//
// Invariant: a job with invalid settings does not affect the others. It continues with its previous
// settings and its new targets, and Errs reports the error.
//
// Invariant: when Run returns, all pools have stopped. That marks no series stale.
package jobs
