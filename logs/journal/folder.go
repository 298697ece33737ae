package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	rescanInterval  = 30 * time.Second       // after this long a folder is listed, whatever its time says
	mtimeResolution = 100 * time.Millisecond // two changes within it may have the same time
)

// A dirScanner finds journal files: those in its roots, and those in folders named after a
// machine in there.
type dirScanner struct {
	roots   []string
	runtime string // the root that journald flushes to another root; "": none
	machine string // whose files are wanted; "": those of every machine

	scanned time.Time
	times   map[string]time.Time // when each folder changed last, as of looked
}

// isScanDue reports whether files may have come, gone, or changed their names.
func (f *dirScanner) isScanDue(now time.Time) bool {
	if now.Sub(f.scanned) >= rescanInterval || now.Before(f.scanned) {
		return true
	}
	for dir, modTime := range f.times {
		if !readModTime(dir).Equal(modTime) {
			return true
		}
	}
	return false
}

// readModTime returns when a folder changed last; zero if it is not there.
func readModTime(dir string) time.Time {
	info, err := os.Stat(dir)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// listFiles returns the journal files by name, and an error for each folder that cannot be read.
func (f *dirScanner) listFiles(now time.Time) (files []string, errs []error) {
	f.scanned, f.times = now, map[string]time.Time{}
	var machineDirs []string
	for _, root := range f.roots {
		names, err := f.readDir(root, &files)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		machineDirs = append(machineDirs, names...)
	}
	own := func(dir string) bool { return filepath.Base(dir) == f.machine }
	if f.machine != "" && slices.ContainsFunc(machineDirs, own) {
		machineDirs = slices.DeleteFunc(machineDirs, func(dir string) bool { return !own(dir) })
	}
	for _, dir := range machineDirs {
		if _, err := f.readDir(dir, &files); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return files, errs
}

// readDir adds the journal files in dir to files, and returns the folders of machines.
func (f *dirScanner) readDir(dir string, files *[]string) ([]string, error) {
	modTime := readModTime(dir)
	if f.scanned.Sub(modTime) < mtimeResolution {
		modTime = time.Unix(0, 1) // the next change may not show
	}
	f.times[dir] = modTime
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list journal files: %w", err)
	}
	var machineDirs []string
	for _, e := range list {
		name := filepath.Join(dir, e.Name())
		if isJournal(name) {
			*files = append(*files, name)
		} else if _, err := parseID(e.Name()); err == nil {
			machineDirs = append(machineDirs, name)
		}
	}
	return machineDirs, nil
}

// isJournal reports whether a file of that name is part of a journal. A "~" at the end
// means that it was not closed properly, and that nobody writes to it any more.
func isJournal(name string) bool {
	return strings.HasSuffix(name, ".journal") || strings.HasSuffix(name, ".journal~")
}

// newDefaultScanner returns the folder where systemd keeps the journal of this machine. Where the
// machine's ID cannot be read, or has no files, as in a container, those of all are read.
func newDefaultScanner() dirScanner {
	text, _ := os.ReadFile("/etc/machine-id")
	return newSystemScanner("/", strings.TrimSpace(string(text)))
}

// newSystemScanner returns the persistent and the runtime journal of the file system at root.
func newSystemScanner(root, machine string) dirScanner {
	runtime := filepath.Join(root, "run/log/journal")
	return dirScanner{roots: []string{filepath.Join(root, "var/log/journal"), runtime}, runtime: runtime, machine: machine}
}
