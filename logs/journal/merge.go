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

// A source is the read state of one sequence of entry numbers: see entryCursor.
type source struct {
	start   entryCursor // where reading began; valid if started
	last    entryCursor // the last entry returned; valid if read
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
	ready   bool      // the loaded entry has not been returned yet
	missing time.Time // since when scans have not found it; zero: it exists
	cache   dataCache

	runtime     bool // the file is part of the runtime journal
	flushTarget bool // a flush may have copied entries to the file
}

// missingTimeout is the time after which a missing file counts as deleted. During a rename, a
// directory listing may have neither the old nor the new name.
const missingTimeout = time.Minute

// A fileMerger returns the entries of many journal files in order. It is not safe for concurrent
// use.
type fileMerger struct {
	scanner dirScanner
	oldest  uint64       // Unix µs; sources without a position skip earlier entries
	base    *entryCursor // start of sources without a position; nil: oldest decides
	sources map[id]*source
	files   []*inputFile

	runtimeSources []*source // the result of listRuntimeSources at the last scan

	current  *inputFile // returned the last entry
	runnerUp *inputFile // has the earliest entry among the other files
	errs     []error    // of the last scan
	damaged  int        // unreadable entries; the caller resets the count
}

// newFileMerger returns a fileMerger that starts after a position.
func newFileMerger(f dirScanner, oldest uint64, from position) *fileMerger {
	m := &fileMerger{scanner: f, oldest: oldest, base: from.base, sources: map[id]*source{}}
	for _, p := range from.read {
		m.sources[p.source] = &source{start: p, last: p, started: true, read: true}
	}
	return m
}

// refresh checks for new entries, and reports whether nextEntry may return any.
//
// journald may write entry 100 to one file and 101 to another. A reader that checks the first file
// before these writes and the second after them would return 101 first, and skip 100 after a
// restart. So refresh first reads the last number of every file, then scans for new files, and then
// loads entries, which are returned only up to these numbers.
func (m *fileMerger) refresh(now time.Time) bool {
	for _, s := range m.sources {
		s.limit = 0
	}

	changed := false
	for _, f := range m.files {
		if f.ready {
			f.source.limit = max(f.source.limit, f.cursor.number)
		}
		if f.fd == nil || f.readHeader() != nil { // the error is transient, or the next scan reports it
			continue
		}
		f.source.limit = max(f.source.limit, f.header.last)
		hasUnread := f.ready || f.seen < f.header.entries
		changed = changed || hasUnread || f.isFinished(now)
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
		// Reload the header even if an entry is loaded: its successor may precede the entries of
		// other files.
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

// nextEntry returns the file whose loaded entry is the next one, or nil. Copies of entries that
// were already returned are skipped. The entry is valid until the next call of nextEntry or
// refresh.
func (m *fileMerger) nextEntry() *inputFile {
	for {
		f := m.loadNext()
		if f == nil {
			return nil
		}

		f.ready = false
		s := f.source
		isRepeated := s.read && s.last == f.cursor
		if !isRepeated && !m.skipFlushedCopy(f) {
			s.moveCursor(f.cursor)
			return f
		}
	}
}

// loadNext advances the current file and returns the file with the first entry, or nil.
func (m *fileMerger) loadNext() *inputFile {
	if c := m.current; c != nil {
		m.advanceFile(c)
		if c.hasEntry() && m.precedesRunnerUp(c) {
			return c
		}
	}

	m.selectEarliest()
	return m.current
}

// precedesRunnerUp reports whether the loaded entry of f comes before that of the runner-up, if any.
func (m *fileMerger) precedesRunnerUp(f *inputFile) bool {
	return m.runnerUp == nil || f.precedes(m.runnerUp)
}

// selectEarliest finds the two files with the earliest entries.
func (m *fileMerger) selectEarliest() {
	m.current = nil
	m.runnerUp = nil

	for _, f := range m.files {
		switch {
		case !f.hasEntry():
		case m.current == nil || f.precedes(m.current):
			m.runnerUp = m.current
			m.current = f
		case m.precedesRunnerUp(f):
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

// hasEntry reports whether f has a loaded entry that may be returned.
func (f *inputFile) hasEntry() bool { return f.ready && f.cursor.number <= f.source.limit }

// estimateUnread returns the bytes of the unread entries, assuming that all entries have the same
// size.
func (f *inputFile) estimateUnread() int64 {
	h := &f.header
	if f.fd == nil || h.entries == 0 || f.seen >= h.entries {
		return 0
	}
	return int64(float64(h.end-h.objects) * float64(h.entries-f.seen) / float64(h.entries))
}

func (f *inputFile) isDeleted(now time.Time) bool {
	return !f.missing.IsZero() && now.Sub(f.missing) >= missingTimeout
}

// isFinished reports whether the file is no longer written.
func (f *inputFile) isFinished(now time.Time) bool {
	return f.header.archived || f.isDeleted(now) || strings.HasSuffix(f.name, "~")
}

// pruneDeleted removes deleted files. If the files of a source reappear, as after a remount,
// reading resumes after the last entry returned.
func (m *fileMerger) pruneDeleted(now time.Time) {
	n := len(m.files)
	m.files = slices.DeleteFunc(m.files, func(f *inputFile) bool { return f.fd == nil && f.isDeleted(now) })
	if len(m.files) == n {
		return
	}

	for _, s := range m.sources {
		if s.read && !slices.ContainsFunc(m.files, func(f *inputFile) bool { return f.source == s }) {
			s.start = s.last
			s.started = true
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

// scanFiles lists the directories, opens new files, and marks missing ones.
func (m *fileMerger) scanFiles(now time.Time) {
	names, errs := m.scanner.listFiles(now)
	present := map[*inputFile]bool{}
	for _, name := range names {
		f, err := m.findOrOpenFile(name)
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
		errs = append(errs, fmt.Errorf(
			"there are no journal files in %s: divvy needs that directory of the machine whose journal it reads",
			strings.Join(m.scanner.roots, " or ")))
	}
	m.errs = errs
	m.runtimeSources = m.listRuntimeSources()
}

// stripPath removes the file name from an error.
func stripPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// findOrOpenFile returns the file of that name. It opens the file unless it is already known,
// possibly under its name before a rotation.
func (m *fileMerger) findOrOpenFile(name string) (*inputFile, error) {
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
			f.name = name
			f.info = info
			return f, nil
		}
	}

	f := &inputFile{file: content, name: name, info: info, fd: fd, source: m.sources[content.header.source]}
	if f.source == nil {
		f.source = &source{}
		m.sources[content.header.source] = f.source
	}

	m.classifyFile(f)
	f.seek(m.newStartFilter(f.source))
	m.files = append(m.files, f)
	return f, nil
}

// newStartFilter returns a function that reports whether an entry is after the starting point of a
// source.
func (m *fileMerger) newStartFilter(s *source) func(entryCursor) bool {
	if s.started {
		return func(p entryCursor) bool { return p.isAfter(s.start) }
	}

	return func(p entryCursor) bool {
		if p.time < m.oldest {
			return false
		}
		return m.base == nil || compareCursors(p, *m.base) > 0
	}
}

// position returns the position after the entries returned so far.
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
