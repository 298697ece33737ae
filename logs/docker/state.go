package docker

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/local/dockerd"
)

// Status is how one container is doing.
type Status struct {
	ID      string
	Labels  string    // of the target
	Name    string    // as people call it; "": discovery did not tell
	Running bool      // its log is followed
	Lines   int64     // that were passed on since the start
	Read    time.Time // time of the last line; zero: none was read
	Waiting time.Time // time of the oldest line that is read and not passed on; zero: there is none
	Problem string    // empty: none

	// Unreadable says that the container's logging driver keeps nothing that can be read.
	Unreadable bool
}

// status returns how f is doing.
func (f *follower) status() Status {
	target := f.target.Load()
	out := Status{ID: f.id, Labels: target.Labels.String(), Name: strings.TrimPrefix(target.Labels.Get(labelName), "/"), Lines: f.progress.lines.Load()}
	if at := f.waiting.Load(); at != 0 {
		out.Waiting = time.Unix(0, at)
	}
	for _, m := range f.progress.acceptedPosition().Marks {
		if t := time.Unix(0, m.Time); m.Lines > 0 && t.After(out.Read) {
			out.Read = t.UTC()
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	out.Running, out.Problem, out.Unreadable = f.running, f.problem, f.unreadable
	out.Problem = cmp.Or(f.forwarder.Problem(), out.Problem)
	return out
}

// isTargeted reports whether the container is a target.
func (f *follower) isTargeted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.targeted
}

// setTargeted says whether the container is a target. One that is no more is read to the end of
// what it has written so far.
func (f *follower) setTargeted(targeted bool) {
	f.mu.Lock()
	changed, interrupt := f.targeted != targeted, f.interrupt
	f.targeted = targeted
	f.mu.Unlock()
	if changed && !targeted && interrupt != nil {
		interrupt()
	}
	if changed {
		signal(f.wake)
	}
}

// startRead reports whether the log is to be followed: the container runs and is a target. Then
// interrupt ends the answer when it is none any more; any other is read to its end.
func (f *follower) startRead(isRunning bool, interrupt context.CancelFunc) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running = f.targeted && isRunning
	if f.running {
		f.interrupt = interrupt
	}
	return f.running
}

// finishRead notes that the answer has ended.
func (f *follower) finishRead() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running, f.interrupt = false, nil
}

// reportResult notes how a look went, and logs what is new.
func (f *follower) reportResult(res pollResult) {
	problem := ""
	if res.err != nil && !res.gone {
		problem = dockerd.Explain(res.err.Error())
	}
	f.mu.Lock()
	isNew := problem != f.problem
	f.problem, f.unreadable = problem, res.unreadable
	f.mu.Unlock()
	if isNew && problem != "" {
		f.source.log.Warn("cannot read the log of a container", "container", f.id, "err", problem)
	}
}
