package logfarm

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// writeInterval is how often the steady flow goes on.
const writeInterval = 10 * time.Millisecond

// maxOpen is how many files are kept open.
const maxOpen = 1000

// A writer appends lines to files.
type writer struct {
	lines *templatePool

	mu      sync.Mutex
	paths   []string
	files   []*os.File // those that are kept open, the first ones
	written []int      // lines, of each file
	probes  int64
	buf     []byte
	paused  bool
}

// newWriter makes the files, each with one line, so that collectors know them.
func newWriter(c Config) (*writer, error) {
	lines, err := newTemplatePool(c.Kind)
	if err != nil {
		return nil, err
	}
	w := &writer{lines: lines, written: make([]int, c.Files)}
	for i := range c.Files {
		w.paths = append(w.paths, filepath.Join(c.Dir, fmt.Sprintf("app-%05d.log", i)))
	}
	return w, w.writeAll(1)
}

// countLines returns how many lines there are, and how many of them are probes.
func (w *writer) countLines() (lines, probes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.written {
		lines += int64(n)
	}
	return lines, w.probes
}

// writeAll appends n lines to each file.
func (w *writer) writeAll(n int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.paths {
		if err := w.appendLocked(i, n); err != nil {
			return err
		}
	}
	return nil
}

// appendLocked appends n lines to a file: all at once if there are many, else one by one,
// as programs do. w.mu is held.
func (w *writer) appendLocked(file, n int) error {
	f, err := w.openLocked(file)
	if err != nil {
		return fmt.Errorf("write lines: %w", err)
	}
	if file >= maxOpen {
		defer f.Close()
	}
	now := w.lines.formatTime(time.Now())
	w.buf = w.buf[:0]
	for i := range n {
		w.buf = w.lines.appendLine(w.buf, file, w.written[file], now)
		if isProbe(w.written[file]) {
			w.probes++
		}
		w.written[file]++
		if n < minBatchLines || i == n-1 {
			if _, err := f.Write(w.buf); err != nil {
				return fmt.Errorf("write lines: %w", err)
			}
			w.buf = w.buf[:0]
		}
	}
	return nil
}

// minBatchLines lines are written one by one.
const minBatchLines = 1000

// openLocked returns a file to append to. w.mu is held.
func (w *writer) openLocked(file int) (*os.File, error) {
	if file < len(w.files) {
		return w.files[file], nil
	}
	f, err := os.OpenFile(w.paths[file], os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil && file < maxOpen {
		w.files = append(w.files, f)
	}
	return f, err
}

// pause ends the flow.
func (w *writer) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = true
}

// writeAtRate writes so many lines a second, until it is paused, and returns only with an error.
func (w *writer) writeAtRate(rate int) error {
	start, done := time.Now(), 0
	for range time.Tick(writeInterval) {
		due := int(time.Since(start).Seconds() * float64(rate) / float64(len(w.paths)))
		if err := w.writeUnlessPaused(due - done); err != nil {
			return err
		}
		done = due
	}
	return nil
}

// writeUnlessPaused appends n lines to each file, unless the flow is paused.
func (w *writer) writeUnlessPaused(n int) error {
	w.mu.Lock()
	paused := w.paused
	w.mu.Unlock()
	if paused || n <= 0 {
		return nil
	}
	return w.writeAll(n)
}
