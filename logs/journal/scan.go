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
	rescanInterval  = 30 * time.Second       // even if the modification times are unchanged
	mtimeResolution = 100 * time.Millisecond // two changes within it may have the same time
)

// A dirScanner finds the journal files in its roots, and in their subdirectories that are named
// after a machine ID.
type dirScanner struct {
	roots   []string
	runtime string // the root that journald flushes to another root; "": none
	machine string // ID of the machine to read; "": all

	scanned time.Time
	times   map[string]time.Time // modification time of each directory at the last scan
}

// isScanDue reports whether files may have been created, deleted or renamed.
func (s *dirScanner) isScanDue(now time.Time) bool {
	if now.Sub(s.scanned) >= rescanInterval || now.Before(s.scanned) {
		return true
	}

	for dir, modTime := range s.times {
		if !readModTime(dir).Equal(modTime) {
			return true
		}
	}
	return false
}

// readModTime returns the modification time of a directory, or zero if it is missing.
func readModTime(dir string) time.Time {
	info, err := os.Stat(dir)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// listFiles returns the paths of the journal files, and an error for each unreadable directory.
func (s *dirScanner) listFiles(now time.Time) (files []string, errs []error) {
	s.scanned = now
	s.times = map[string]time.Time{}

	var machineDirs []string
	for _, root := range s.roots {
		names, err := s.readDir(root, &files)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		machineDirs = append(machineDirs, names...)
	}

	own := func(dir string) bool { return filepath.Base(dir) == s.machine }
	if s.machine != "" && slices.ContainsFunc(machineDirs, own) {
		machineDirs = slices.DeleteFunc(machineDirs, func(dir string) bool { return !own(dir) })
	}

	for _, dir := range machineDirs {
		if _, err := s.readDir(dir, &files); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return files, errs
}

// readDir adds the journal files in dir to files, and returns the machine directories.
func (s *dirScanner) readDir(dir string, files *[]string) ([]string, error) {
	modTime := readModTime(dir)
	if s.scanned.Sub(modTime) < mtimeResolution {
		modTime = time.Unix(0, 1) // the next change may not show
	}
	s.times[dir] = modTime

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

// isJournal reports whether name is that of a journal file. A trailing "~" marks a file that was
// not closed properly and is no longer written.
func isJournal(name string) bool {
	return strings.HasSuffix(name, ".journal") || strings.HasSuffix(name, ".journal~")
}

// newDefaultScanner returns a scanner for the journal of this machine. If the machine ID is
// unreadable or has no files, as in a container, the files of all machines are read.
func newDefaultScanner() dirScanner {
	text, _ := os.ReadFile("/etc/machine-id")
	return newSystemScanner("/", strings.TrimSpace(string(text)))
}

// newSystemScanner returns a scanner for the persistent and the runtime journal below root.
func newSystemScanner(root, machine string) dirScanner {
	runtime := filepath.Join(root, "run/log/journal")
	return dirScanner{
		roots:   []string{filepath.Join(root, "var/log/journal"), runtime},
		runtime: runtime,
		machine: machine,
	}
}
