package kubepods

import (
	"context"
	"time"
)

// If a log is rotated while the kubelet is reading older lines, the kubelet silently keeps
// following the old file (kubernetes#126564). To detect this, the last line of a followed log is
// requested periodically, which is cheap for the kubelet.
const (
	firstCheckDelay  = 10 * time.Second // each further interval is six times as long
	maxCheckInterval = time.Hour

	// idleTimeout is how long a stream that lacks a line must be idle before it is cancelled.
	// Cancelling it loses the rest of the old file.
	idleTimeout = 5 * time.Second
)

// A followedStream schedules the checks of a streaming response.
type followedStream struct {
	cancel    context.CancelFunc // nil if no stream is open
	nextCheck time.Time          // when to check for missing lines
	interval  time.Duration      // between the last check and the next; 0 before the first
	last      lineID             // the last line of the log when a check last cancelled a stream
}

// setFollowedStream records the cancel function of the open stream, or nil if there is none.
// Streams that break in quick succession are checked as if they were one.
func (l *containerLog) setFollowedStream(cancel context.CancelFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()

	s := &l.stream
	s.cancel = cancel
	continuesSchedule := s.interval <= 0 && !s.nextCheck.IsZero()
	if cancel != nil && !continuesSchedule {
		s.restartSchedule()
	}
}

// restartSchedule schedules the next check as for a new stream.
func (s *followedStream) restartSchedule() {
	s.nextCheck = time.Now().Add(firstCheckDelay)
	s.interval = 0
}

// isBlockedLocked reports whether the stream is waiting for the sink. Such a stream cannot deliver
// its next lines, and cancelling it would lose them if the file was rotated. The caller must hold
// l.mu.
func (l *containerLog) isBlockedLocked() bool { return l.buffered > 0 || l.blocked.Load() }

// isCheckDue reports whether it is time to check the stream, and if so schedules the next check.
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

// checkStream cancels the stream if it fails to deliver the last line of the log. The follower then
// requests the log again.
func (g *readerGroup) checkStream(l *containerLog) {
	before := l.cursor()
	f := follower{source: g.Source, api: g.api, log: l}
	var last lineID
	_, err := f.scanLines(g.ctx, logRequest{last: true}, func(x logLine) error {
		if !x.stray {
			last = x.lineID
		}
		return nil
	})
	if err != nil || last == (lineID{}) || last == before.Last {
		return
	}

	select {
	case <-time.After(idleTimeout): // the line may be in flight
	case <-g.ctx.Done():
		return
	}
	l.cancelStaleStream(last, before.Last)
}

// cancelStaleStream cancels the stream if before is still the last line read. It does so only once
// for each value of last, because last may identify just the end of a split line, which never
// matches. A stream that is blocked by the sink or far behind can still miss a rotation, so it is
// checked again soon.
func (l *containerLog) cancelStaleStream(last, before lineID) {
	now := l.cursor()

	l.mu.Lock()
	defer l.mu.Unlock()

	switch {
	case l.stream.cancel == nil || l.stream.last == last:
		return
	case now.Last != before || l.isBlockedLocked():
		if l.isBlockedLocked() || now.Last.unixSecond() < last.unixSecond()-maxSkewSeconds {
			l.stream.restartSchedule()
		}
		return
	}

	l.stream.last = last
	if last.unixSecond() < now.Since { // the clock was set back by an unknown amount
		l.tracker = newCursorTracker(Cursor{Last: now.Last, Run: now.Run})
		l.held = nil
	}
	l.stream.cancel()
}
