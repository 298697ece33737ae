package kube

import (
	"context"
	"time"
)

// Kubelets that are reading older lines while a log is rotated stay in the old file, and
// follow it in silence (kubernetes#126564). So while an answer goes on, the last line of the
// log is asked for now and then, which is little work for a kubelet.
const (
	firstCheckDelay  = 10 * time.Second // the next one comes after six times as long
	maxCheckInterval = time.Hour

	// idleTimeout is for how long an answer that misses a line must bring nothing before it is
	// ended: what is left of an old file is lost then.
	idleTimeout = 5 * time.Second
)

// A followedStream is one that is followed.
type followedStream struct {
	cancel    context.CancelFunc // nil: none is
	nextCheck time.Time          // when to look whether it misses something
	interval  time.Duration      // until the check after the next; 0: there was none yet
	last      lineID             // the last line, as the check before has found it
}

// setFollowedStream notes the answer that is followed; nil: none is. Where one after the other breaks
// off soon, they are checked as one.
func (l *containerLog) setFollowedStream(cancel context.CancelFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.stream
	if s.cancel = cancel; cancel != nil && (s.interval > 0 || s.nextCheck.IsZero()) {
		s.nextCheck, s.interval = time.Now().Add(firstCheckDelay), 0
	}
}

// isBlockedLocked reports whether the answer waits for the sink: it cannot bring its next lines then,
// and whoever ended it would lose them if the file was rotated. l.mu is held.
func (l *containerLog) isBlockedLocked() bool { return l.buffered > 0 || l.blocked.Load() }

// isCheckDue reports whether it is time to check the answer.
func (l *containerLog) isCheckDue(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.stream
	if s.cancel == nil || now.Before(s.nextCheck) || l.isBlockedLocked() {
		return false
	}
	s.interval = min(max(6*s.interval, 6*firstCheckDelay), maxCheckInterval)
	s.nextCheck = now.Add(s.interval)
	return true
}

// checkStream ends the answer that is followed if the log has a line that it does not bring. The
// log is then asked for anew.
func (c *readerGroup) checkStream(l *containerLog) {
	before := l.cursor()
	f := follower{source: c.Source, api: c.api, log: l}
	var last lineID
	_, err := f.scanLines(c.ctx, logRequest{last: true}, func(x logLine) error {
		if !x.stray {
			last = x.lineID
		}
		return nil
	})
	if err != nil || last == (lineID{}) || last == before.Last {
		return
	}
	select {
	case <-time.After(idleTimeout): // it may be on its way
	case <-c.ctx.Done():
		return
	}
	l.cancelStaleStream(last, before.Last)
}

// cancelStaleStream ends the answer, unless a line has come since before. Of a line that was split, last
// has the end alone, so that it is no reason a second time. While the answer waits for the
// sink, or brings much older lines, it can miss a rotation, and is checked again soon.
func (l *containerLog) cancelStaleStream(last, before lineID) {
	now := l.cursor()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.stream.cancel == nil || l.stream.last == last:
		return
	case now.Last != before || l.isBlockedLocked():
		if l.isBlockedLocked() || now.Last.unixSecond() < last.unixSecond()-maxSkewSeconds {
			l.stream.nextCheck, l.stream.interval = time.Now().Add(firstCheckDelay), 0
		}
		return
	}
	l.stream.last = last
	if last.unixSecond() < now.Since { // the clock was set back, nobody knows how far
		l.tracker, l.held = newCursorTracker(Cursor{Last: now.Last, Run: now.Run}), nil
	}
	l.stream.cancel()
}
