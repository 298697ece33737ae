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
	start   entryCursor // where reading began; it has meaning if started
	last    entryCursor // the entry given out last; it has meaning if read
	started bool
	read    bool
	limit   uint64 // entries up to this number are complete, in all files of the source

	machine    string // name of the directory of its files; "": unknown
	persistent bool   // it has files outside the runtime journal
	flush      flushState
}

// An inputFile is one of the files that are merged.
type inputFile struct {
	*file
	name    string
	info    os.FileInfo
	fd      *os.File // nil: read to its end, and closed
	source  *source
	ready   bool      // an entry is loaded that was not given out
	missing time.Time // since when no name leads to it; zero: one does
	cache   dataCache

	runtime     bool // the file is part of the runtime journal
	flushTarget bool // a flush may have copied entries to the file
}

// missingTimeout is how long a file has to be missing until it is forgotten. While its name
// changes, a list of the folder may have neither the old nor the new one.
const missingTimeout = time.Minute

// A fileMerger gives out the entries of many journal files in order. It is used by one
// goroutine.
type fileMerger struct {
	scanner dirScanner
	maxAge  time.Duration // entries older than this are not read where no position is known; 0: all are
	base    *entryCursor  // where to begin with sources that no position is known of; nil: by maxAge
	sources map[id]*source
	files   []*inputFile

	runtimeSources []*source // the result of listRuntimeSources when the folder was listed

	current  *inputFile // gave out the last entry
	runnerUp *inputFile // the one whose entry would be next if there were no current
	errs     []error    // what could not be read when the folder was listed
	damaged  int        // entries that could not be read, since somebody set it to 0
}

// newFileMerger returns a merge that begins behind a position.
func newFileMerger(f dirScanner, maxAge time.Duration, from position) *fileMerger {
	m := &fileMerger{scanner: f, maxAge: maxAge, base: from.base, sources: map[id]*source{}}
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
func (m *fileMerger) refresh(now time.Time) bool {
	for _, s := range m.sources {
		s.limit = 0
	}
	changed := false
	for _, f := range m.files {
		if f.ready {
			f.source.limit = max(f.source.limit, f.cursor.number)
		}
		if f.fd == nil || f.readHeader() != nil { // an error may pass, or shows when the folder is listed
			continue
		}
		f.source.limit = max(f.source.limit, f.header.last)
		changed = changed || f.ready || f.seen < f.header.entries || f.isFinished(now)
	}
	if m.scanner.isScanDue(now) {
		m.scanFiles(now)
		changed = true
	}
	if !changed {
		return false
	}
	m.current = nil
	for _, f := range m.files {
		// Also where an entry is loaded: the one behind it may be older than others' next.
		if f.fd != nil && f.readHeader() == nil && !f.ready {
			m.advanceFile(f)
			if !f.ready && f.isFinished(now) {
				m.damaged += int(min(f.header.entries-f.seen, 1<<30))
				f.close()
			}
		}
	}
	m.pruneDeleted(now)
	return slices.ContainsFunc(m.files, func(f *inputFile) bool { return f.ready })
}

// nextEntry returns the file whose loaded entry is the next one, or nil. Copies of entries that were
// already returned are skipped. The entry is valid until the next call of next or refresh.
func (m *fileMerger) nextEntry() *inputFile {
	for {
		f := m.loadNext()
		if f == nil {
			return nil
		}
		f.ready = false
		if s := f.source; (!s.read || s.last != f.cursor) && !m.skipFlushedCopy(f) {
			s.moveCursor(f.cursor)
			return f
		}
	}
}

// loadNext advances the current file and returns the file with the first entry, or nil.
func (m *fileMerger) loadNext() *inputFile {
	if c := m.current; c != nil {
		m.advanceFile(c)
		if c.hasEntry() && (m.runnerUp == nil || c.precedes(m.runnerUp)) {
			return c
		}
	}
	m.selectEarliest()
	return m.current
}

// selectEarliest finds the two files whose entries are the first ones.
func (m *fileMerger) selectEarliest() {
	m.current, m.runnerUp = nil, nil
	for _, f := range m.files {
		switch {
		case !f.hasEntry():
		case m.current == nil || f.precedes(m.current):
			m.current, m.runnerUp = f, m.current
		case m.runnerUp == nil || f.precedes(m.runnerUp):
			m.runnerUp = f
		}
	}
}

// advanceFile loads the next entry of f.
func (m *fileMerger) advanceFile(f *inputFile) {
	f.releaseBuffers()
	f.ready = f.nextEntry()
	m.damaged += f.damaged
	f.damaged = 0
}

// hasEntry reports whether the entry of f may be given out.
func (f *inputFile) hasEntry() bool { return f.ready && f.cursor.number <= f.source.limit }

// estimateUnread returns how many bytes the entries take that were not given out, about: all are
// taken for equally large.
func (f *inputFile) estimateUnread() int64 {
	h := &f.header
	if f.fd == nil || h.entries == 0 || f.seen >= h.entries {
		return 0
	}
	return int64(float64(h.end-h.objects) * float64(h.entries-f.seen) / float64(h.entries))
}

// isDeleted reports whether the file was deleted.
func (f *inputFile) isDeleted(now time.Time) bool {
	return !f.missing.IsZero() && now.Sub(f.missing) >= missingTimeout
}

// isFinished reports whether nobody writes to the file any more.
func (f *inputFile) isFinished(now time.Time) bool {
	return f.header.archived || f.isDeleted(now) || strings.HasSuffix(f.name, "~")
}

// pruneDeleted forgets files that were deleted. Should all files of a source come back, as when a
// disk was away, they are read behind what was given out.
func (m *fileMerger) pruneDeleted(now time.Time) {
	n := len(m.files)
	m.files = slices.DeleteFunc(m.files, func(f *inputFile) bool { return f.fd == nil && f.isDeleted(now) })
	if len(m.files) == n {
		return
	}
	for _, s := range m.sources {
		if s.read && !slices.ContainsFunc(m.files, func(f *inputFile) bool { return f.source == s }) {
			s.start, s.started = s.last, true
		}
	}
}

// close closes the file. It stays known, so that it is not read again.
func (f *inputFile) close() {
	if f.fd != nil {
		f.decompressor.close()
		_ = f.fd.Close() // it was only read
		f.fd = nil
		*f.file = file{header: f.header}
		f.cache = dataCache{}
	}
}

// scanFiles lists the folder, opens the files that are new, and marks those that are gone.
func (m *fileMerger) scanFiles(now time.Time) {
	names, errs := m.scanner.listFiles(now)
	present := map[*inputFile]bool{}
	for _, name := range names {
		f, err := m.findOrOpenFile(name, now)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was rotated or deleted meanwhile
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("read journal file %s: %w", name, stripPath(err)))
			m.scanner.scanned = now.Add(5*time.Second - rescanInterval) // it may be a new one
			continue
		}
		present[f] = true
	}
	for _, f := range m.files {
		if present[f] {
			f.missing = time.Time{}
		} else if f.missing.IsZero() {
			f.missing = now
		}
	}
	if len(names) == 0 && len(errs) == 0 {
		errs = append(errs, fmt.Errorf("there are no journal files in %s: divvy needs that folder of the machine whose journal it reads",
			strings.Join(m.scanner.roots, " or ")))
	}
	m.errs, m.runtimeSources = errs, m.listRuntimeSources()
}

// stripPath leaves out the name of a file that an error says.
func stripPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// findOrOpenFile returns the file of that name, and opens it unless it is known by this name or by
// the one that it had before a rotation.
func (m *fileMerger) findOrOpenFile(name string, now time.Time) (*inputFile, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errNotJournal
	}
	for _, f := range m.files {
		if f.name == name && os.SameFile(f.info, info) {
			return f, nil
		}
	}
	fd, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	content, err := openFile(fd)
	if err != nil {
		_ = fd.Close()
		return nil, err
	}
	for _, f := range m.files {
		if f.header.file == content.header.file {
			_ = fd.Close()
			f.name, f.info = name, info
			return f, nil
		}
	}
	f := &inputFile{file: content, name: name, info: info, fd: fd, source: m.sources[content.header.source]}
	if f.source == nil {
		f.source = &source{}
		m.sources[content.header.source] = f.source
	}
	m.classifyFile(f)
	f.seek(m.newStartFilter(f.source, now))
	m.files = append(m.files, f)
	return f, nil
}

// newStartFilter returns a function that tells the entries of a source that are wanted from those
// before them.
func (m *fileMerger) newStartFilter(s *source, now time.Time) func(entryCursor) bool {
	if s.started {
		return func(p entryCursor) bool { return p.isAfter(s.start) }
	}
	var oldest uint64
	if m.maxAge > 0 {
		oldest = uint64(max(0, now.Add(-m.maxAge).UnixMicro()))
	}
	return func(p entryCursor) bool {
		return p.time >= oldest && (m.base == nil || compareCursors(p, *m.base) > 0)
	}
}

// position returns what was given out.
func (m *fileMerger) position() position {
	p := position{base: m.base}
	for _, s := range m.sources {
		if s.read {
			p.read = append(p.read, s.last)
		}
	}
	slices.SortFunc(p.read, func(a, b entryCursor) int {
		return cmp.Or(cmp.Compare(a.time, b.time), bytes.Compare(a.source[:], b.source[:]))
	})
	return p
}

// countOpenFiles returns how many files are open.
func (m *fileMerger) countOpenFiles() int {
	n := 0
	for _, f := range m.files {
		if f.fd != nil {
			n++
		}
	}
	return n
}

// close closes all files.
func (m *fileMerger) close() {
	for _, f := range m.files {
		f.close()
	}
}
