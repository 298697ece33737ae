package tail

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

// targetsPerLock is the number of targets after which a poll lets the reader run.
const targetsPerLock = 500

// poll checks the targets that have notifications or are due. It returns the time of the next poll.
func (t *Tailer) poll(now time.Time) time.Time {
	t.filesMu.Lock()
	defer t.filesMu.Unlock()
	t.applyUpdates(now)
	next := now.Add(maxPollInterval)
	for i, p := range t.targets.list {
		if i%targetsPerLock == targetsPerLock-1 {
			t.yieldToReader()
		}
		waitsAtHole := p.file != nil && !p.file.closed && p.file.hole.waits
		if p.notified || t.targets.lost || waitsAtHole || !now.Before(p.next) {
			t.checkTarget(p, now)
		}
		if next = minTime(next, p.next); waitsAtHole {
			next = minTime(next, now.Add(t.settings.MaxPoll))
		}
	}
	t.targets.lost = false
	for f := range t.detached {
		t.checkDetached(f, now)
	}
	t.limitDeleted()
	if now.Sub(t.retried) >= time.Second {
		t.retried = now
		t.retryWaiting(now)
	}
	if len(t.detached)+len(t.waiting) > 0 {
		next = minTime(next, now.Add(time.Second))
	}
	if t.releaseHeldFiles() {
		next = now
	}
	if now.Sub(t.pruned) > time.Minute {
		t.pruned = now
		t.store.restoreFile()
		t.store.prune(now, func(p *position) bool { return t.findReader(p) != nil || resolvesTo(p.path, p.id) })
	}
	t.publishLogs()
	t.wakeReader()
	return now.Add(max(next.Sub(now), t.settings.MinPoll))
}

func (t *Tailer) yieldToReader() {
	t.wakeReader()
	t.filesMu.Unlock()
	runtime.Gosched()
	t.filesMu.Lock()
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func (t *Tailer) wakeReader() {
	if len(t.queue) > 0 {
		select {
		case t.work <- struct{}{}:
		default:
		}
	}
}

// applyUpdates applies the latest settings and targets.
func (t *Tailer) applyUpdates(now time.Time) {
	t.mu.Lock()
	u := t.desired
	t.desired.isNew = false
	t.mu.Unlock()
	if !u.isNew {
		return
	}
	if t.settings != u.settings || t.chars.newline == nil {
		t.settings = u.settings
		t.chars, _ = newCharset(u.settings.Encoding) // it is valid
		for _, files := range t.open {
			for _, f := range files {
				if f.compressed == nil {
					f.chars = t.chars.detectFrom(f.src)
				}
			}
		}
		t.imported = t.importPositions()
	}
	if !slices.EqualFunc(t.targets.input, u.targets, labels.Equal) {
		t.targets.input = u.targets
		t.replaceTargets(mergeTargets(u.targets), now)
	}
}

// publishLogs updates the list of logs for status and metrics.
func (t *Tailer) publishLogs() {
	if t.logsChanged {
		t.logsChanged = false
		t.published.Store(new(slices.SortedFunc(maps.Values(t.logs), func(a, b *log) int { return strings.Compare(a.path, b.path) })))
	}
}

func (t *Tailer) checkTarget(p *target, now time.Time) {
	p.notified = false
	t.targets.watch(p, t.watcher, now)
	info, err := statPath(p.path)
	switch f := p.file; {
	case err != nil:
		t.handleMissing(p, err, now)
	case f != nil && f.id == info.id && (!f.closed || f.size == info.size && f.modified == info.modified):
		t.updateFile(f, info, now)
	default:
		err, p.missing = t.openTarget(p, info, now), false
		t.reportProblem(p.log, p.path, err)
	}
	if err == nil {
		p.log.polled = now.UnixNano()
	}
	p.next = now.Add(t.findPollInterval(p, now))
}

// findPollInterval returns an interval that grows with the time for which a target has been idle.
func (t *Tailer) findPollInterval(p *target, now time.Time) time.Duration {
	longest, shortest, divisor := maxPollInterval, 8*t.settings.MinPoll, time.Duration(1)
	if !p.watched {
		// A check takes a few microseconds, so all together take less than 1 % of the time.
		longest = max(t.settings.MaxPoll, time.Duration(len(t.targets.list))*400*time.Microsecond)
		shortest, divisor = t.settings.MinPoll, 4
	}
	idle := time.Duration(0)
	if p.file != nil {
		idle = now.Sub(p.file.changed)
	} else if p.missing {
		idle = 4 * longest
	}
	return min(max(idle/divisor, shortest), longest)
}

var errPattern = errors.New("no file has that name: for a pattern, set enabled = true in the block file_match, or use local.file_match")

// handleMissing handles a target for which stat fails.
func (t *Tailer) handleMissing(p *target, err error, now time.Time) {
	t.detachFile(p, now)
	if errors.Is(err, fs.ErrNotExist) && strings.ContainsAny(p.path, "*{") {
		err = errPattern
	}
	if !errors.Is(err, fs.ErrNotExist) {
		t.reportProblem(p.log, p.path, err)
		return
	}
	if !p.missing {
		t.findRotatedFiles(p.log, now)
		t.cfg.Log.Info("a file does not exist; it is read as soon as it does", "path", p.path)
	}
	if _, err := os.Lstat(p.path); err == nil { // a link, whose destination cannot be watched yet
		p.watched, p.retry = false, time.Time{}
	}
	p.missing = true
	t.reportProblem(p.log, p.path, nil)
}

// updateFile handles a new result of stat for an open file.
func (t *Tailer) updateFile(f *file, info fileInfo, now time.Time) {
	if f.closed {
		return
	}
	if f.setInfo(info, now) {
		if f.compressed != nil {
			f.compressed.resetIfIncomplete()
		}
		// The reader notices a truncation itself, unless it is blocked while several happen.
		if f.pos != nil && (len(t.batch.parts) > 0 || f.log.queued || f.size < f.off || f.pos.isEmpty()) {
			t.verifyContent(f, now)
		}
		t.enqueue(f.log)
	} else if f.isHoleDue(now) || f.countUnread() > 0 && f.compressed == nil && !f.inBatch && now.Sub(f.changed) > lastLineTimeout {
		t.enqueue(f.log)
	}
	f.log.updateProgress(now)
}

// openTarget follows the file that a target now leads to.
func (t *Tailer) openTarget(p *target, info fileInfo, now time.Time) error {
	if err := info.checkType(); err != nil {
		return err
	}
	t.detachFile(p, now)
	if to := resolveLink(p.path); to != "" && !slices.Contains(p.names, to) {
		p.watched, p.retry = false, time.Time{} // it has become a link
	}
	if f := t.findRenamed(p, info.id, now); f != nil {
		if t.attachFile(p, f); f.pos == nil {
			f.log = p.log
		} else if f.isMisplaced() && !canRotateTo(f.log.path, p.path) {
			t.moveToTarget(f)
		}
		t.enqueue(f.log)
		return nil
	}
	f, err := t.openFile(p.path, p.log, now)
	if err != nil {
		return err
	}
	t.open[f.id] = append(t.open[f.id], f)
	t.attachFile(p, f)
	return t.admitFile(f, now)
}

// findRenamed returns an open file with this inode that has lost its former name, or nil.
func (t *Tailer) findRenamed(p *target, id inode, now time.Time) (found *file) {
	for _, f := range t.open[id] {
		if old := f.target; old != nil && !resolvesTo(old.path, id) {
			t.detachFile(old, now)
			t.checkTarget(old, now)
		}
		if f.target == nil && !f.closed && (f.log == p.log || !t.isSecondName(f.log)) && (found == nil || isCloser(f.log.path, found.log.path, p.path)) {
			found = f
		}
	}
	return found
}

// checkDetached checks a file without a target. It is read until it is no longer written.
func (t *Tailer) checkDetached(f *file, now time.Time) {
	if info, err := statFile(f.fd); err == nil {
		t.updateFile(f, info, now)
	}
	timeout := renamedTimeout
	if f.links == 0 {
		timeout = deletedTimeout
	} else if len(f.log.exclusions) > 0 && f.limit == math.MaxInt64 && f.log.excludes(findCurrentPath(f.fd)) {
		f.limit, f.closePolicy, f.log.inRound = f.size, closeAtEOF, false
	}
	if f.closePolicy == keepOpen && now.Sub(f.changed) > timeout {
		f.closePolicy = closeAtEOF
	}
	if f.closePolicy != keepOpen {
		t.enqueue(f.log)
	}
}

// limitDeleted closes deleted files until the others use at most maxDeletedBytes of disk space:
// first fully read files, then the largest.
func (t *Tailer) limitDeleted() {
	var list []*file
	sum := int64(0)
	for f := range t.detached {
		if f.links == 0 {
			list, sum = append(list, f), sum+f.blocks
		}
	}
	slices.SortFunc(list, func(a, b *file) int {
		return cmp.Or(compareBool(a.countUnread() > 0, b.countUnread() > 0), cmp.Compare(b.blocks, a.blocks))
	})
	for _, f := range list {
		if sum <= t.maxDeletedBytes {
			break
		}
		sum -= f.blocks
		if n := f.countUnread(); n > 0 {
			t.metrics.droppedBytes.Add(float64(n))
			t.cfg.Log.Warn("dropped the rest of a deleted file, because deleted files hold too much of the disk",
				"path", f.log.path, "unread", n, "limit", t.maxDeletedBytes)
		}
		t.closeFile(f)
	}
	t.metrics.deletedBytes.Set(float64(sum))
}
