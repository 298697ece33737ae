package journal

import (
	"cmp"
	"path/filepath"
	"strings"
)

// A flush (journalctl --flush, and each boot) copies the runtime journal in /run to the system
// journal in /var and then deletes it. A copy has the boot, the times and the hash of its
// original, but a new number. Up to systemd 253 it also has another source.
//
//	/run   a b c c' d              the cursor is at c; c and c' have the same time
//	/var            a b c c' d e   a, b and c are skipped
//
// The monotonic time of one journald never decreases within a boot. So an entry of the system
// journal is a copy that was already sent if it is older than the cursor of the runtime journal.
// The cursors are enough to decide this, also after a restart.

// flushState tracks the copies of the entries up to the cursor of a source.
type flushState struct {
	ties     int  // entries that were returned with the cursor's monotonic time; 0 after a restart
	started  bool // an older copy was skipped
	skipped  int  // copies with the cursor's monotonic time that were skipped
	finished bool // the copy of the cursor's entry was skipped
}

// classifyFile records the role of a new file in a flush.
func (m *fileMerger) classifyFile(f *inputFile) {
	if m.scanner.runtime == "" {
		return
	}

	dir, name := filepath.Split(f.name)
	f.runtime = strings.HasPrefix(dir, m.scanner.runtime+"/")
	f.flushTarget = !f.runtime && strings.HasPrefix(name, "system")
	f.source.machine = filepath.Base(dir)
	f.source.persistent = f.source.persistent || !f.runtime
}

// listRuntimeSources returns the sources without files in /var. That includes stored cursors
// without any file, because a flush deletes the files of its source.
func (m *fileMerger) listRuntimeSources() []*source {
	var list []*source
	for _, s := range m.sources {
		if !s.persistent {
			list = append(list, s)
		}
	}
	return list
}

// skipFlushedCopy reports whether the loaded entry of f is a copy of an entry that was already
// returned. It must be called once for each entry, in order.
func (m *fileMerger) skipFlushedCopy(f *inputFile) bool {
	if !f.flushTarget {
		return false
	}

	for _, s := range m.runtimeSources {
		mayBeSameMachine := s.machine == "" || s.machine == f.source.machine
		if mayBeSameMachine && s.skipCopy(f.cursor) {
			return true
		}
	}
	return f.source.skipCopy(f.cursor)
}

// skipCopy reports whether p is a copy of an entry up to the cursor of s.
func (s *source) skipCopy(p entryCursor) bool {
	if !s.read || p.boot != s.last.boot || p.monotonic > s.last.monotonic {
		return false
	}

	state := &s.flush
	if p.monotonic < s.last.monotonic {
		state.started = true
		return true
	}

	// Entries that journald receives together have the same time, and the cursor can be in the
	// middle of them. They are skipped only if the copy of the cursor's entry is still ahead.
	mayBeTiedCopy := state.ties > 0 && p.source != s.last.source
	ahead := state.started || mayBeTiedCopy
	if !ahead || state.finished {
		return false
	}

	state.skipped++
	state.finished = p.hash == s.last.hash && state.skipped >= state.ties
	return true
}

// moveCursor records p as the last entry that was returned.
func (s *source) moveCursor(p entryCursor) {
	ties := 1
	if p.boot == s.last.boot && p.monotonic == s.last.monotonic {
		ties += s.flush.ties
	}

	s.last = p
	s.read = true
	s.flush = flushState{ties: ties}
}

// precedes reports whether the loaded entry of f comes before that of g. An entry of the runtime
// journal comes before its copy.
func (f *inputFile) precedes(g *inputFile) bool {
	a, b := &f.cursor, &g.cursor
	if f.runtime != g.runtime && a.source != b.source && a.boot == b.boot {
		if order := cmp.Compare(a.monotonic, b.monotonic); order != 0 {
			return order < 0
		}
		return f.runtime
	}
	return compareCursors(*a, *b) < 0
}
