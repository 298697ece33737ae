package kubepods

import (
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// readStats describes a log since this node started reading it.
type readStats struct {
	since        time.Time // when reading started; zero if the log is not being read
	problem      string    // why the log cannot be read; empty if it can
	changed      time.Time // when problem last changed
	lines        int64     // lines accepted by the sink
	lastAccepted time.Time // when the sink accepted the last line
	rate         lineRate  // the container's write rate
}

// A Status describes one log that this node reads.
type Status struct {
	Target
	Since   time.Time     // when this node started reading it
	Lines   int64         // lines read since then
	Read    time.Time     // time of the last line; zero: none was read
	Lag     time.Duration // age of the lines being read, or duration of Problem; 0 if up to date
	Problem string        // why the log cannot be read; empty if it can
	Updated time.Time     // when Problem changed or the last line was read
}

// normalLatency is the time that a line may take to pass through the runtime, the kubelet and the
// API server.
const normalLatency = 2 * time.Second

// setProblem records why the log cannot be read. A nil err clears the problem.
func (l *containerLog) setProblem(err error) {
	text := ""
	if err != nil {
		text = telemetry.Text(err.Error())
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if text != l.state.problem {
		l.state.problem = text
		l.state.changed = time.Now()
	}
}

func (l *containerLog) status() Status {
	t := l.target.Load()
	c := l.cursor()
	now := time.Now()

	l.mu.Lock()
	defer l.mu.Unlock()

	s := Status{
		Target:  *t,
		Since:   l.state.since,
		Lines:   l.state.lines,
		Problem: l.state.problem,
		Updated: l.state.changed,
	}
	if l.state.lastAccepted.After(s.Updated) {
		s.Updated = l.state.lastAccepted
	}
	if c.hasLastLine() {
		s.Read = time.Unix(0, c.Last.Time).UTC()
	}

	busy := l.buffered > 0 || now.Sub(l.state.lastAccepted) < normalLatency
	switch {
	case s.Problem != "":
		s.Lag = now.Sub(l.state.changed)
	case busy && c.hasLastLine() && now.Sub(s.Read) > 2*normalLatency:
		s.Lag = now.Sub(s.Read)
	}

	return s
}
