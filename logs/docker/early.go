package docker

import (
	"context"
	"io"
	"time"

	"github.com/moby/moby/client"

	"github.com/divvy-collector/divvy/base/supervise"
)

// targetTimeout is how long a container that has started may take to become a target. Discovery
// delays a list by at most ten seconds.
const targetTimeout = 20 * time.Second

// An earlyLog is the unread response with the log of a container that is not a target yet. The daemon
// completes it even if the container is removed meanwhile, as with "docker run --rm".
type earlyLog struct {
	close   context.CancelFunc
	timeout *time.Timer // calls close

	opened   chan struct{} // closed when the fields below are set
	body     io.Reader     // nil: the request has failed
	terminal bool
}

// openEarly requests the log of a container that has started, unless it has a follower or an earlyLog.
func (s *Source) openEarly(ctx context.Context, wg *supervise.Group, c *client.Client, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.followers[id] != nil || s.early[id] != nil {
		return
	}

	ctx, cancel := context.WithCancel(ctx)
	l := &earlyLog{close: cancel, timeout: time.AfterFunc(targetTimeout, cancel), opened: make(chan struct{})}
	s.early[id] = l

	at, _ := s.positions.Get(id)
	if p := s.progress[id]; p != nil {
		at = p.acceptedPosition()
	}

	wg.Go(func() {
		l.holdResponse(ctx, c, id, at)

		s.mu.Lock()
		defer s.mu.Unlock()
		if s.early[id] == l {
			delete(s.early, id)
		}
	})
}

// holdResponse requests the log, and keeps the response open until ctx is done.
func (l *earlyLog) holdResponse(ctx context.Context, c *client.Client, id string, at position) {
	defer l.timeout.Stop()

	info, err := c.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err == nil && info.Container.Config != nil {
		if body, err := c.ContainerLogs(ctx, id, newLogOptions(at, true)); err == nil {
			defer body.Close()
			l.body = body
			l.terminal = info.Container.Config.Tty
		}
	}

	close(l.opened)
	<-ctx.Done()
}

// takeEarlyLog returns the earlyLog of a container, which the caller must close, or nil.
func (s *Source) takeEarlyLog(id string) *earlyLog {
	s.mu.Lock()
	defer s.mu.Unlock()

	l := s.early[id]
	delete(s.early, id)
	if l == nil || !l.timeout.Stop() {
		return nil
	}
	return l
}

// finishEarlyLog closes l, which may be nil. It first forwards the lines, if res shows that the
// container was removed before f could request them.
func (f *follower) finishEarlyLog(ctx context.Context, l *earlyLog, res pollResult) {
	if l == nil {
		return
	}
	defer l.close()
	if !res.gone {
		return
	}

	<-l.opened
	if l.body == nil {
		return
	}

	_, err := f.readLog(ctx, ctx, l.body, readOptions{terminal: l.terminal, ended: true})
	if err != nil && ctx.Err() == nil {
		f.source.log.Warn("cannot read the whole log of a removed container", "container", f.id, "err", err)
	}
	f.source.deletePosition(f)
}
