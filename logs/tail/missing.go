package tail

import (
	"errors"
	"io/fs"
	"strings"
	"time"
)

// creationGrace lets a program that starts together with the collector create its log.
const creationGrace = 30 * time.Second

// recordExistence records the result of stat for the path of a log.
func (p *progress) recordExistence(err error, now time.Time) {
	if errors.Is(err, fs.ErrNotExist) {
		p.missingSince.CompareAndSwap(0, now.UnixNano())
		return
	}

	p.missingSince.Store(0)
	if err == nil {
		p.hasExisted.Store(true)
	}
}

// ListNeverFound returns the sorted paths that have been selected for a while and have never had a
// file. It omits those of ListProblems, and the logs of containers, which may run on another host.
func (t *Tailer) ListNeverFound() (paths []string) {
	published := t.logs.published.Load()
	if published == nil {
		return nil
	}

	limit := t.now().Add(-creationGrace).UnixNano()
	for _, l := range *published {
		since := l.state.missingSince.Load()
		isOverdue := since != 0 && since <= limit && !l.state.hasExisted.Load()
		if isOverdue && l.state.problem.Load() == nil && !isContainerLog(l.path) {
			paths = append(paths, l.path)
		}
	}
	return paths
}

// isContainerLog recognises the directories of the kubelet and of Docker, wherever they are mounted.
func isContainerLog(path string) bool {
	return strings.Contains(path, "/pods/") || strings.Contains(path, "/containers/")
}
