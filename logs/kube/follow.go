package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// Pauses between two looks at a container.
const (
	leastPause = 250 * time.Millisecond
	mostPause  = 4 * time.Second // so that no instance of one that crashes again and again is missed
	badPause   = 10 * time.Second
)

// An outcome is how an answer went.
type outcome struct {
	lines int   // that were new
	rest  *mark // what stood behind the last end of a line
	text  []byte
	err   error // nil: the answer has ended as it should
}

// follow reads the log of a container until ctx is done, or its pod is gone. It reports
// whether that is so.
func (s *Source) follow(ctx context.Context, api *api, l *log) (gone bool) {
	f := follower{source: s, api: api, log: l}
	for retries := 0; ctx.Err() == nil; {
		wait, moved := f.turn(ctx)
		switch {
		case moved:
			retries = 0
			continue
		case wait == leave:
			return true
		case wait == sleep:
			f.await(ctx, nil)
			continue
		}
		most := mostPause
		if wait == retry {
			most = badPause
		}
		f.await(ctx, time.After(backoff.AddJitter(backoff.Delay(leastPause, most, retries))))
		retries++
	}
	return false
}

// A follower reads one log.
type follower struct {
	source *Source
	api    *api
	log    *log
	astray bool // the last answer did not begin where the log was read
	cut    bool // the last answer broke off while the container ran
	rest   mark // what stood behind the last end of a line in the answer before

	// failingSince is the start of the current run of kubelet errors for the previous
	// instance, or zero.
	failingSince time.Time
}

// A wait is what follows a turn that has read nothing.
type wait uint8

const (
	again wait = iota // after a pause that grows
	retry             // after a longer one: something is wrong
	sleep             // until discovery sees a change
	leave             // for good
)

// await waits until the container may have started, or for timeout.
func (f *follower) await(ctx context.Context, timeout <-chan time.Time) {
	select {
	case <-f.log.wake:
	case <-timeout:
	case <-ctx.Done():
	}
}

// turn looks at the container and reads what there is to read. It reports whether that was
// anything.
func (f *follower) turn(ctx context.Context) (wait, bool) {
	if err := f.log.settle(ctx); err != nil {
		return again, false
	}
	if f.cut { // its log says whether it is the same
		f.cut = false
		return f.read(ctx, readCurrent, state{running: true})
	}
	pod, err := f.api.pod(ctx, f.log.container)
	switch {
	case ctx.Err() != nil:
		return again, false
	case apierrors.IsForbidden(err): // and may its log be read?
		_, denied := f.scan(ctx, request{last: true}, func(line) error { return nil })
		f.log.report(errors.Join(err, denied))
		return retry, false
	case err != nil:
		f.log.report(err)
		return retry, false
	case pod == nil && isStaticUID(f.log.uid): // the kubelet creates the mirror pod later
		return retry, false
	case pod == nil:
		return leave, false
	}
	st, ok := stateOf(pod, f.log.name, time.Now())
	if !ok {
		f.log.report(fmt.Errorf("pod %s/%s has no container %s", f.log.namespace, f.log.pod, f.log.name))
		return retry, false
	}
	deed, of := st.next(f.log.cursor(), f.log.finished())
	switch deed {
	case awaitRun:
		f.log.report(nil)
		return again, false
	case restForEver:
		f.log.report(nil)
		return sleep, false
	}
	if err := f.log.begin(ctx, of); err != nil {
		return again, false
	}
	if f.astray {
		err := f.seek(ctx, deed == readPrevious)
		if deed == readPrevious && isRefusal(err) {
			return f.skipPrevious()
		}
		if err != nil {
			f.log.report(err)
			return retry, false
		}
	}
	return f.read(ctx, deed, st)
}

// read reads the log of an instance from the cursor on.
func (f *follower) read(ctx context.Context, what deed, st state) (wait, bool) {
	c, sought := f.log.cursor(), f.astray
	f.astray = c.begun() && c.Taken == 0
	if f.astray {
		return again, !sought
	}
	r := request{previous: what == readPrevious, since: c.Since}
	r.follow = st.running && !r.previous
	began := time.Now()
	asking, end := context.WithCancel(ctx)
	defer end()
	if r.follow {
		f.log.follows(end)
		defer f.log.follows(nil)
	}
	fine := time.AfterFunc(refusal, func() {
		defer supervise.FromContext(ctx).Recover()
		f.log.report(nil)
	})
	sure := c.begun() || !st.brief
	o := f.ask(asking, r, c, func() error {
		if sure {
			return nil
		}
		sure = true
		return f.confirm(ctx, r.previous)
	})
	fine.Stop()
	moved := o.lines > 0
	if moved || !r.previous || !errors.Is(o.err, errKubelet) {
		f.failingSince = time.Time{}
	} else if f.failingSince.IsZero() {
		f.failingSince = began
	}
	switch {
	case ctx.Err() != nil:
		return again, false
	case asking.Err() != nil: // it has missed something
		f.cut = c.begun() || moved
		return again, true
	case errors.Is(o.err, errAstray):
		f.astray = true
		return again, !sought
	case errors.Is(o.err, errOther):
		return again, false
	case r.previous && f.isPreviousLost(o.err):
		return f.skipPrevious()
	case o.err != nil:
		f.log.report(o.err)
		f.cut = r.follow && errors.Is(o.err, errBroken) && f.log.began()
		return retry, moved || time.Since(began) > time.Second
	}
	f.log.report(nil)
	switch {
	case r.follow:
		return again, moved
	case o.rest != nil && *o.rest != f.rest: // it may have been cut: is it the same once more?
		f.rest = *o.rest
		return again, true
	case o.rest != nil:
		if err := f.put(ctx, line{mark: *o.rest, text: o.text}, c); err != nil {
			return again, false
		}
	}
	f.rest = mark{}
	f.log.finish()
	return again, true
}

// previousTimeout limits how long an unreadable log of the previous instance delays the
// log of the current one.
const previousTimeout = time.Minute

// isPreviousLost reports whether err, the result of a request for the log of the previous
// instance, is final.
func (f *follower) isPreviousLost(err error) bool {
	if !errors.Is(err, errKubelet) {
		return isRefusal(err)
	}
	text := strings.ToLower(err.Error())
	removed := strings.Contains(text, "unable to retrieve container logs") || strings.Contains(text, "no such file or directory")
	return removed || !f.failingSince.IsZero() && time.Since(f.failingSince) >= previousTimeout
}

// skipPrevious counts the log of the previous instance as lost, so that the next turn reads
// the current instance.
func (f *follower) skipPrevious() (wait, bool) {
	f.astray, f.failingSince = false, time.Time{}
	f.source.metrics.lost.Inc()
	f.log.finish()
	return again, true
}

// refusal is how long it takes at most until a request is refused: one that goes on is an
// answer, though it may have no line yet.
const refusal = 2 * time.Second

// errBroken says that an answer has no end.
var errBroken = errors.New("the connection broke")

// errOther says that the container was started again while its log was asked for.
var errOther = errors.New("the container was started again")

// confirm returns an error if the container was started again since the last look: then
// the answer that has begun is perhaps not that of the instance that was asked for. Once a
// line was read the log itself says that.
func (f *follower) confirm(ctx context.Context, previous bool) error {
	pod, err := f.api.pod(ctx, f.log.container)
	if err != nil || pod == nil {
		return err
	}
	st, _ := stateOf(pod, f.log.name, time.Now())
	is := st.current
	if previous {
		is = st.previous
	}
	if is.id != f.log.cursor().Instance {
		return errOther
	}
	return nil
}

// ask reads an answer and puts its new lines on the shelf, unless sure returns an error.
func (f *follower) ask(ctx context.Context, r request, c Cursor, sure func() error) (o outcome) {
	old, number, strays := sieve{cursor: c}, counter{time: c.Last.Time, run: c.Run}, ""
	rest, err := f.scan(ctx, r, func(l line) error {
		if l.stray {
			strays = string(l.text)
			return nil
		}
		strays = ""
		fresh, err := old.fresh(l.mark)
		if err == nil && fresh {
			err = sure()
		}
		if !fresh || err != nil {
			return err
		}
		o.lines++
		if l.cut {
			f.source.metrics.cut.Inc()
		}
		return f.source.shelf.add(ctx, f.log, l, number.next(l.Time))
	})
	switch {
	case err != nil:
		o.err = err
	case rest.stray && len(rest.text) > 0:
		o.err = explain(string(rest.text))
	case strays != "" && o.lines == 0 && old.seen == 0:
		o.err = explain(strays)
	case len(rest.text) > 0 || rest.Time != 0:
		if fresh, err := old.fresh(rest.mark); err != nil {
			o.err = err
		} else if fresh {
			o.rest, o.text = &rest.mark, rest.text
		}
	}
	return o
}

// put puts a line on the shelf that no answer has ended. It follows c and what came after.
func (f *follower) put(ctx context.Context, l line, c Cursor) error {
	if err := f.log.settle(ctx); err != nil {
		return err
	}
	c = f.log.cursor()
	number := counter{time: c.Last.Time, run: c.Run}
	if err := f.source.shelf.add(ctx, f.log, l, number.next(l.Time)); err != nil {
		return err
	}
	return f.log.settle(ctx)
}

// buffers are for those that have much to read.
var buffers = sync.Pool{New: func() any { b := make([]byte, 64<<10); return &b }}

// scan calls emit for each line of an answer, and returns what stands behind the last end
// of a line.
func (f *follower) scan(ctx context.Context, r request, emit func(line) error) (line, error) {
	answer, err := f.api.log(ctx, f.log.container, r)
	if err != nil {
		return line{}, err
	}
	defer answer.Close()
	var lines splitter
	small := make([]byte, 1<<10) // most logs have a line now and then
	buf, large := small, (*[]byte)(nil)
	defer func() {
		if large != nil {
			buffers.Put(large)
		}
	}()
	for {
		n, failed := answer.Read(buf)
		if err := lines.feed(buf[:n], emit); err != nil {
			return line{}, err
		}
		switch {
		case errors.Is(failed, io.EOF):
			rest, _ := lines.rest()
			return rest, nil
		case failed != nil && ctx.Err() != nil:
			return line{}, ctx.Err()
		case failed != nil:
			return line{}, fmt.Errorf("%w: %w", errBroken, failed)
		case n == len(buf) && large == nil:
			large = buffers.Get().(*[]byte)
			buf = *large
		case n < len(small) && large != nil:
			buffers.Put(large)
			buf, large = small, nil
		}
	}
}

// seek looks for the last line that was read: the file was rotated, or is another one.
func (f *follower) seek(ctx context.Context, previous bool) error {
	c := f.log.cursor()
	if !c.begun() {
		return nil
	}
	s := search{cursor: c}
	_, err := f.scan(ctx, request{previous: previous, since: c.Since}, func(l line) error {
		if !l.stray {
			s.add(l.mark)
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
	f.log.set(c)
	return nil
}

// isRefusal reports whether the API server has answered, and will answer the same again.
func isRefusal(err error) bool { return apierrors.IsBadRequest(err) || apierrors.IsNotFound(err) }

// errKubelet marks an error in the body of a response. A kubelet sends the status 200 before
// it opens the log.
var errKubelet = errors.New("the kubelet cannot read the log")

// explain returns the error for a message that a kubelet has sent in place of a log.
func explain(text string) error {
	text = strings.TrimSpace(text)
	if strings.Contains(text, "too many open files") || strings.Contains(text, "no space left on device") {
		text += "; raise fs.inotify.max_user_instances and fs.inotify.max_user_watches on the node"
	}
	return fmt.Errorf("%w: %s", errKubelet, text)
}
