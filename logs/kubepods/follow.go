package kubepods

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
)

// The backoff between two polls of a container.
const (
	minBackoff      = 250 * time.Millisecond
	maxBackoff      = 4 * time.Second // short enough to see every instance of a crash loop
	maxErrorBackoff = 10 * time.Second
)

// A readResult is the result of reading one response.
type readResult struct {
	lines   int     // number of new lines
	partial *lineID // the unterminated last line, if any
	text    []byte
	err     error // nil if the response ended normally
}

// followLog reads the log of a container until ctx is done or the pod is deleted. It reports
// whether the pod was deleted.
func (s *Source) followLog(ctx context.Context, api *apiClient, l *containerLog) (gone bool) {
	f := follower{source: s, api: api, log: l}
	for retries := 0; ctx.Err() == nil; {
		wait, progressed := f.pollContainer(ctx)
		switch {
		case progressed:
			retries = 0
			continue
		case wait == stopFollowing:
			f.appendUnconfirmedLine(ctx)
			return true
		case wait == waitForDiscovery:
			f.awaitChange(ctx, nil)
			continue
		}

		maxDelay := maxBackoff
		if wait == waitErrorBackoff {
			maxDelay = maxErrorBackoff
		}
		f.awaitChange(ctx, time.After(backoff.AddJitter(backoff.Delay(minBackoff, maxDelay, retries))))
		retries++
	}
	return false
}

// A follower reads one log.
type follower struct {
	source      *Source
	api         *apiClient
	log         *containerLog
	needsSeek   bool   // the last response did not match the cursor
	interrupted bool   // the last stream broke while the container was running
	partial     lineID // the unterminated last line of the previous response

	// unconfirmed is the unterminated line after the last line read, if a complete response has had
	// one and it has not been forwarded.
	unconfirmed *logLine

	// failingSince is the start of the current run of kubelet errors for the previous
	// instance, or zero.
	failingSince time.Time

	uncheckedBytes int // see pauseCheckBytes
}

// A waitMode selects how a follower waits after a poll that made no progress.
type waitMode uint8

const (
	waitBackoff      waitMode = iota // exponential backoff
	waitErrorBackoff                 // longer backoff, after an error
	waitForDiscovery                 // until discovery sees a change
	stopFollowing                    // the pod was deleted
)

// awaitChange waits until the container may have started, or for timeout.
func (f *follower) awaitChange(ctx context.Context, timeout <-chan time.Time) {
	select {
	case <-f.log.wake:
	case <-timeout:
	case <-ctx.Done():
	}
}

// pollContainer fetches the state of the container and reads the available lines. It reports
// whether it made progress.
func (f *follower) pollContainer(ctx context.Context) (waitMode, bool) {
	if err := f.log.awaitSink(ctx); err != nil {
		return waitBackoff, false
	}
	if f.interrupted { // the cursor detects a change of instance
		f.interrupted = false
		return f.readInstance(ctx, readCurrent, containerState{running: true})
	}

	pod, err := f.api.getPod(ctx, f.log.container)
	switch {
	case ctx.Err() != nil:
		return waitBackoff, false
	case apierrors.IsForbidden(err): // report a missing permission for pods/log as well
		_, denied := f.scanLines(ctx, logRequest{last: true}, func(logLine) error { return nil })
		f.log.setProblem(errors.Join(err, denied))
		return waitErrorBackoff, false
	case err != nil:
		f.log.setProblem(err)
		return waitErrorBackoff, false
	case pod == nil && isStaticUID(f.log.uid): // the kubelet creates the mirror pod later
		return waitErrorBackoff, false
	case pod == nil:
		return stopFollowing, false
	}

	st, ok := stateOf(pod, f.log.name, time.Now())
	if !ok {
		f.log.setProblem(fmt.Errorf("pod %s/%s has no container %s", f.log.namespace, f.log.pod, f.log.name))
		return waitErrorBackoff, false
	}

	action, instance := st.nextAction(f.log.cursor(), f.log.finishedInstance())
	switch action {
	case awaitStart:
		f.log.setProblem(nil)
		return waitBackoff, false
	case stayIdle:
		f.log.setProblem(nil)
		return waitForDiscovery, false
	}

	if err := f.log.switchInstance(ctx, instance); err != nil {
		return waitBackoff, false
	}

	if f.needsSeek {
		err := f.seekCursor(ctx, action == readPrevious)
		if action == readPrevious && isPermanentError(err) {
			return f.skipPrevious()
		}
		if err != nil {
			f.log.setProblem(err)
			return waitErrorBackoff, false
		}
	}

	return f.readInstance(ctx, action, st)
}

// readInstance reads the log of an instance, starting at the cursor.
func (f *follower) readInstance(ctx context.Context, action followAction, st containerState) (waitMode, bool) {
	c := f.log.cursor()
	sought := f.needsSeek
	f.needsSeek = c.hasLastLine() && c.Taken == 0
	if f.needsSeek {
		return waitBackoff, !sought
	}

	r := logRequest{previous: action == readPrevious, since: c.Since}
	r.follow = st.running && !r.previous
	start := time.Now()
	requestCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.follow {
		f.log.setFollowedStream(cancel)
		defer f.log.setFollowedStream(nil)
	}

	clearProblem := time.AfterFunc(rejectionTimeout, func() {
		defer supervise.FromContext(ctx).Recover()
		f.log.setProblem(nil)
	})

	confirmed := c.hasLastLine() || !st.mayRestart
	res := f.bufferNewLines(requestCtx, r, c, func() error {
		if confirmed {
			return nil
		}
		confirmed = true
		return f.confirmInstance(ctx, r.previous)
	})
	clearProblem.Stop()

	f.trackUnconfirmedLine(res)
	progressed := res.lines > 0
	f.trackKubeletErrors(!progressed && r.previous && errors.Is(res.err, errKubelet), start)

	switch {
	case ctx.Err() != nil:
		return waitBackoff, false
	case requestCtx.Err() != nil: // checkStream found a missing line
		f.interrupted = c.hasLastLine() || progressed
		return waitBackoff, true
	case errors.Is(res.err, errCursorMismatch):
		f.needsSeek = true
		return waitBackoff, !sought
	case errors.Is(res.err, errRestarted):
		return waitBackoff, false
	case r.previous && f.isPreviousLost(res.err):
		return f.skipPrevious()
	case res.err != nil:
		f.log.setProblem(res.err)
		f.interrupted = r.follow && errors.Is(res.err, errBroken) && f.log.hasReadLines()
		return waitErrorBackoff, progressed || time.Since(start) > time.Second
	}

	f.log.setProblem(nil)
	if r.follow {
		return waitBackoff, progressed
	}
	return f.handleFinalResponse(ctx, res)
}

// trackUnconfirmedLine updates unconfirmed after a response.
func (f *follower) trackUnconfirmedLine(res readResult) {
	if res.partial != nil {
		f.unconfirmed = &logLine{lineID: *res.partial, text: res.text}
	} else if res.lines > 0 {
		f.unconfirmed = nil
	}
}

// appendUnconfirmedLine forwards the unterminated last line of a deleted pod, which no further
// response can confirm.
func (f *follower) appendUnconfirmedLine(ctx context.Context) {
	if f.unconfirmed != nil {
		_ = f.appendPartialLine(ctx, *f.unconfirmed) // an error means that ctx is done
	}
}

// trackKubeletErrors updates failingSince after a request that began at start.
func (f *follower) trackKubeletErrors(isFailing bool, start time.Time) {
	if !isFailing {
		f.failingSince = time.Time{}
	} else if f.failingSince.IsZero() {
		f.failingSince = start
	}
}

// handleFinalResponse handles a complete response for an instance that has stopped. It marks the
// instance as read, unless its unterminated last line has yet to be confirmed.
func (f *follower) handleFinalResponse(ctx context.Context, res readResult) (waitMode, bool) {
	if res.partial != nil {
		// The line may be truncated, so it is accepted only once two responses agree.
		if *res.partial != f.partial {
			f.partial = *res.partial
			return waitBackoff, true
		}
		if err := f.appendPartialLine(ctx, logLine{lineID: *res.partial, text: res.text}); err != nil {
			return waitBackoff, false
		}
	}

	f.partial = lineID{}
	f.unconfirmed = nil
	f.log.finishInstance()
	return waitBackoff, true
}

// previousTimeout limits how long an unreadable log of the previous instance delays the
// log of the current one.
const previousTimeout = time.Minute

// isPreviousLost reports whether err, the result of a request for the log of the previous
// instance, is final.
func (f *follower) isPreviousLost(err error) bool {
	if !errors.Is(err, errKubelet) {
		return isPermanentError(err)
	}

	text := strings.ToLower(err.Error())
	removed := strings.Contains(text, "unable to retrieve container logs") ||
		strings.Contains(text, "no such file or directory")
	hasTimedOut := !f.failingSince.IsZero() && time.Since(f.failingSince) >= previousTimeout
	return removed || hasTimedOut
}

// skipPrevious counts the log of the previous instance as lost, so that the next poll reads the
// current instance.
func (f *follower) skipPrevious() (waitMode, bool) {
	f.needsSeek = false
	f.failingSince = time.Time{}
	f.source.metrics.lost.Inc()
	f.log.finishInstance()
	return waitBackoff, true
}

// rejectionTimeout is the longest time that the API server takes to reject a request. A request
// that lasts longer counts as successful, even before its first line.
const rejectionTimeout = 2 * time.Second

// errBroken means that a response ended prematurely.
var errBroken = errors.New("the connection broke")

// errRestarted means that the container restarted during the request for its log.
var errRestarted = errors.New("the container was restarted")

// confirmInstance returns an error if the container has restarted since the last poll, in which
// case the open response may belong to another instance. Once a line has been read, the cursor
// detects this instead.
func (f *follower) confirmInstance(ctx context.Context, previous bool) error {
	pod, err := f.api.getPod(ctx, f.log.container)
	if err != nil || pod == nil {
		return err
	}

	st, _ := stateOf(pod, f.log.name, time.Now())
	instance := st.current
	if previous {
		instance = st.previous
	}
	if instance.id != f.log.cursor().Instance {
		return errRestarted
	}
	return nil
}

// bufferNewLines requests the log and adds its new lines to the buffer. It calls confirm before
// each of them and stops on an error.
func (f *follower) bufferNewLines(ctx context.Context, r logRequest, c Cursor, confirm func() error) (res readResult) {
	filter := duplicateFilter{cursor: c}
	number := lineSequence{time: c.Last.Time, run: c.Run}
	strayText := ""

	rest, err := f.scanLines(ctx, r, func(l logLine) error {
		if l.stray {
			strayText = string(l.text)
			return nil
		}

		strayText = ""
		fresh, err := filter.isNew(l.lineID)
		if err == nil && fresh {
			err = confirm()
		}
		if !fresh || err != nil {
			return err
		}
		if err := f.waitForRoom(ctx, len(l.text)); err != nil {
			return err
		}

		res.lines++
		if l.truncated {
			f.source.metrics.truncated.Inc()
		}
		return f.source.buffer.addLine(ctx, f.log, l, number.next(l.Time))
	})

	switch {
	case err != nil:
		res.err = err
	case rest.stray && len(rest.text) > 0:
		res.err = newKubeletError(string(rest.text))
	case strayText != "" && res.lines == 0 && filter.seen == 0:
		res.err = newKubeletError(strayText)
	case len(rest.text) > 0 || rest.Time != 0:
		if fresh, err := filter.isNew(rest.lineID); err != nil {
			res.err = err
		} else if fresh {
			res.partial = &rest.lineID
			res.text = rest.text
		}
	}
	return res
}

// pauseCheckBytes is the text that a follower reads between two checks for a pause, which cost more than a line.
const pauseCheckBytes = 4 << 10

// waitForRoom waits before a line of that size while the source is paused.
func (f *follower) waitForRoom(ctx context.Context, bytes int) error {
	f.uncheckedBytes += bytes + 1
	if f.uncheckedBytes < pauseCheckBytes {
		return nil
	}
	f.uncheckedBytes = 0

	f.log.blocked.Store(true)
	defer f.log.blocked.Store(false)
	return f.source.forwarder.WaitForRoom(ctx)
}

// appendPartialLine buffers an unterminated line after all earlier lines, and waits for the sink.
func (f *follower) appendPartialLine(ctx context.Context, l logLine) error {
	if err := f.log.awaitSink(ctx); err != nil {
		return err
	}

	c := f.log.cursor()
	number := lineSequence{time: c.Last.Time, run: c.Run}
	if err := f.source.buffer.addLine(ctx, f.log, l, number.next(l.Time)); err != nil {
		return err
	}
	return f.log.awaitSink(ctx)
}

// largeBuffers holds read buffers for busy logs.
var largeBuffers = sync.Pool{New: func() any {
	b := make([]byte, 64<<10)
	return &b
}}

// scanLines requests the log, calls emit for each line, and returns the text after the last
// newline.
func (f *follower) scanLines(ctx context.Context, r logRequest, emit func(logLine) error) (logLine, error) {
	body, err := f.api.openLog(ctx, f.log.container, r)
	if err != nil {
		return logLine{}, err
	}
	defer body.Close()

	var lines lineSplitter
	small := make([]byte, 1<<10) // most logs are quiet
	buf := small
	var large *[]byte
	defer func() {
		if large != nil {
			largeBuffers.Put(large)
		}
	}()

	for {
		n, readErr := body.Read(buf)
		if err := lines.splitChunk(buf[:n], emit); err != nil {
			return logLine{}, err
		}

		switch {
		case errors.Is(readErr, io.EOF):
			rest, _ := lines.partialLine()
			return rest, nil
		case readErr != nil && ctx.Err() != nil:
			return logLine{}, ctx.Err()
		case readErr != nil:
			return logLine{}, fmt.Errorf("%w: %w", errBroken, readErr)
		case n == len(buf) && large == nil:
			large = largeBuffers.Get().(*[]byte)
			buf = *large
		case n < len(small) && large != nil:
			largeBuffers.Put(large)
			buf = small
			large = nil
		}
	}
}

// seekCursor searches for the last line read, after the file was rotated or replaced.
func (f *follower) seekCursor(ctx context.Context, previous bool) error {
	c := f.log.cursor()
	if !c.hasLastLine() {
		return nil
	}

	s := cursorSearch{cursor: c}
	_, err := f.scanLines(ctx, logRequest{previous: previous, since: c.Since}, func(l logLine) error {
		if !l.stray {
			s.add(l.lineID)
		}
		return nil
	})
	if err != nil {
		return err
	}

	c, found := s.result()
	if !found {
		f.source.metrics.jumps.Inc()
	}
	f.log.setCursor(c)
	return nil
}

// isPermanentError reports whether the API server rejected a request and would reject a retry.
func isPermanentError(err error) bool {
	return apierrors.IsBadRequest(err) || apierrors.IsNotFound(err)
}

// errKubelet marks an error in the body of a response. A kubelet sends the status 200 before
// it opens the log.
var errKubelet = errors.New("the kubelet cannot read the log")

// newKubeletError returns the error for a message that a kubelet has sent in place of a log.
func newKubeletError(text string) error {
	text = strings.TrimSpace(text)
	if strings.Contains(text, "too many open files") || strings.Contains(text, "no space left on device") {
		text += "; raise fs.inotify.max_user_instances and fs.inotify.max_user_watches on the node"
	}
	return fmt.Errorf("%w: %s", errKubelet, text)
}
