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
	// rest is how long lines wait for more after a batch, unless there are many.
	rest = 20 * time.Millisecond

	// Pauses after something has failed.
	leastPause = 250 * time.Millisecond
	mostPause  = time.Minute

	// lookTime bounds a request that has a short answer.
	lookTime = 30 * time.Second

	// lasting is how long an answer without lines goes on where nothing is wrong.
	lasting = time.Second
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
	wanted     bool               // it is a target
	interrupt  context.CancelFunc // ends the answer that is followed; may be nil
	running    bool               // an answer is followed
	problem    string             // why lines are not read; empty: they are
	unreadable bool               // they cannot be
}

func (s *Source) newFollower(id string, c *client.Client, p *progress) *follower {
	return &follower{id: id, source: s, client: c, progress: p, wake: make(chan struct{}, 1), wanted: true, forwarder: logsource.NewForwarder(logsource.Config{
		Sink: func() logs.Sink { return s.settings.Load().Next }, Log: s.log.With("container", id), Live: s.conf.Live, Flow: s.conf.Flow, Lines: s.metrics.entries,
	})}
}

// An outcome is how a look at a container went.
type outcome struct {
	gone       bool // the daemon does not know it
	unreadable bool // its logging driver keeps nothing that can be read
	followed   bool // the answer was to go on until the container stops
	useful     bool // the answer brought lines, or went on for a while
	err        error
}

// A step is what a follower does next.
type step uint8

const (
	lookAgain  step = iota
	lookLater       // after a pause that grows
	awaitStart      // until the daemon says that it has started
	leave           // for good
)

// next decides what follows o. Who is not wanted any more reads what is there, and leaves.
func next(o outcome, wanted bool) step {
	switch {
	case !wanted && (o.err != nil || !o.followed):
		return leave
	case o.gone || o.unreadable:
		return awaitStart
	case o.err != nil:
		return lookLater
	case o.followed && (o.useful || !wanted):
		return lookAgain
	case o.followed:
		return lookLater
	}
	return awaitStart
}

// run follows the container until ctx is done, or it is no target any more and was read to
// its end.
func (f *follower) run(ctx context.Context) {
	retry := backoff.Backoff{Min: leastPause, Max: mostPause}
	for ctx.Err() == nil {
		o := f.look(ctx)
		if ctx.Err() != nil {
			return
		}
		f.report(o)
		if o.useful {
			retry.Reset()
		}
		switch next(o, f.isWanted()) {
		case leave:
			if f.source.retire(f) {
				return
			}
		case awaitStart:
			f.await(ctx, nil)
		case lookLater:
			f.await(ctx, time.After(retry.Next()))
		}
	}
}

// await waits until the container may have started, or for timeout.
func (f *follower) await(ctx context.Context, timeout <-chan time.Time) {
	select {
	case <-f.wake:
	case <-timeout:
	case <-ctx.Done():
	}
}

// look asks for the state of the container and reads its log: to the end of what is there,
// or, while it runs, until it stops.
func (f *follower) look(ctx context.Context) (o outcome) {
	asking, done := context.WithTimeout(ctx, lookTime)
	info, err := f.client.ContainerInspect(asking, f.id, client.ContainerInspectOptions{})
	done()
	if err != nil {
		return f.failed(err)
	}
	state, settings := info.Container.State, info.Container.Config
	if state == nil || settings == nil {
		return outcome{err: errors.New("answer of the daemon has no state of the container")}
	}
	runs := state.Running && !state.Restarting
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	follow := f.begin(runs, cancel)
	defer f.finish()

	begin := time.Now()
	at := f.progress.position().From
	answer, err := f.client.ContainerLogs(reading, f.id, client.ContainerLogsOptions{
		ShowStdout: true, ShowStderr: true, Timestamps: true, Follow: follow,
		Since: fmt.Sprintf("%d.%09d", at/int64(time.Second), at%int64(time.Second)),
	})
	if err != nil {
		return f.failed(err)
	}
	defer answer.Close()
	f.report(outcome{}) // nothing is wrong any more, though the answer may go on for days
	n, err := f.read(ctx, reading, answer, reader{terminal: settings.Tty, ended: !runs})
	if reading.Err() != nil && ctx.Err() == nil { // it is no target any more
		err = nil
	}
	return outcome{followed: follow, useful: n > 0 || time.Since(begin) > lasting, err: err}
}

// failed returns the outcome of a request that was refused.
func (f *follower) failed(err error) outcome {
	text := strings.ToLower(err.Error())
	o := outcome{err: err}
	o.gone = strings.Contains(text, "no such container")
	o.unreadable = strings.Contains(text, "does not support reading")
	if o.gone {
		f.source.forget(f)
	}
	return o
}

// A reader says what is known of an answer.
type reader struct {
	terminal bool // the container has one
	ended    bool // the container does not run, so the last line is whole
}

// read appends the new lines of an answer, and returns how many there were. ctx ends
// appending, reading just the answer.
func (f *follower) read(ctx, reading context.Context, answer io.Reader, r reader) (int, error) {
	s := newSpool()
	var err error
	var wg supervise.Parallel
	wg.Go(func() {
		defer s.end()
		err = f.decode(reading, answer, r, s)
	})
	n := f.deliver(ctx, s)
	wg.Wait()
	if err == nil && r.terminal && r.ended && ctx.Err() == nil {
		f.progress.end()
		f.save()
	}
	return n, err
}

// decode puts the new lines of an answer into s.
func (f *follower) decode(ctx context.Context, answer io.Reader, r reader, s *spool) error {
	in := newDecoder(bufio.NewReaderSize(answer, bufferBytes), r.terminal)
	var lines joiner
	var err error
	old := sieve{read: f.progress.position()}
	emit := func(l line) {
		if err != nil || !old.fresh(l.stream, l.time) {
			return
		}
		if l.cut {
			f.source.metrics.cut.Inc()
		}
		err = s.add(ctx, l, lines.oldest())
	}
	for err == nil {
		p, failed := in.next()
		switch {
		case errors.Is(failed, io.EOF):
			if r.ended {
				lines.finish(emit)
			}
			return err
		case failed != nil:
			return fmt.Errorf("read log: %w", failed)
		case p.stray:
			f.source.metrics.strays.Inc()
		default:
			lines.add(p, emit)
		}
	}
	return err
}

// deliver appends the lines of s until there are no more, and returns how many.
func (f *follower) deliver(ctx context.Context, s *spool) (n int) {
	var b batch
	defer f.waiting.Store(0)
	for s.take(ctx, &b) {
		f.waiting.Store(b.lines[0].time)
		b.entries = f.entries(&b, b.entries[:0])
		if f.forwarder.Forward(ctx, b.entries) != nil {
			return n
		}
		f.progress.took(&b)
		f.save()
		n += len(b.lines)
		clear(b.entries) // streams that are used no more
		select {
		case <-time.After(rest):
		case <-s.much:
		case <-ctx.Done():
		}
		if s.isEmpty() {
			f.waiting.Store(0)
		}
	}
	return n
}

// entries appends the lines of b to list, except those that the rules drop. Podman reports
// whole seconds, and receivers store equal lines with equal times only once, so such lines get
// distinct offsets. The offsets follow from the position, so a restart repeats them.
func (f *follower) entries(b *batch, list []logs.Entry) []logs.Entry {
	target, at, begin := f.target.Load(), f.progress.position(), 0
	merged := target.mergesStreams()
	for _, l := range b.lines {
		if s := target.Streams[l.stream]; s != nil {
			number := at.number(int(l.stream), l.time)
			distinct := l.time
			if l.time%int64(time.Second) == 0 {
				distinct = number
				if merged { // stdout gets even offsets, stderr odd ones
					distinct = l.time + (number-l.time)*streams + int64(l.stream)
				}
			}
			list = append(list, logs.Entry{
				Stream: s, Time: distinct, Line: b.text[begin:l.end:l.end],
				Origin: f.progress.tracks[l.stream].origin, At: number,
			})
		}
		at.add(int(l.stream), l.time)
		begin = l.end
	}
	return list
}

// save writes down from where on the log has to be read after a restart.
func (f *follower) save() { f.source.save(f.id, f.progress) }
