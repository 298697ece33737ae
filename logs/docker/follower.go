package docker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/moby/client"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
)

const (
	// batchWait is the delay between batches, unless the buffer is half full.
	batchWait = 20 * time.Millisecond

	// The backoff after an error.
	minBackoff = 250 * time.Millisecond
	maxBackoff = time.Minute

	// requestTimeout limits requests that are not streamed.
	requestTimeout = 30 * time.Second

	// minHealthyDuration is how long a response without lines must last to count as healthy.
	minHealthyDuration = time.Second
)

// A follower follows the log of one container.
type follower struct {
	id        string
	source    *Source
	client    *client.Client
	progress  *progress
	forwarder *logsource.Forwarder
	target    atomic.Pointer[Target]
	wake      chan struct{} // signalled when the container may have started
	waiting   atomic.Int64  // time of the oldest line waiting for the sink, in Unix ns; 0 if none

	mu         sync.Mutex
	targeted   bool               // the container is a target
	interrupt  context.CancelFunc // cancels the streaming response; may be nil
	running    bool               // a streaming response is open
	problem    string             // why the log cannot be read; empty if it can
	unreadable bool               // the logging driver does not support reading
}

func (s *Source) newFollower(id string, c *client.Client, p *progress) *follower {
	forwarder := logsource.NewForwarder(logsource.Config{
		Sink:   func() logs.Sink { return s.settings.Load().Next },
		Log:    s.log.With("container", id),
		Live:   s.conf.Live,
		Flow:   s.conf.Flow,
		Lines:  s.metrics.entries,
		Branch: logs.NewBranch(s.conf.ID),
	})

	return &follower{
		id:        id,
		source:    s,
		client:    c,
		progress:  p,
		forwarder: forwarder,
		wake:      make(chan struct{}, 1),
		targeted:  true,
	}
}

// A pollResult is the result of pollContainer.
type pollResult struct {
	gone       bool // the container no longer exists
	unreadable bool // its logging driver does not support reading
	followed   bool // the log was requested with Follow
	progressed bool // the response had lines, or lasted minHealthyDuration
	err        error
}

// A followAction is the next step of a follower.
type followAction uint8

const (
	pollNow followAction = iota
	pollAfterBackoff
	awaitStart // wait for a start event
	stopFollowing
)

// nextAction returns the step after a poll. A removed target is read to its end before the follower
// stops.
func nextAction(res pollResult, targeted bool) followAction {
	nothingLeft := res.err != nil || !res.followed
	mayHaveMore := res.progressed || !targeted

	switch {
	case !targeted && nothingLeft:
		return stopFollowing
	case res.gone || res.unreadable:
		return awaitStart
	case res.err != nil:
		return pollAfterBackoff
	case res.followed && mayHaveMore:
		return pollNow
	case res.followed:
		return pollAfterBackoff
	}
	return awaitStart
}

// run follows the container until ctx is done, or its target was removed and its log has been read
// to the end.
func (f *follower) run(ctx context.Context) {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		res := f.pollContainer(ctx)
		if ctx.Err() != nil {
			return
		}

		f.reportResult(res)
		if res.progressed {
			retry.Reset()
		}

		switch nextAction(res, f.isTargeted()) {
		case stopFollowing:
			if f.source.removeFollower(f) {
				return
			}
		case awaitStart:
			f.awaitWake(ctx, nil)
		case pollAfterBackoff:
			f.awaitWake(ctx, time.After(retry.Next()))
		}
	}
}

// awaitWake waits until the container may have started, or for timeout.
func (f *follower) awaitWake(ctx context.Context, timeout <-chan time.Time) {
	select {
	case <-f.wake:
	case <-timeout:
	case <-ctx.Done():
	}
}

// pollContainer inspects the container and reads its log: until the container stops if it is
// running, and otherwise to the current end.
func (f *follower) pollContainer(ctx context.Context) (res pollResult) {
	early := f.source.takeEarlyLog(f.id)
	defer func() { f.finishEarlyLog(ctx, early, res) }()

	requestCtx, done := context.WithTimeout(ctx, requestTimeout)
	info, err := f.client.ContainerInspect(requestCtx, f.id, client.ContainerInspectOptions{})
	done()
	if err != nil {
		return f.handleRequestError(err)
	}

	state := info.Container.State
	settings := info.Container.Config
	if state == nil || settings == nil {
		return pollResult{err: errors.New("the daemon's response lacks the container state")}
	}
	isRunning := state.Running && !state.Restarting

	readCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	follow := f.startRead(isRunning, cancel)
	defer f.finishRead()

	begin := time.Now()
	body, err := f.client.ContainerLogs(readCtx, f.id, newLogOptions(f.progress.acceptedPosition(), follow))
	if err != nil && readCtx.Err() != nil { // the target was removed; the next poll reads the rest
		return pollResult{followed: follow}
	}
	if err != nil {
		return f.handleRequestError(err)
	}
	defer body.Close()

	f.finishEarlyLog(ctx, early, pollResult{})
	f.reportResult(pollResult{}) // clear the problem now, because the response may last for days
	n, err := f.readLog(ctx, readCtx, body, readOptions{terminal: settings.Tty, ended: !isRunning})
	if readCtx.Err() != nil && ctx.Err() == nil { // the target was removed
		err = nil
	}

	progressed := n > 0 || time.Since(begin) > minHealthyDuration
	return pollResult{followed: follow, progressed: progressed, err: err}
}

// newLogOptions returns the request for the lines from a position on.
func newLogOptions(from position, follow bool) client.ContainerLogsOptions {
	at := from.startTime()
	return client.ContainerLogsOptions{
		ShowStdout: true,
		ShowStderr: true,
		Timestamps: true,
		Follow:     follow,
		Since:      fmt.Sprintf("%d.%09d", at/int64(time.Second), at%int64(time.Second)),
	}
}

// handleRequestError classifies a failed request, and deletes the position if the container no
// longer exists.
func (f *follower) handleRequestError(err error) pollResult {
	text := strings.ToLower(err.Error())
	res := pollResult{err: err}
	res.gone = strings.Contains(text, "no such container")
	res.unreadable = strings.Contains(text, "does not support reading")

	if res.gone {
		f.source.deletePosition(f)
	}
	return res
}

// readOptions describes the container whose log is being read.
type readOptions struct {
	terminal bool // it has a TTY
	ended    bool // it is not running, so the last line is complete
}

// readLog forwards the new lines of a response, and returns their number. ctx cancels forwarding;
// readCtx cancels only reading.
func (f *follower) readLog(ctx, readCtx context.Context, body io.Reader, opts readOptions) (int, error) {
	s := newLineBuffer()
	var err error
	var wg supervise.Parallel
	wg.Go(func() {
		defer s.close()
		err = f.decodeLines(readCtx, body, opts, s)
	})

	n := f.forwardBatches(ctx, s)
	wg.Wait()
	return n, err
}

// decodeLines adds the new lines of a response to s.
func (f *follower) decodeLines(ctx context.Context, body io.Reader, opts readOptions, s *lineBuffer) error {
	in := newDecoder(bufio.NewReaderSize(body, bufferBytes), opts.terminal)
	var lines lineJoiner
	var err error
	filter := newDuplicateFilter(f.progress.acceptedPosition())

	emit := func(l logLine) {
		l.ending.tty = opts.terminal
		switch {
		case err != nil:
		case filter.isNew(l.stream, l.time):
			if l.truncated {
				f.source.metrics.truncated.Inc()
			}
			err = s.addLine(ctx, l, lines.oldestPartial())
		case l.ending.unterminated:
			f.progress.addMissingOffset(l)
			f.savePosition()
		}
	}

	for err == nil {
		p, readErr := in.next()
		switch {
		case errors.Is(readErr, io.EOF):
			if opts.ended {
				lines.flushAll(emit)
			}
			return err
		case readErr != nil:
			return fmt.Errorf("read log: %w", readErr)
		case p.stray:
			f.source.metrics.parseErrors.Inc()
		case !filter.skipsFragment(p):
			lines.addFragment(p, emit)
			filter.breakAtOffset(p.stream, &lines.open[p.stream], in)
		}
	}
	return err
}

// forwardBatches sends the lines of s to the sink until s is closed, and returns their number.
func (f *follower) forwardBatches(ctx context.Context, s *lineBuffer) (n int) {
	var b batch
	defer f.waiting.Store(0)

	for s.nextBatch(ctx, &b) {
		f.waiting.Store(b.lines[0].time)
		b.entries = f.appendEntries(&b, b.entries[:0])
		if f.forwarder.Forward(ctx, b.entries) != nil {
			return n
		}

		f.progress.markAccepted(&b)
		f.savePosition()
		n += len(b.lines)
		clear(b.entries) // do not keep unused streams alive

		select {
		case <-time.After(batchWait):
		case <-s.flushNow:
		case <-ctx.Done():
		}
		if s.isEmpty() {
			f.waiting.Store(0)
		}
	}
	return n
}

// appendEntries appends the lines of b to list, unless the rules drop them. Podman reports whole
// seconds, and receivers store equal lines with equal times only once, so such lines get distinct
// offsets. The offsets follow from the position, so a restart repeats them.
func (f *follower) appendEntries(b *batch, list []logs.Entry) []logs.Entry {
	target := f.target.Load()
	at := f.progress.acceptedPosition()
	begin := 0
	merged := target.mergesStreams()

	for _, l := range b.lines {
		if s := target.Streams[l.stream]; s != nil {
			number := at.lineNumber(int(l.stream), l.time)
			distinct := l.time
			if l.time%int64(time.Second) == 0 {
				distinct = number
				if merged { // stdout gets even offsets, stderr odd ones
					distinct = l.time + (number-l.time)*numStreams + int64(l.stream)
				}
			}

			list = append(list, logs.Entry{
				Stream: s,
				Time:   distinct,
				Line:   b.text[begin:l.end:l.end],
				Origin: f.progress.streams[l.stream].origin,
				At:     number,
			})
		}

		at.countLine(int(l.stream), l.time)
		begin = l.end
	}
	return list
}

// savePosition stores the position from which the log resumes after a restart.
func (f *follower) savePosition() { f.source.savePosition(f.id, f.progress) }
