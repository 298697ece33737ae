package journal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/logs"
)

const (
	poll       = 500 * time.Millisecond // how often new entries are looked for
	batchLines = 1000
	batchBytes = 1 << 20
	saveAgain  = 10 * time.Second // how often a position is saved that moves without lines
	patience   = 5 * time.Second  // how long a sink may go on after it was replaced
)

// A reading is the work with one configuration.
type reading struct {
	*Journal
	cfg     Config
	changed <-chan struct{} // closed when there is another configuration
	merge   *merge
	convert *converter

	list []logs.Entry
	buf  []byte // the text of list
	seen int    // entries that the last batch has read
}

// newReading returns a reading that begins at the position of j.
func newReading(j *Journal, cfg Config, changed <-chan struct{}) *reading {
	where := folder{roots: []string{cfg.Path}}
	if cfg.Path == "" {
		where = standard()
	}
	matches, _ := parseMatches(cfg.Matches) // it is valid
	return &reading{
		Journal: j, cfg: cfg, changed: changed,
		merge:   newMerge(where, cfg.MaxAge, j.pos),
		convert: newConverter(cfg.Labels, cfg.Rules, matches, cfg.JSON),
	}
}

// run reads until ctx is done or the configuration changes.
func (r *reading) run(ctx context.Context) {
	defer r.merge.close()
	ctx, stop := r.until(ctx)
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
		for r.merge.refresh(time.Now()) {
			if !r.drain(ctx) {
				return
			}
		}
		r.measure(time.Time{})
		r.report(r.problem(r.save()), r.merge.files())
		timer.Reset(poll)
	}
}

// drain passes on what is there. It returns false if ctx is done or the configuration has
// changed.
func (r *reading) drain(ctx context.Context) bool {
	for r.batch() {
		if len(r.list) > 0 && !r.append(ctx) {
			return false
		}
		r.took(r.list, r.merge.position())
		if len(r.list) > 0 || time.Since(r.wrote) > saveAgain {
			r.report(r.problem(r.save()), r.merge.files())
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

// batch reads the next entries, and returns false if there are none.
func (r *reading) batch() bool {
	r.list, r.buf, r.seen = r.list[:0], r.buf[:0], 0
	if cap(r.buf) > 4*batchBytes {
		r.buf = nil
	}
	var count [outcomes]int
	for r.seen < 10*batchLines && len(r.list) < batchLines && len(r.buf) < batchBytes {
		f := r.merge.next()
		if f == nil {
			break
		}
		r.seen++
		from := len(r.buf)
		buf, stream, out := r.convert.convert(f.file, &f.shared, r.buf)
		count[out]++
		if out != made {
			continue
		}
		r.buf = buf
		r.list = append(r.list, logs.Entry{
			Stream: stream, Time: timeOf(f.place), Line: buf[from:len(buf):len(buf)],
			Origin: r.origins.of(f.place), At: int64(f.place.number),
		})
	}
	r.metrics.fail(errorNoMessage, count[noMessage])
	r.metrics.fail(errorEmptyLabels, count[emptyLabels])
	r.metrics.fail(errorDamaged, r.merge.damaged+r.convert.damaged)
	r.metrics.fail(errorTooLong, r.convert.cut)
	r.merge.damaged, r.convert.damaged, r.convert.cut = 0, 0, 0
	return r.seen > 0
}

// append gives the batch to the sinks until they take it. It returns false if ctx is done
// or the configuration changes before; then the entries are read again.
func (r *reading) append(ctx context.Context) bool {
	r.measure(time.Unix(0, r.list[0].Time))
	return r.forwarder.ForwardUntil(ctx, r.changed, r.list) == nil
}

// until returns a context for the sinks, and a function that ends it. It ends some time after
// other sinks were configured: one that was replaced may never take what it waits for.
func (r *reading) until(ctx context.Context) (context.Context, func()) {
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
			cfg, changed = r.wanted()
			next = cfg.Next
		}
		select {
		case <-ctx.Done():
		case <-time.After(patience):
			cancel()
		}
	})
	return ctx, func() { cancel(); watcher.Wait() }
}

// measure notes how far behind reading is. waiting is the time of the first entry that is to
// be passed on; zero: all were.
func (r *reading) measure(waiting time.Time) {
	unread := int64(0)
	for _, f := range r.merge.members {
		unread += f.unread()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Waiting, r.status.Unread, r.status.Lines = waiting, unread, r.lines
}

// problem returns what is wrong, the worst first: err, or what cannot be read.
func (r *reading) problem(err error) error {
	if err != nil {
		return err
	}
	err = errors.Join(r.merge.errs...)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: add the user that divvy runs as to the group systemd-journal", err)
	}
	return err
}
