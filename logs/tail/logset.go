package tail

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

// A logSet holds the logs that are selected or have open files, and the order in which they are
// read. listStatus and listProblems need no lock.
//
// Invariant: a log is in queue once if its field queued is true, and otherwise not at all.
type logSet struct {
	logger    *slog.Logger
	work      chan struct{}          // has an element if the queue may have logs
	published atomic.Pointer[[]*log] // for status and metrics

	byPath  map[string]*log
	changed bool   // since publishLogs
	queue   []*log // logs that may have unread lines
}

func newLogSet(logger *slog.Logger) *logSet {
	return &logSet{logger: logger, work: make(chan struct{}, 1), byPath: map[string]*log{}}
}

// selectLog applies a selection to the log of its path, which it creates if necessary.
func (s *logSet) selectLog(selected selection) *log {
	l := s.byPath[selected.path]
	if l == nil {
		l = &log{path: selected.path}
		s.byPath[l.path] = l
		s.changed = true
	}
	l.setSelection(selected)
	return l
}

// dequeue removes the first log from the queue, which must not be empty.
func (s *logSet) dequeue() *log {
	l := s.queue[0]
	s.queue = s.queue[1:]
	l.queued = false
	return l
}

// enqueue makes the reader examine l.
func (s *logSet) enqueue(l *log) {
	if !l.queued {
		l.queued = true
		s.queue = append(s.queue, l)
	}
}

func (s *logSet) wakeReader() {
	if len(s.queue) > 0 {
		syncs.Notify(s.work)
	}
}

// retireLog forgets a log that is neither selected nor has files.
func (s *logSet) retireLog(l *log) {
	if !l.selected && len(l.files) == 0 && s.byPath[l.path] == l {
		delete(s.byPath, l.path)
		s.changed = true
	}
}

// reportProblem records why a file of l is not read, and logs a new reason. nil clears it.
func (s *logSet) reportProblem(l *log, path string, err error) {
	if err == nil {
		l.state.problem.Store(nil)
		return
	}

	p := &problem{text: explainError(err), intended: errors.Is(err, errCompressed)}
	level := slog.LevelWarn
	if p.intended {
		level = slog.LevelInfo
	}

	last := l.state.problem.Swap(p)
	if last == nil || last.text != p.text {
		s.logger.Log(context.Background(), level, "cannot read file", "path", path, "err", p.text)
	}
}

// markChanged makes the next publishLogs rebuild the list.
func (s *logSet) markChanged() { s.changed = true }

// publishLogs updates the list of logs for status and metrics.
func (s *logSet) publishLogs() {
	if s.changed {
		s.changed = false
		sorted := slices.SortedFunc(maps.Values(s.byPath), func(a, b *log) int { return strings.Compare(a.path, b.path) })
		s.published.Store(&sorted)
	}
}

func (s *logSet) listStatus(now time.Time) []Status {
	published := s.published.Load()
	if published == nil {
		return nil
	}

	list := make([]Status, 0, len(*published))
	for _, l := range *published {
		p := &l.state
		s := Status{
			Path:    l.path,
			Running: p.running.Load(),
			Offset:  p.read.Load(),
			Size:    p.size.Load(),
			Lines:   p.lines.Load(),
			Behind:  p.behind.Load(),
			Missing: p.missingSince.Load() != 0,
		}

		if labels := p.labels.Load(); labels != nil {
			s.Labels = *labels
		}
		if since := p.since.Load(); since != 0 {
			s.BehindFor = max(0, now.Sub(time.Unix(0, since)))
		}
		if problem := p.problem.Load(); problem != nil {
			s.Problem = problem.text
			s.OnPurpose = problem.intended
		}

		list = append(list, s)
	}
	return list
}

func (s *logSet) listProblems() (problems []string, files int) {
	published := s.published.Load()
	if published == nil {
		return nil, 0
	}

	for _, l := range *published {
		if p := l.state.problem.Load(); p != nil && p.text != "" && !p.intended {
			problems = append(problems, l.path+": "+p.text)
		}
	}
	return problems, len(*published)
}
