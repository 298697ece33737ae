package member

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// A logAdapter forwards the log lines of memberlist to slog. Any client can cause warnings, so
// warnings that differ only in the source address are rate-limited.
type logAdapter struct {
	log *slog.Logger

	mu     sync.Mutex
	warned map[string]time.Time // by the text without the address
}

const (
	warningInterval = time.Minute // between two warnings of one kind
	maxWarned       = 100         // distinct warnings that are tracked
)

// isRepeated reports whether the same warning was logged within warningInterval, and records it
// otherwise.
func (l *logAdapter) isRepeated(text string) bool {
	kind, _, _ := strings.Cut(text, " from=")
	now := time.Now()

	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.warned[kind]; ok && now.Sub(last) < warningInterval {
		return true
	}

	if l.warned == nil || len(l.warned) >= maxWarned {
		l.warned = map[string]time.Time{}
	}
	l.warned[kind] = now
	return false
}

// Write logs one line.
func (l *logAdapter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	level := slog.LevelDebug
	levels := map[string]slog.Level{
		"[WARN]":  slog.LevelWarn,
		"[ERR]":   slog.LevelWarn,
		"[INFO]":  slog.LevelDebug,
		"[DEBUG]": slog.LevelDebug,
	}
	for prefix, at := range levels {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			text = strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(rest), "memberlist:"))
			level = at
		}
	}

	// Peers remember the end of the previous process with this name, so every restart causes this.
	if strings.HasPrefix(text, "Refuting a dead message") {
		level = slog.LevelDebug
	}
	if level == slog.LevelWarn && l.isRepeated(text) {
		level = slog.LevelDebug
	}
	l.log.Log(context.Background(), level, text, "by", "gossip")
	return len(line), nil
}
