package kube

import (
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// A readStats is how a log is doing since this node reads it.
type readStats struct {
	since        time.Time // when it began to; zero: it does not
	problem      string    // why it is not read; empty: it is
	changed      time.Time // when problem was last told
	lines        int64     // that the sink has taken
	lastAccepted time.Time // when it took the last one
	rate         lineRate  // of the program that writes it
}

// A Status is how one log of this node is doing.
type Status struct {
	Target
	Since   time.Time     // when this node began to read it
	Lines   int64         // that were read since then
	Read    time.Time     // time of the last line; zero: none was read
	Lag     time.Duration // how old lines are that are being read, or how long none could be; 0: it is up to date
	Problem string        // why it is not read; empty: it is
	Updated time.Time     // when Problem was told, or when the last line was read
}

// normalLatency is how old a line may be when it is read: the runtime, the kubelet and the API server
// have it before.
const normalLatency = 2 * time.Second

// setProblem notes why the log cannot be read; nil: it can.
func (l *containerLog) setProblem(err error) {
	text := ""
	if err != nil {
		text = telemetry.Text(err.Error())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if text != l.state.problem {
		l.state.problem, l.state.changed = text, time.Now()
	}
}

// status returns how the log is doing.
func (l *containerLog) status() Status {
	t, c, now := l.target.Load(), l.cursor(), time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Status{Target: *t, Since: l.state.since, Lines: l.state.lines, Problem: l.state.problem, Updated: l.state.changed}
	if l.state.lastAccepted.After(s.Updated) {
		s.Updated = l.state.lastAccepted
	}
	if c.hasLastLine() {
		s.Read = time.Unix(0, c.Last.Time).UTC()
	}
	switch busy := l.buffered > 0 || now.Sub(l.state.lastAccepted) < normalLatency; {
	case s.Problem != "":
		s.Lag = now.Sub(l.state.changed)
	case busy && c.hasLastLine() && now.Sub(s.Read) > 2*normalLatency:
		s.Lag = now.Sub(s.Read)
	}
	return s
}
