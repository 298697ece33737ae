package tail

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/logs/filematch"
)

// targetsPerLock is the number of targets after which a poll lets the reader run.
const targetsPerLock = 500

// A fileChecker detects changes of files with stat. It opens new files, and queues the logs that
// may have unread lines.
type fileChecker struct {
	logger   *slog.Logger
	metrics  *metrics
	settings *Settings
	watcher  *filematch.Watcher
	opener   *fileOpener
	targets  *targetSet
	logs     *logSet
	files    *fileTable
	batch    *batch
	tracker  *contentTracker

	maxDeletedBytes int64     // tests replace it
	retried         time.Time // when unidentified files were last retried
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// checkFiles checks the targets that have notifications or are due, and all detached and
// unidentified files. It returns the time of the next check. It calls yield between groups of
// targetsPerLock targets.
func (c *fileChecker) checkFiles(now time.Time, yield func()) time.Time {
	next := now.Add(maxPollInterval)
	for i, p := range c.targets.list {
		if i%targetsPerLock == targetsPerLock-1 {
			yield()
		}

		waitsAtHole := p.file != nil && !p.file.closed && p.file.hole.waits
		isDue := !now.Before(p.next)
		if p.notified || c.targets.lost || waitsAtHole || isDue {
			c.checkTarget(p, now)
		}

		next = minTime(next, p.next)
		if waitsAtHole {
			next = minTime(next, now.Add(c.settings.MaxPoll))
		}
	}
	c.targets.lost = false

	for f := range c.files.detached {
		c.checkDetached(f, now)
	}
	c.limitDeleted()

	if now.Sub(c.retried) >= time.Second {
		c.retried = now
		c.tracker.retryWaiting(now)
	}

	if len(c.files.detached)+len(c.tracker.waiting) > 0 {
		next = minTime(next, now.Add(time.Second))
	}
	return next
}

func (c *fileChecker) checkTarget(p *target, now time.Time) {
	p.notified = false
	c.targets.watch(p, c.watcher, now)

	info, err := statPath(p.path)
	if p.path == p.log.path { // not a rotated name
		p.log.state.recordExistence(err, now)
	}

	switch f := p.file; {
	case err != nil:
		c.handleMissing(p, err, now)
	case f != nil && f.isDescribedBy(info):
		c.updateFile(f, info, now)
	default:
		err = c.openTarget(p, info, now)
		p.missing = false
		c.logs.reportProblem(p.log, p.path, err)
	}

	if err == nil {
		p.log.polled = now.UnixNano()
	}
	p.next = now.Add(c.findPollInterval(p, now))
}

// findPollInterval returns an interval that grows with the time for which a target has been idle.
func (c *fileChecker) findPollInterval(p *target, now time.Time) time.Duration {
	shortest, longest := 8*c.settings.MinPoll, maxPollInterval
	divisor := time.Duration(1)
	if !p.watched {
		// A check takes a few microseconds, so all together take less than 1 % of the time.
		longest = max(c.settings.MaxPoll, time.Duration(len(c.targets.list))*400*time.Microsecond)
		shortest = c.settings.MinPoll
		divisor = 4
	}

	idle := time.Duration(0)
	if p.file != nil {
		idle = now.Sub(p.file.changed)
	} else if p.missing {
		idle = 4 * longest
	}
	return min(max(idle/divisor, shortest), longest)
}

var errPattern = errors.New("no file has that name: for a pattern, set enabled = true in the block file_match, " +
	"or use local.file_match")

// handleMissing handles a target for which stat fails.
func (c *fileChecker) handleMissing(p *target, err error, now time.Time) {
	c.files.detachFile(p, now)

	if errors.Is(err, fs.ErrNotExist) && strings.ContainsAny(p.path, "*{") {
		err = errPattern
	}
	if !errors.Is(err, fs.ErrNotExist) {
		c.logs.reportProblem(p.log, p.path, err)
		return
	}

	if !p.missing {
		c.tracker.findRotatedFiles(p.log, now)
		c.logger.Info("a file does not exist; it is read as soon as it does", "path", p.path)
	}

	if _, err := os.Lstat(p.path); err == nil { // a link, whose destination cannot be watched yet
		p.resetWatch()
	}

	p.missing = true
	c.logs.reportProblem(p.log, p.path, p.log.checkLink(now))
}

// updateFile handles a new result of stat for an open file.
func (c *fileChecker) updateFile(f *file, info fileInfo, now time.Time) {
	if f.closed {
		return
	}

	if f.setInfo(info, now) {
		if f.compressed != nil {
			f.compressed.resetIfIncomplete()
		}

		// The reader notices a truncation itself, unless it is blocked while several happen.
		mayBeBlocked := len(c.batch.parts) > 0 || f.log.queued
		hasShrunk := f.size < f.off
		wasEmpty := f.pos != nil && f.pos.isEmpty()
		if mayBeBlocked || hasShrunk || wasEmpty {
			c.tracker.verifyContent(f, now) // skips an unidentified file
		}
		c.logs.enqueue(f.log)
	} else if f.isHoleDue(now) || f.isLastLineDue(now) {
		c.logs.enqueue(f.log)
	}

	f.log.updateProgress(now)
}

// openTarget follows the file that a target now leads to.
func (c *fileChecker) openTarget(p *target, info fileInfo, now time.Time) error {
	if err := info.checkType(); err != nil {
		return err
	}

	c.files.detachFile(p, now)
	if to := resolveLink(p.path); to != "" && !slices.Contains(p.names, to) {
		p.resetWatch() // it has become a link
	}

	f := c.findRenamed(p, info.id, now)
	if f != nil {
		c.files.attachFile(p, f)
		if f.pos == nil {
			f.log = p.log
		} else if f.isMisplaced() && !canRotateTo(f.log.path, p.path) {
			c.tracker.moveToTarget(f)
		}
		c.logs.enqueue(f.log)
		return nil
	}

	f, err := c.opener.openFile(p.path, p.log, now)
	if err != nil {
		return err
	}

	c.files.addFile(f)
	c.files.attachFile(p, f)
	return c.tracker.admitFile(f, now)
}

// findRenamed returns an open file with this inode that has lost its former name, or nil.
func (c *fileChecker) findRenamed(p *target, id inode, now time.Time) (found *file) {
	for _, f := range c.files.byInode[id] {
		if old := f.target; old != nil && !resolvesTo(old.path, id) {
			c.files.detachFile(old, now)
			c.checkTarget(old, now)
		}

		if f.target != nil || f.closed {
			continue
		}
		if f.log != p.log && c.targets.isSecondName(f.log) {
			continue
		}
		if found == nil || isCloser(f.log.path, found.log.path, p.path) {
			found = f
		}
	}
	return found
}

// checkDetached checks a file without a target. It is read until it is no longer written.
func (c *fileChecker) checkDetached(f *file, now time.Time) {
	if info, err := statFile(f.fd); err == nil {
		c.updateFile(f, info, now)
	}

	timeout := renamedTimeout
	if f.links == 0 {
		timeout = deletedTimeout
	} else if f.hasNewExcludedName() {
		f.limit = f.size
		f.closePolicy = closeAtEOF
		f.log.inRound = false
	}

	if f.closePolicy == keepOpen && now.Sub(f.changed) > timeout {
		f.closePolicy = closeAtEOF
	}
	if f.closePolicy != keepOpen {
		c.logs.enqueue(f.log)
	}
}

// limitDeleted closes deleted files until the others use at most maxDeletedBytes of disk space:
// first fully read files, then the largest.
func (c *fileChecker) limitDeleted() {
	var list []*file
	sum := int64(0)
	for f := range c.files.detached {
		if f.links == 0 {
			list = append(list, f)
			sum += f.blocks
		}
	}

	slices.SortFunc(list, func(a, b *file) int {
		return cmp.Or(compareBool(a.countUnread() > 0, b.countUnread() > 0), cmp.Compare(b.blocks, a.blocks))
	})

	for _, f := range list {
		if sum <= c.maxDeletedBytes {
			break
		}

		sum -= f.blocks

		if n := f.countUnread(); n > 0 {
			c.metrics.droppedBytes.Add(float64(n))
			c.logger.Warn("dropped the rest of a deleted file, because deleted files hold too much of the disk",
				"path", f.log.path, "unread", n, "limit", c.maxDeletedBytes)
		}
		c.files.closeFile(f)
	}

	c.metrics.deletedBytes.Set(float64(sum))
}

// replaceTargets selects these paths, and no others.
func (c *fileChecker) replaceTargets(list []selection, now time.Time) {
	s := c.targets
	removed := maps.Clone(s.byPath)
	s.list = nil
	for _, selected := range list {
		path := selected.path
		l := c.logs.selectLog(selected)
		if s.byPath[path] == nil {
			s.byPath[path] = &target{path: path, log: l}
		}
		delete(removed, path)
		s.list = append(s.list, s.byPath[path])
	}

	for _, p := range removed {
		p.log.selected = false
		s.remove(p, c.watcher)

		// A file that was deleted or renamed is read to its end; any other is left as it is.
		if f := p.file; f != nil {
			c.files.detachFile(p, now)
			if resolvesTo(p.path, f.id) {
				f.closePolicy = closeAtEOL
			}
		}

		c.logs.retireLog(p.log)
	}

	c.logs.markChanged()
}
