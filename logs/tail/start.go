package tail

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs/positions"
)

// importedPositions are the offsets of another collector, by path and then by labels. They apply
// to paths that divvy has never read.
type importedPositions map[string]map[string]string

// A startPolicy decides where reading starts in content that has no position.
type startPolicy struct {
	faults   *condition.Set
	logger   *slog.Logger
	settings *Settings
	store    *positionStore

	started  time.Time // of Run
	observed time.Time // a log that has been created before it is not new when it becomes a target
	imported importedPositions

	// awaited says why no file is read yet, or is nil. Any goroutine may load it.
	awaited atomic.Pointer[string]
}

// markStarted records the start of Run. The store must be open.
func (s *startPolicy) markStarted(now time.Time) {
	s.started = now
	s.observed = s.store.findLastActivity().Add(-discoveryLag)
}

// markObserved records the time of a poll that is at least discoveryLag ago. It ignores the zero time.
func (s *startPolicy) markObserved(at time.Time) {
	if !at.IsZero() {
		s.observed = at
	}
}

// findUnseenTime returns since when a log may have had files that divvy has not seen, in Unix ns.
func (s *startPolicy) findUnseenTime(l *log) int64 {
	if s.store.findLatest(l.path) != nil {
		return max(s.store.findReadTime(l.path), l.searched) - int64(clockStep)
	}
	return max(s.store.firstStart.UnixNano(), s.observed.UnixNano(), l.searched)
}

// importPositions reads Alloy's file in the directory of this component, or else the legacy file.
// That one is copied to the directory, so that it counts once. It stays, because other components
// may need it.
func (s *startPolicy) importPositions(dir string) {
	own := filepath.Join(dir, positions.AlloyName)
	name := own
	entries, err := positions.ReadAlloy(vfs.OS(), own)
	if errors.Is(err, fs.ErrNotExist) && s.settings.Legacy != "" {
		name = s.settings.Legacy
		entries, err = positions.ReadAlloy(vfs.OS(), name)
		isEmpty := err == nil && len(entries) == 0
		if (isEmpty || errors.Is(err, fs.ErrNotExist)) && len(s.store.byKey) == 0 {
			s.logger.Warn("the legacy positions file does not exist or has no positions, so none is imported", "path", name)
		}
	}

	// A host that never ran the other collector has no file. Once divvy has positions of its own, the
	// switch is over, and waiting would only stop the logs.
	isNamed := name != own && err != nil && !errors.Is(err, fs.ErrNotExist)
	if (isNamed || errors.Is(err, fs.ErrPermission)) && len(s.store.byKey) == 0 {
		s.awaitPositions(name, err)
		return
	}
	s.awaited.Store(nil)
	s.faults.Clear(condition.InputUnreadable, positions.AlloyName)

	if err == nil && name != own {
		err = positions.WriteAlloy(vfs.OS(), own, entries)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("cannot import positions; files may be read from their beginning", "path", name, "err", err)
		s.faults.Record(condition.Condition{
			Code:     condition.StorageFailing,
			Endpoint: name,
			Detail:   err.Error() + "; files may be read from their beginning",
		})
	}

	imported := importedPositions{}
	for _, e := range entries {
		if imported[e.Path] == nil {
			imported[e.Path] = map[string]string{}
		}
		imported[e.Path][e.Labels] = e.Value
	}
	s.imported = imported
}

func (s *startPolicy) awaitPositions(name string, err error) {
	text := fmt.Sprintf("no log is read until the positions can be imported: %v; "+
		"make %s readable, or remove it to send all logs again", err, name)
	if s.awaited.Swap(&text) == nil {
		s.logger.Warn("cannot import positions; no log is read until that succeeds", "path", name, "err", err)
	}
	s.faults.Raise(condition.Condition{Code: condition.InputUnreadable, Endpoint: positions.AlloyName, Detail: text})
}

func (s *startPolicy) isWaiting() bool { return s.awaited.Load() != nil }

// findValue returns the value for a path with the same labels or without any. If the labels have
// changed, it returns the lowest, so that no line is skipped.
func (imported importedPositions) findValue(path, labels string) (value string, ok bool) {
	for _, l := range []string{labels, "{}"} {
		if exact, isKnown := imported[path][l]; isKnown {
			return exact, true
		}
	}

	lowest := int64(0)
	for _, v := range imported[path] {
		n, err := strconv.ParseInt(v, 10, 64)
		isLower := err == nil && n < lowest
		if !ok || isLower {
			value = v
			lowest = n
			ok = true
		}
	}
	return value, ok
}

var errPosition = errors.New("its position in " + positions.AlloyName +
	" is not a number, and on_positions_file_error is " + Skip)

// findFirstLine returns the offset at which new content is first read.
func (s *startPolicy) findFirstLine(f *file) (int64, error) {
	if f.isRestarted || s.store.wasRead(f.path) {
		return 0, nil
	}

	fromEnd := s.settings.FromEnd && s.isOld(f) && !s.isRotatedUnseen(f)
	if value, ok := s.imported.findValue(f.path, f.log.labels); ok {
		off, err := strconv.ParseInt(value, 10, 64)
		switch {
		case err == nil && f.canStartAt(off):
			return max(off, 0), nil
		case err == nil: // the file has been replaced
			return 0, nil
		case s.settings.BadPosition == Skip:
			return 0, errPosition
		}
		fromEnd = s.settings.BadPosition == RestartFromEnd
	}

	if !fromEnd || f.compressed != nil {
		return 0, nil
	}
	return f.findLastLine(), nil
}

// isOld reports whether the content of f, which has no position, counts as older than the first start.
func (s *startPolicy) isOld(f *file) bool {
	first := s.store.firstStart
	hasChanged := f.modified >= first.UnixNano()

	switch {
	case hasChanged && s.store.isDamaged: // its position may be lost, and with it the start of its unread lines
		return false
	case f.birthTime != 0:
		return f.birthTime < first.UnixNano()
	}

	// The file system has no times of creation.
	isAtFirstStart := first.Equal(s.started) && f.opened.Sub(first) < discoveryLag
	return !hasChanged || isAtFirstStart
}

// isRotatedUnseen reports whether f is a rotated file of a known log, and has been written since
// that log was last read.
func (s *startPolicy) isRotatedUnseen(f *file) bool {
	base := trimRotation(f.path)
	return canRotateTo(base, f.path) && s.store.findLatest(base) != nil && f.modified >= s.store.findReadTime(base)
}

// canStartAt reports whether an imported offset fits the content of f. The offset of a compressed
// file is not checked.
func (f *file) canStartAt(off int64) bool {
	if f.compressed != nil {
		return true
	}
	return off > 0 && off <= f.size && f.endsLine(off)
}

func (f *file) endsLine(off int64) bool {
	before, err := readBefore(f.src, off)
	return err == nil && bytes.HasSuffix(before, f.chars.newline)
}

// findLastLine returns the offset after the last newline, or after the data if none is near.
func (f *file) findLastLine() int64 {
	unit := int64(len(f.chars.newline))
	end := min(f.size, (findDataEnd(f.src, 0, f.size)+unit-1)/unit*unit)

	b := make([]byte, min(end, bufferBytes))
	from := end - int64(len(b))
	n, _ := f.src.ReadAt(b, from)

	for at := n; at > 0; {
		at = bytes.LastIndex(b[:at], f.chars.newline)
		if at >= 0 && (from+int64(at))%unit == 0 {
			return from + int64(at) + unit
		}
	}

	if from > 0 {
		return end
	}
	return 0
}
