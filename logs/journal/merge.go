package journal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// A source is whoever counts entries: see place.
type source struct {
	start   place // where reading began; it has meaning if started
	last    place // the entry given out last; it has meaning if read
	started bool
	read    bool
	limit   uint64 // entries up to this number are complete, in all files of the source

	machine    string // name of the directory of its files; "": unknown
	persistent bool   // it has files outside the runtime journal
	flush      flushState
}

// A member is one of the files that are merged.
type member struct {
	*file
	name    string
	info    os.FileInfo
	disk    *os.File // nil: read to its end, and closed
	source  *source
	ready   bool      // an entry is loaded that was not given out
	missing time.Time // since when no name leads to it; zero: one does
	shared  shared

	runtime     bool // the file is part of the runtime journal
	flushTarget bool // a flush may have copied entries to the file
}

// forgetAfter is how long a file has to be missing until it is forgotten. While its name
// changes, a list of the folder may have neither the old nor the new one.
const forgetAfter = time.Minute

// A merge gives out the entries of many journal files in order. It is used by one
// goroutine.
type merge struct {
	folder  folder
	maxAge  time.Duration // entries older than this are not read where no position is known; 0: all are
	base    *place        // where to begin with sources that no position is known of; nil: by maxAge
	sources map[id]*source
	members []*member

	runtimeSources []*source // the result of listRuntimeSources when the folder was listed

	current *member // gave out the last entry
	rival   *member // the one whose entry would be next if there were no current
	errs    []error // what could not be read when the folder was listed
	damaged int     // entries that could not be read, since somebody set it to 0
}

// newMerge returns a merge that begins behind a position.
func newMerge(f folder, maxAge time.Duration, from position) *merge {
	m := &merge{folder: f, maxAge: maxAge, base: from.base, sources: map[id]*source{}}
	for _, p := range from.read {
		m.sources[p.source] = &source{start: p, last: p, started: true, read: true}
	}
	return m
}

// refresh looks for new entries, and reports whether next may have some.
//
// A journald that writes entry 100 to one file and 101 to another can be overtaken: whoever
// has read the first file before and the second one after would give out 101 first, and
// take 100 for known after a restart. So the numbers of the last entries are read first, in
// all files; then the folder, where new files may be; and then the entries, which are given
// out up to those numbers only.
func (m *merge) refresh(now time.Time) bool {
	for _, s := range m.sources {
		s.limit = 0
	}
	changed := false
	for _, f := range m.members {
		if f.ready {
			f.source.limit = max(f.source.limit, f.place.number)
		}
		if f.disk == nil || f.refresh() != nil { // an error may pass, or shows when the folder is listed
			continue
		}
		f.source.limit = max(f.source.limit, f.header.last)
		changed = changed || f.ready || f.seen < f.header.entries || f.over(now)
	}
	if m.folder.due(now) {
		m.look(now)
		changed = true
	}
	if !changed {
		return false
	}
	m.current = nil
	for _, f := range m.members {
		// Also where an entry is loaded: the one behind it may be older than others' next.
		if f.disk != nil && f.refresh() == nil && !f.ready {
			m.advance(f)
			if !f.ready && f.over(now) {
				m.damaged += int(min(f.header.entries-f.seen, 1<<30))
				f.close()
			}
		}
	}
	m.forget(now)
	return slices.ContainsFunc(m.members, func(f *member) bool { return f.ready })
}

// next returns the file whose loaded entry is the next one, or nil. Copies of entries that were
// already returned are skipped. The entry is valid until the next call of next or refresh.
func (m *merge) next() *member {
	for {
		f := m.loadNext()
		if f == nil {
			return nil
		}
		f.ready = false
		if s := f.source; (!s.read || s.last != f.place) && !m.skipFlushedCopy(f) {
			s.moveCursor(f.place)
			return f
		}
	}
}

// loadNext advances the current file and returns the file with the first entry, or nil.
func (m *merge) loadNext() *member {
	if c := m.current; c != nil {
		m.advance(c)
		if c.open() && (m.rival == nil || c.precedes(m.rival)) {
			return c
		}
	}
	m.choose()
	return m.current
}

// choose finds the two files whose entries are the first ones.
func (m *merge) choose() {
	m.current, m.rival = nil, nil
	for _, f := range m.members {
		switch {
		case !f.open():
		case m.current == nil || f.precedes(m.current):
			m.current, m.rival = f, m.current
		case m.rival == nil || f.precedes(m.rival):
			m.rival = f
		}
	}
}

// advance loads the next entry of f.
func (m *merge) advance(f *member) {
	f.trim()
	f.ready = f.next()
	m.damaged += f.damaged
	f.damaged = 0
}

// open reports whether the entry of f may be given out.
func (f *member) open() bool { return f.ready && f.place.number <= f.source.limit }

// unread returns how many bytes the entries take that were not given out, about: all are
// taken for equally large.
func (f *member) unread() int64 {
	h := &f.header
	if f.disk == nil || h.entries == 0 || f.seen >= h.entries {
		return 0
	}
	return int64(float64(h.end-h.objects) * float64(h.entries-f.seen) / float64(h.entries))
}

// gone reports whether the file was deleted.
func (f *member) gone(now time.Time) bool {
	return !f.missing.IsZero() && now.Sub(f.missing) >= forgetAfter
}

// over reports whether nobody writes to the file any more.
func (f *member) over(now time.Time) bool {
	return f.header.archived || f.gone(now) || strings.HasSuffix(f.name, "~")
}

// forget forgets files that were deleted. Should all files of a source come back, as when a
// disk was away, they are read behind what was given out.
func (m *merge) forget(now time.Time) {
	n := len(m.members)
	m.members = slices.DeleteFunc(m.members, func(f *member) bool { return f.disk == nil && f.gone(now) })
	if len(m.members) == n {
		return
	}
	for _, s := range m.sources {
		if s.read && !slices.ContainsFunc(m.members, func(f *member) bool { return f.source == s }) {
			s.start, s.started = s.last, true
		}
	}
}

// close closes the file. It stays known, so that it is not read again.
func (f *member) close() {
	if f.disk != nil {
		f.inflater.close()
		_ = f.disk.Close() // it was only read
		f.disk = nil
		*f.file = file{header: f.header}
		f.shared = shared{}
	}
}

// look lists the folder, opens the files that are new, and marks those that are gone.
func (m *merge) look(now time.Time) {
	names, errs := m.folder.list(now)
	there := map[*member]bool{}
	for _, name := range names {
		f, err := m.find(name, now)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was rotated or deleted meanwhile
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("read journal file %s: %w", name, plain(err)))
			m.folder.looked = now.Add(5*time.Second - lookAgain) // it may be a new one
			continue
		}
		there[f] = true
	}
	for _, f := range m.members {
		if there[f] {
			f.missing = time.Time{}
		} else if f.missing.IsZero() {
			f.missing = now
		}
	}
	if len(names) == 0 && len(errs) == 0 {
		errs = append(errs, fmt.Errorf("there are no journal files in %s: divvy needs that folder of the machine whose journal it reads",
			strings.Join(m.folder.roots, " or ")))
	}
	m.errs, m.runtimeSources = errs, m.listRuntimeSources()
}

// plain leaves out the name of a file that an error says.
func plain(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// find returns the file of that name, and opens it unless it is known by this name or by
// the one that it had before a rotation.
func (m *merge) find(name string, now time.Time) (*member, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errNotJournal
	}
	for _, f := range m.members {
		if f.name == name && os.SameFile(f.info, info) {
			return f, nil
		}
	}
	disk, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	content, err := openFile(disk)
	if err != nil {
		_ = disk.Close()
		return nil, err
	}
	for _, f := range m.members {
		if f.header.file == content.header.file {
			_ = disk.Close()
			f.name, f.info = name, info
			return f, nil
		}
	}
	f := &member{file: content, name: name, info: info, disk: disk, source: m.sources[content.header.source]}
	if f.source == nil {
		f.source = &source{}
		m.sources[content.header.source] = f.source
	}
	m.classifyFile(f)
	f.seek(m.begin(f.source, now))
	m.members = append(m.members, f)
	return f, nil
}

// begin returns a function that tells the entries of a source that are wanted from those
// before them.
func (m *merge) begin(s *source, now time.Time) func(place) bool {
	if s.started {
		return func(p place) bool { return p.follows(s.start) }
	}
	var oldest uint64
	if m.maxAge > 0 {
		oldest = uint64(max(0, now.Add(-m.maxAge).UnixMicro()))
	}
	return func(p place) bool {
		return p.time >= oldest && (m.base == nil || compare(p, *m.base) > 0)
	}
}

// position returns what was given out.
func (m *merge) position() position {
	p := position{base: m.base}
	for _, s := range m.sources {
		if s.read {
			p.read = append(p.read, s.last)
		}
	}
	slices.SortFunc(p.read, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.time, b.time), bytes.Compare(a.source[:], b.source[:]))
	})
	return p
}

// files returns how many files are open.
func (m *merge) files() int {
	n := 0
	for _, f := range m.members {
		if f.disk != nil {
			n++
		}
	}
	return n
}

// close closes all files.
func (m *merge) close() {
	for _, f := range m.members {
		f.close()
	}
}
