package node

import (
	"log/slog"
	"sync"

	"golang.org/x/time/rate"
)

// A warning or an error is logged this often with the same message. That keeps a component or a
// library from writing a line for each item.
const (
	logBurst     = 100
	logPerSecond = 1

	maxLimitedMessages = 1000
)

// A logLimiter limits the rate of each message. It is safe for concurrent use.
type logLimiter struct {
	mu        sync.Mutex
	byMessage map[string]*messageLimit
}

type messageLimit struct {
	limiter *rate.Limiter
	omitted int
}

// admitRecord reports whether r may be written. It adds the number of omitted records to the next
// one that is.
func (l *logLimiter) admitRecord(r *slog.Record) bool {
	if r.Level < slog.LevelWarn {
		return true
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	m := l.byMessage[r.Message]
	if m == nil {
		if l.byMessage == nil || len(l.byMessage) >= maxLimitedMessages {
			l.byMessage = map[string]*messageLimit{}
		}
		m = &messageLimit{limiter: rate.NewLimiter(logPerSecond, logBurst)}
		l.byMessage[r.Message] = m
	}

	if !m.limiter.Allow() {
		m.omitted++
		return false
	}
	if m.omitted > 0 {
		*r = r.Clone()
		r.AddAttrs(slog.Int("omitted_lines", m.omitted))
		m.omitted = 0
	}
	return true
}
