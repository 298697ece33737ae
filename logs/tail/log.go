package tail

import (
	"cmp"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// A log is the sequence of lines under one path: its file, and rotated files with unread lines.
type log struct {
	path       string
	labels     string    // as Alloy writes them into its positions
	exclusions []string  // patterns of __path_exclude__
	streams    []*stream // one for each set of labels of its targets; each gets all lines
	files      []*file   // oldest first
	polled     int64     // Unix ns, when the path last led to a file
	searched   int64     // Unix ns, of the last search for rotated files
	selected   bool
	queued     bool // it is in logSet.queue
	inRound    bool // its files are being read up to their until
	state      progress
}

type stream struct {
	*logs.Stream
	last int64 // time of its last line, Unix ns
}

// A progress is the visible state of a log. It may be read without a lock.
type progress struct {
	labels  atomic.Pointer[telemetry.Labels]
	running atomic.Bool  // a file is open
	lines   atomic.Int64 // delivered since the start
	read    atomic.Int64 // offset in the latest file
	size    atomic.Int64 // of the latest file
	behind  atomic.Int64 // undelivered bytes of all files
	since   atomic.Int64 // Unix ns, since when bytes have been waiting; 0: none are
	problem atomic.Pointer[problem]

	missingSince atomic.Int64 // Unix ns, since when the path has had no file; 0: it has one
	hasExisted   atomic.Bool  // since the path was selected
}

// A problem is the reason for which a log is not read.
type problem struct {
	text     string
	intended bool
}

// setSelection replaces the labels and exclusions. It keeps the streams whose labels stay.
func (l *log) setSelection(s selection) {
	l.state.labels.Store(&s.labels[0])
	l.selected = true
	l.labels = s.alloyLabels
	l.exclusions = s.exclusions

	old := l.streams
	l.streams = nil
	for _, set := range s.labels {
		if i := slices.IndexFunc(old, func(s *stream) bool { return labels.Equal(s.Labels, set) }); i >= 0 {
			l.streams = append(l.streams, old[i])
			continue
		}

		added := &stream{Stream: &logs.Stream{Labels: set}}
		for _, o := range old {
			added.last = max(added.last, o.last)
		}
		l.streams = append(l.streams, added)
	}
}

// excludes reports whether a path is excluded, also under the directory name that the log uses,
// which may be a link.
func (l *log) excludes(path string) bool {
	return slices.ContainsFunc(l.exclusions, func(pattern string) bool {
		if doublestar.PathMatchUnvalidated(pattern, path) {
			return true
		}

		dir := filepath.Dir(l.path)
		if filepath.Dir(path) != resolveLink(dir) {
			return false
		}
		return doublestar.PathMatchUnvalidated(pattern, filepath.Join(dir, filepath.Base(path)))
	})
}

func (l *log) updateProgress(now time.Time) {
	behind := int64(0)
	for _, f := range l.files {
		behind += f.countUnread()
	}

	if len(l.files) > 0 {
		f := l.files[len(l.files)-1]
		l.state.read.Store(f.sent)
		l.state.size.Store(f.size)
	}
	l.state.running.Store(len(l.files) > 0)
	l.state.behind.Store(behind)

	switch {
	case behind == 0:
		l.state.since.Store(0)
	case l.state.since.Load() == 0:
		l.state.since.Store(now.UnixNano())
	}
}

// removeFile and addFile replace l.files, because the reader may be iterating over it.
func (l *log) removeFile(f *file) {
	l.files = slices.DeleteFunc(slices.Clone(l.files), func(other *file) bool { return other == f })
}

// addFile inserts f in the order of the positions, which is that of the lines, and ends the round.
func (l *log) addFile(f *file) {
	f.log = l
	l.inRound = false

	l.files = append(slices.Clone(l.files), f)
	slices.SortFunc(l.files, func(a, b *file) int { return cmp.Compare(a.pos.key, b.pos.key) })
}
