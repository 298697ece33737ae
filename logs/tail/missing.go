package tail

import (
	"errors"
	"io/fs"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/logs/filematch"
)

// creationGrace lets a program that starts together with the collector create its log.
const creationGrace = 30 * time.Second

// removalGrace lets the kubelet remove the link to a deleted log, which it does once a minute.
const removalGrace = 3 * time.Minute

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

// checkLink returns an error if the log has been missing for a while because of a broken link.
func (l *log) checkLink(now time.Time) error {
	grace := creationGrace
	if l.state.hasExisted.Load() {
		grace = removalGrace
	}

	since := l.state.missingSince.Load()
	if since == 0 || since > now.Add(-grace).UnixNano() {
		return nil
	}

	if broken := filematch.FindBrokenLink(l.path); broken != nil {
		return broken.Err
	}
	return nil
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
