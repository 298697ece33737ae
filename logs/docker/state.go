package docker

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/syncs"
)

// Status describes the reading of one container's log.
type Status struct {
	ID      string
	Labels  string    // of the target
	Name    string    // the container name; empty if discovery provides none
	Running bool      // its log is followed
	Lines   int64     // lines forwarded since the start
	Read    time.Time // time of the last line; zero: none was read
	Waiting time.Time // time of the oldest line waiting for the sink; zero if none
	Problem string    // empty: none

	// Unreadable is set if the container's logging driver does not support reading.
	Unreadable bool
}

func (f *follower) status() Status {
	target := f.target.Load()
	out := Status{
		ID:     f.id,
		Labels: target.Labels.String(),
		Name:   strings.TrimPrefix(target.Labels.Get(labelName), "/"),
		Lines:  f.progress.lines.Load(),
	}

	if at := f.waiting.Load(); at != 0 {
		out.Waiting = time.Unix(0, at)
	}
	for _, m := range f.progress.acceptedPosition().Streams {
		if t := time.Unix(0, m.Time); m.Lines > 0 && t.After(out.Read) {
			out.Read = t.UTC()
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	out.Running = f.running
	out.Problem = f.problem
	out.Unreadable = f.unreadable
	out.Problem = cmp.Or(f.forwarder.Problem(), out.Problem)
	return out
}

// isTargeted reports whether the container is a target.
func (f *follower) isTargeted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.targeted
}

// setTargeted records whether the container is a target. A removed target is read to the current
// end of its log.
func (f *follower) setTargeted(targeted bool) {
	f.mu.Lock()
	changed := f.targeted != targeted
	interrupt := f.interrupt
	f.targeted = targeted
	f.mu.Unlock()

	if changed && !targeted && interrupt != nil {
		interrupt()
	}
	if changed {
		syncs.Notify(f.wake)
	}
}

// startRead reports whether to stream the log, which requires that the container is running and is
// a target. If so, interrupt is called when the target is removed. Any other response is read to
// its end.
func (f *follower) startRead(isRunning bool, interrupt context.CancelFunc) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.running = f.targeted && isRunning
	if f.running {
		f.interrupt = interrupt
	}
	return f.running
}

// finishRead records that the response has ended.
func (f *follower) finishRead() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running = false
	f.interrupt = nil
}

// reportResult records the result of a poll, and logs a new problem.
func (f *follower) reportResult(res pollResult) {
	problem := ""
	if res.err != nil && !res.gone {
		problem = dockerclient.Explain(res.err.Error())
	}

	f.mu.Lock()
	isNew := problem != f.problem
	f.problem = problem
	f.unreadable = res.unreadable
	f.mu.Unlock()

	if isNew && problem != "" {
		f.source.log.Warn("cannot read the log of a container", "container", f.id, "err", problem)
	}
}
