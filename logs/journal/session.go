package journal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs"
)

const (
	pollInterval    = 500 * time.Millisecond // between checks for new entries
	batchLines      = 1000
	batchBytes      = 1 << 20
	saveInterval    = 10 * time.Second // for a position that advances without producing lines
	sinkGracePeriod = 5 * time.Second  // for an Append to a sink that was replaced
)

// A readSession reads the journal with one configuration.
type readSession struct {
	*Journal
	cfg       Config
	changed   <-chan struct{} // closed when there is another configuration
	merger    *fileMerger
	converter *converter

	list []logs.Entry
	buf  []byte // the text of list
	seen int    // entries that the last batch has read
}

// newReadSession returns a session that starts at the position of j.
func newReadSession(j *Journal, cfg Config, changed <-chan struct{}) *readSession {
	scanner := dirScanner{roots: []string{cfg.Path}}
	if cfg.Path == "" {
		scanner = newDefaultScanner()
	}

	matches, _ := parseMatches(cfg.Matches) // it is valid
	return &readSession{
		Journal:   j,
		cfg:       cfg,
		changed:   changed,
		merger:    newFileMerger(scanner, j.pos.findOldest(j.firstStart, cfg.MaxAge), j.pos),
		converter: newConverter(cfg.Labels, cfg.Rules, matches, cfg.JSON),
	}
}

// run reads until ctx is done or the configuration changes.
func (r *readSession) run(ctx context.Context) {
	defer r.merger.close()
	ctx, stop := r.newSinkContext(ctx)
	defer stop()

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.changed:
			return
		case <-timer.C:
		}

		for r.merger.refresh(time.Now()) {
			if !r.forwardAvailable(ctx) {
				return
			}
		}

		r.updateLag(time.Time{})
		r.updateStatus(r.findProblem(r.savePosition()), r.merger.countOpenFiles())
		timer.Reset(pollInterval)
	}
}

// forwardAvailable forwards all available entries. It returns false if ctx is done or the
// configuration has changed.
func (r *readSession) forwardAvailable(ctx context.Context) bool {
	for r.readBatch() {
		if len(r.list) > 0 && !r.forwardBatch(ctx) {
			return false
		}

		r.commitBatch(r.list, r.merger.position())
		if len(r.list) > 0 || time.Since(r.lastSave) > saveInterval {
			r.updateStatus(r.findProblem(r.savePosition()), r.merger.countOpenFiles())
		}

		select {
		case <-ctx.Done():
			return false
		case <-r.changed:
			return false
		default:
		}
	}
	return true
}

// readBatch reads the next entries, and returns false if there are none.
func (r *readSession) readBatch() bool {
	r.list = r.list[:0]
	r.buf = r.buf[:0]
	r.seen = 0
	if cap(r.buf) > 4*batchBytes {
		r.buf = nil
	}

	var count [numOutcomes]int
	for r.seen < 10*batchLines && len(r.list) < batchLines && len(r.buf) < batchBytes {
		f := r.merger.nextEntry()
		if f == nil {
			break
		}
		r.seen++

		from := len(r.buf)
		buf, stream, out := r.converter.convertEntry(f.file, &f.cache, r.buf)
		count[out]++
		if out != converted {
			continue
		}

		r.buf = buf
		r.list = append(r.list, logs.Entry{
			Stream: stream,
			Time:   timeOf(f.cursor),
			Line:   buf[from:len(buf):len(buf)],
			Origin: r.origins.getOrCreate(f.cursor),
			At:     int64(f.cursor.number),
		})
	}

	r.metrics.countErrors(errorNoMessage, count[noMessage])
	r.metrics.countErrors(errorEmptyLabels, count[emptyLabels])
	r.metrics.countErrors(errorDamaged, r.merger.damaged+r.converter.damaged)
	r.metrics.countErrors(errorTooLong, r.converter.truncated)
	r.merger.damaged = 0
	r.converter.damaged = 0
	r.converter.truncated = 0

	return r.seen > 0
}

// forwardBatch retries until the sinks accept the batch. It returns false if ctx is done or the
// configuration changes first; the entries are then read again.
func (r *readSession) forwardBatch(ctx context.Context) bool {
	r.updateLag(time.Unix(0, r.list[0].Time))
	return r.forwarder.ForwardUntil(ctx, r.changed, r.list) == nil
}

// newSinkContext returns a context for the sinks, and its cancel function. It is cancelled
// sinkGracePeriod after the sinks are replaced, because an old sink may block for ever.
func (r *readSession) newSinkContext(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	watcher := supervise.NewGroup(ctx)
	watcher.Go(func() {
		next := r.cfg.Next
		for changed := r.changed; slices.Equal(next, r.cfg.Next); {
			select {
			case <-ctx.Done():
				return
			case <-changed:
			}
			var cfg Config
			cfg, changed = r.loadConfig()
			next = cfg.Next
		}

		select {
		case <-ctx.Done():
		case <-time.After(sinkGracePeriod):
			cancel()
		}
	})

	stop := func() {
		cancel()
		watcher.Wait()
	}
	return ctx, stop
}

// updateLag updates the lag in the status. waiting is the time of the first entry not yet
// forwarded, or zero if there is none.
func (r *readSession) updateLag(waiting time.Time) {
	unread := int64(0)
	for _, f := range r.merger.files {
		unread += f.estimateUnread()
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Waiting = waiting
	r.status.Unread = unread
	r.status.Lines = r.lines
}

// findProblem returns err, or else the errors of the last scan.
func (r *readSession) findProblem(err error) error {
	if err != nil {
		return err
	}

	err = errors.Join(r.merger.errs...)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: add the user that divvy runs as to the group systemd-journal", err)
	}
	return err
}
