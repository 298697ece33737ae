package logfarm

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// writeInterval is the period of writeAtRate.
const writeInterval = 10 * time.Millisecond

// maxOpen is how many files are kept open.
const maxOpen = 1000

// A writer appends lines to files.
type writer struct {
	lines *templatePool

	mu      sync.Mutex
	paths   []string
	files   []*os.File // the first maxOpen files, which stay open
	written []int      // number of lines in each file
	probes  int64
	buf     []byte
	paused  bool
}

// newWriter creates the files with one line each, so that collectors start tailing them.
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

// appendLocked appends n lines to a file: in one write if there are many, otherwise one by one, as
// applications do. The caller must hold mu.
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

// minBatchLines is the smallest number of lines that is appended in a single write.
const minBatchLines = 1000

// openLocked returns a file to append to. The caller must hold mu.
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

// pause stops the writes of writeAtRate.
func (w *writer) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = true
}

// writeAtRate writes rate lines per second until the writer is paused. It returns only on error.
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

// writeUnlessPaused appends n lines to each file, unless the writer is paused.
func (w *writer) writeUnlessPaused(n int) error {
	w.mu.Lock()
	paused := w.paused
	w.mu.Unlock()
	if paused || n <= 0 {
		return nil
	}
	return w.writeAll(n)
}
