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

	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/internal/logsource"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/logs"
)

const (
	// batchWait is how long lines wait for more after a batch, unless there are many.
	batchWait = 20 * time.Millisecond

	// Pauses after something has failed.
	minBackoff = 250 * time.Millisecond
	maxBackoff = time.Minute

	// requestTimeout bounds a request that has a short answer.
	requestTimeout = 30 * time.Second

	// minHealthyDuration is how long an answer without lines goes on where nothing is wrong.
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
	wake      chan struct{} // has a value when the container may have started
	waiting   atomic.Int64  // Unix ns: time of the oldest line that is to be passed on; 0: there is none

	mu         sync.Mutex
	targeted   bool               // it is a target
	interrupt  context.CancelFunc // ends the answer that is followed; may be nil
	running    bool               // an answer is followed
	problem    string             // why lines are not read; empty: they are
	unreadable bool               // they cannot be
}

func (s *Source) newFollower(id string, c *client.Client, p *progress) *follower {
	return &follower{id: id, source: s, client: c, progress: p, wake: make(chan struct{}, 1), targeted: true, forwarder: logsource.NewForwarder(logsource.Config{
		Sink: func() logs.Sink { return s.settings.Load().Next }, Log: s.log.With("container", id), Live: s.conf.Live, Flow: s.conf.Flow, Lines: s.metrics.entries,
	})}
}

// A pollResult is how a look at a container went.
type pollResult struct {
	gone       bool // the daemon does not know it
	unreadable bool // its logging driver keeps nothing that can be read
	followed   bool // the answer was to go on until the container stops
	progressed bool // the answer brought lines, or went on for a while
	err        error
}

// A followAction is what a follower does next.
type followAction uint8

const (
	pollNow          followAction = iota
	pollAfterBackoff              // after a pause that grows
	awaitStart                    // until the daemon says that it has started
	stopFollowing                 // for good
)

// nextAction decides what follows o. Who is not wanted any more reads what is there, and leaves.
func nextAction(res pollResult, targeted bool) followAction {
	switch {
	case !targeted && (res.err != nil || !res.followed):
		return stopFollowing
	case res.gone || res.unreadable:
		return awaitStart
	case res.err != nil:
		return pollAfterBackoff
	case res.followed && (res.progressed || !targeted):
		return pollNow
	case res.followed:
		return pollAfterBackoff
	}
	return awaitStart
}

// run follows the container until ctx is done, or it is no target any more and was read to
// its end.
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

// pollContainer asks for the state of the container and reads its log: to the end of what is there,
// or, while it runs, until it stops.
func (f *follower) pollContainer(ctx context.Context) (res pollResult) {
	requestCtx, done := context.WithTimeout(ctx, requestTimeout)
	info, err := f.client.ContainerInspect(requestCtx, f.id, client.ContainerInspectOptions{})
	done()
	if err != nil {
		return f.handleRequestError(err)
	}
	state, settings := info.Container.State, info.Container.Config
	if state == nil || settings == nil {
		return pollResult{err: errors.New("answer of the daemon has no state of the container")}
	}
	isRunning := state.Running && !state.Restarting
	readCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	follow := f.startRead(isRunning, cancel)
	defer f.finishRead()

	begin := time.Now()
	at := f.progress.acceptedPosition().From
	body, err := f.client.ContainerLogs(readCtx, f.id, client.ContainerLogsOptions{
		ShowStdout: true, ShowStderr: true, Timestamps: true, Follow: follow,
		Since: fmt.Sprintf("%d.%09d", at/int64(time.Second), at%int64(time.Second)),
	})
	if err != nil {
		return f.handleRequestError(err)
	}
	defer body.Close()
	f.reportResult(pollResult{}) // nothing is wrong any more, though the answer may go on for days
	n, err := f.readLog(ctx, readCtx, body, readOptions{terminal: settings.Tty, ended: !isRunning})
	if readCtx.Err() != nil && ctx.Err() == nil { // it is no target any more
		err = nil
	}
	return pollResult{followed: follow, progressed: n > 0 || time.Since(begin) > minHealthyDuration, err: err}
}

// handleRequestError returns the outcome of a request that was refused.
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

// A readOptions says what is known of an answer.
type readOptions struct {
	terminal bool // the container has one
	ended    bool // the container does not run, so the last line is whole
}

// readLog appends the new lines of an answer, and returns how many there were. ctx ends
// appending, reading just the answer.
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
	if err == nil && opts.terminal && opts.ended && ctx.Err() == nil {
		f.progress.finishTerminalLog()
		f.savePosition()
	}
	return n, err
}

// decodeLines puts the new lines of an answer into s.
func (f *follower) decodeLines(ctx context.Context, body io.Reader, opts readOptions, s *lineBuffer) error {
	in := newDecoder(bufio.NewReaderSize(body, bufferBytes), opts.terminal)
	var lines lineJoiner
	var err error
	filter := duplicateFilter{read: f.progress.acceptedPosition()}
	emit := func(l logLine) {
		if err != nil || !filter.isNew(l.stream, l.time) {
			return
		}
		if l.truncated {
			f.source.metrics.truncated.Inc()
		}
		err = s.addLine(ctx, l, lines.oldestPartial())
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
		default:
			lines.addFragment(p, emit)
		}
	}
	return err
}

// forwardBatches appends the lines of s until there are no more, and returns how many.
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
		clear(b.entries) // streams that are used no more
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

// appendEntries appends the lines of b to list, except those that the rules drop. Podman reports
// whole seconds, and receivers store equal lines with equal times only once, so such lines get
// distinct offsets. The offsets follow from the position, so a restart repeats them.
func (f *follower) appendEntries(b *batch, list []logs.Entry) []logs.Entry {
	target, at, begin := f.target.Load(), f.progress.acceptedPosition(), 0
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
				Stream: s, Time: distinct, Line: b.text[begin:l.end:l.end],
				Origin: f.progress.streams[l.stream].origin, At: number,
			})
		}
		at.addLine(int(l.stream), l.time)
		begin = l.end
	}
	return list
}

// savePosition writes down from where on the log has to be read after a restart.
func (f *follower) savePosition() { f.source.savePosition(f.id, f.progress) }
