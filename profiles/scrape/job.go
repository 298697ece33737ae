package scrape

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

var (
	errOverdue     = errors.New("profile ended too late to be used: this process was paused")
	errBusy        = errors.New("slot was skipped: the previous profile was still running, so it is slower than its interval")
	errTooLate     = errors.New("slot was skipped: it started so late that its profile would overlap the next one")
	errSinkBlocked = errors.New("slot was skipped: the receivers have not accepted the previous profiles")
	errSink        = errors.New("profile was lost: the receivers did not accept it")
)

const (
	// overdueGrace is how long after its timeouts a profile may end and still be used.
	overdueGrace = time.Second

	// baselineTimeout limits the wait for the previous owner of a target. A third of the interval
	// applies if that is shorter. The wait must end well before the next slot, or a lost message would delay
	// that profile too.
	baselineTimeout = 5 * time.Second
)

// A job is the scrape of one profile.
type job struct {
	set    *poolSettings
	sink   profiles.Sink
	t      *target
	s      *profileSource
	req    *profileRequest
	scrape *slotScrape
	index  int // in scrape.results

	key           owner.Key
	locator       owner.Locator
	slot          time.Time
	late          time.Duration
	caughtUp      bool
	isNew         bool      // another node, or none, has served the previous slot
	started       time.Time // has a monotonic clock reading
	seconds       int
	term          handover.Term // of the source, when the job began
	baselineReady chan struct{} // closed when the baseline arrives; nil: none is expected
	isFetched     bool          // the next profile of the source may start; guarded by the pool's mu

	watch *quarantine.Watch // nil: the response is not watched
}

// timeout returns the timeout of the request.
func (j *job) timeout() time.Duration {
	return time.Duration(j.seconds)*time.Second + j.set.cfg.Timeout
}

// isOverdue reports whether the job has taken so long that the process must have been paused.
// Another node may then have served the slot.
func (j *job) isOverdue() bool {
	wall := time.Now().Round(0).Sub(j.started.Round(0)) // advances while the machine is suspended
	shared := len(j.set.cfg.View.Load().Members()) > 1
	return shared && max(wall, time.Since(j.started)) > j.timeout()+baselineTimeout+overdueGrace
}

// isStillOwned reports whether no other node can have computed a delta of the series since the job
// started: the lease has not lapsed, and this node owns the latest slot.
func (j *job) isStillOwned() bool {
	now := time.Now()
	latest := j.slot.Add(now.Round(0).Sub(j.slot).Truncate(j.set.cfg.Interval))
	return !j.set.cfg.Lease.Lapsed(now) && j.set.ownsSlot(j.locator, latest)
}

// ownsSlot reports whether this node owns a slot of a target.
func (s *poolSettings) ownsSlot(locator owner.Locator, slot time.Time) bool {
	m, ok := s.cfg.View.Load().OwnerOf(locator, slot)
	return ok && m.Name == s.cfg.Self && !m.Peer
}

// A jobResult is the outcome of a job.
type jobResult struct {
	err      error
	bytes    int // decompressed
	samples  int
	kept     int // samples that the sink accepted
	duration time.Duration
	missed   bool // no data reached the sink, through no fault of the target
}

// runJob fetches a profile and appends it to the sink.
func (p *Pool) runJob(j *job) (r jobResult) {
	start := time.Now()
	defer func() { r.duration = time.Since(start) }()

	if err := j.checkQuarantine(); err != nil {
		return jobResult{err: err}
	}
	defer j.watch.End()

	ctx, cancel := context.WithTimeout(p.requestCtx, j.timeout())
	defer cancel()
	url := j.req.url
	if j.seconds != j.req.seconds {
		url = j.req.urlWithSeconds(j.seconds)
	}
	b, err := j.fetchProfile(ctx, url)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("not done within %s, which is scrape_timeout plus the duration of the profile: %w",
			j.timeout(), err)
	}
	if err != nil {
		return jobResult{err: err, missed: p.requestCtx.Err() != nil}
	}
	defer j.set.bodies.put(b)

	p.markFetched(j)
	p.awaitBaseline(j)

	w := <-p.workspaces
	defer func() {
		w.trimBuffers()
		p.workspaces <- w
	}()
	if j.isOverdue() && !j.isStillOwned() {
		j.set.metrics.discarded.Inc()
		return jobResult{err: errOverdue, missed: true}
	}

	raw := b.bytes
	if j.req.counters == nil {
		r.samples, r.bytes, r.err = w.checkProfile(raw, j.set.cfg.Limits.maxProfileBytes())
		r.kept = r.samples
	} else {
		raw = p.computeDelta(j, w, raw, &r)
	}
	if r.err != nil || raw == nil {
		return r
	}

	if err := p.appendProfile(j, raw); err != nil {
		r.err = fmt.Errorf("%w: %w", errSink, err)
		r.kept = 0
		r.missed = true
	}
	return r
}

// awaitBaseline waits for the baseline if a previous owner is about to send it. It also waits if
// the target has moved again and this node must forward the baseline.
func (p *Pool) awaitBaseline(j *job) {
	if j.baselineReady == nil {
		return
	}

	timer := time.NewTimer(min(baselineTimeout, j.set.cfg.Interval/3))
	defer timer.Stop()
	select {
	case <-j.baselineReady:
	case <-timer.C:
	case <-p.requestCtx.Done():
	}
}

// computeDelta returns the delta of raw. It returns nil for the first profile, and for a target
// that was handed over, because the new owner's delta covers this one. The baseline advances even
// if the sink rejects the delta: a loss is counted, but a duplicate would go unnoticed.
func (p *Pool) computeDelta(j *job, w *workspace, raw []byte, r *jobResult) []byte {
	p.mu.Lock()
	from, ok := j.s.custody.Take(j.term)
	p.mu.Unlock()
	if !ok || !j.isStillOwned() {
		return nil
	}

	d := diffOptions{counters: j.req.counters, comment: from.gapComment, memory: j.set.cfg.Memory}
	delta, size, err := w.diffProfile(raw, j.set.cfg.Limits.maxProfileBytes(), from.base, d)
	r.samples = delta.Samples
	r.kept = delta.Kept
	r.bytes = size
	r.err = err
	switch {
	case err != nil:
		return nil
	case !delta.Counts:
		return raw
	}

	to := deltaState{base: delta.Baseline}
	if delta.Profile == nil {
		r.kept = 0
		to.gapComment = "no delta before this one: its counters were first read by this node at " +
			time.Now().UTC().Format(time.RFC3339)
	}

	p.mu.Lock()
	ok = j.s.custody.Put(j.term, to)
	p.mu.Unlock()
	if !ok {
		return nil
	}

	if delta.Profile == nil {
		j.set.metrics.deltasBegun.Inc()
	}
	if delta.Restart {
		j.set.log.Debug("target restarted: counters were reset", "target", j.req.redactedURL)
	}
	return delta.Profile
}

// appendProfile appends a profile to the sink. Shutdown does not cancel the call, because sinks
// stop after the pool.
func (p *Pool) appendProfile(j *job, raw []byte) error {
	var recorder duplicates.Recorder
	ctx := duplicates.WithRecorder(context.WithoutCancel(p.requestCtx), &recorder)

	start := time.Now()
	err := j.sink.Append(ctx, []profiles.Profile{{
		Labels: j.req.labels,
		Raw:    raw,
		ID:     profileID(j.key, j.req.name, j.slot),
		At:     start.Round(0),
	}})
	j.s.fingerprints.Store(&recorder.List)

	m := j.set.metrics
	m.latency.Observe(time.Since(start).Seconds())
	if err != nil {
		failure := accounting.Failure{Error: err.Error(), Example: j.req.redactedURL}
		j.set.cfg.Flow.Ledger().AddFailed(accounting.Profiles, 1, failure)
		return err
	}

	m.forwarded.Inc()
	j.set.cfg.Flow.AddForwarded(accounting.Profiles, 1, nil)
	return nil
}

// profileID derives a version 8 UUID from the target, type and slot, so that duplicates can be
// detected.
func profileID(key owner.Key, name string, slot time.Time) string {
	b := make([]byte, 16, 64)
	binary.BigEndian.PutUint64(b, uint64(key))
	binary.BigEndian.PutUint64(b[8:], uint64(slot.UnixNano()))
	b = append(b, name...)

	binary.BigEndian.PutUint64(b, xxhash.Sum64(b))
	binary.BigEndian.PutUint64(b[8:], xxhash.Sum64(b[8:]))
	b[6] = b[6]&0x0f | 0x80 // version 8
	b[8] = b[8]&0x3f | 0x80 // the variant of RFC 9562
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}
