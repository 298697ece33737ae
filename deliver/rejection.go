package deliver

import (
	"log/slog"
	"sync"
	"time"
)

// A rejectionLogger logs the names of rejected series at a limited rate.
type rejectionLogger struct {
	log   *slog.Logger
	items string // see Config.Items

	mu              sync.Mutex
	names           []string // not yet logged
	more            int      // series that did not fit into names
	seriesLoggedAt  time.Time
	requestLoggedAt time.Time // when logRequest last logged
}

const maxNames = 20 // per log line

// logSeries logs rejected series, or saves their names for the next line.
func (l *rejectionLogger) logSeries(series []Piece, name func(Piece) string, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, q := range series {
		if len(l.names) < maxNames {
			l.names = append(l.names, name(q))
		} else {
			l.more++
		}
	}

	if now := time.Now(); len(l.names) > 0 && now.Sub(l.seriesLoggedAt) >= quietPeriod {
		l.log.Warn("the receiver rejects "+l.items+"; they are discarded",
			"reason", reason, "series", l.names, "more_series", l.more)
		l.names = nil
		l.more = 0
		l.seriesLoggedAt = now
	}
}

// logRequest logs that whole requests are rejected, at most once a minute.
func (l *rejectionLogger) logRequest(reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if now := time.Now(); now.Sub(l.requestLoggedAt) >= time.Minute {
		l.log.Warn("the receiver rejects whole requests; their "+l.items+" are discarded", "reason", reason)
		l.requestLoggedAt = now
	}
}
