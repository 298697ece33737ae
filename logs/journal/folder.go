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
	lookAgain = 30 * time.Second       // after this long a folder is listed, whatever its time says
	coarse    = 100 * time.Millisecond // two changes within it may have the same time
)

// A folder finds journal files: those in its roots, and those in folders named after a
// machine in there.
type folder struct {
	roots   []string
	runtime string // the root that journald flushes to another root; "": none
	machine string // whose files are wanted; "": those of every machine

	looked time.Time
	times  map[string]time.Time // when each folder changed last, as of looked
}

// due reports whether files may have come, gone, or changed their names.
func (f *folder) due(now time.Time) bool {
	if now.Sub(f.looked) >= lookAgain || now.Before(f.looked) {
		return true
	}
	for dir, then := range f.times {
		if !modified(dir).Equal(then) {
			return true
		}
	}
	return false
}

// modified returns when a folder changed last; zero if it is not there.
func modified(dir string) time.Time {
	info, err := os.Stat(dir)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// list returns the journal files by name, and an error for each folder that cannot be read.
func (f *folder) list(now time.Time) (files []string, errs []error) {
	f.looked, f.times = now, map[string]time.Time{}
	var inside []string
	for _, root := range f.roots {
		names, err := f.read(root, &files)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		inside = append(inside, names...)
	}
	own := func(dir string) bool { return filepath.Base(dir) == f.machine }
	if f.machine != "" && slices.ContainsFunc(inside, own) {
		inside = slices.DeleteFunc(inside, func(dir string) bool { return !own(dir) })
	}
	for _, dir := range inside {
		if _, err := f.read(dir, &files); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return files, errs
}

// read adds the journal files in dir to files, and returns the folders of machines.
func (f *folder) read(dir string, files *[]string) ([]string, error) {
	then := modified(dir)
	if f.looked.Sub(then) < coarse {
		then = time.Unix(0, 1) // the next change may not show
	}
	f.times[dir] = then
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list journal files: %w", err)
	}
	var inside []string
	for _, e := range list {
		name := filepath.Join(dir, e.Name())
		if isJournal(name) {
			*files = append(*files, name)
		} else if _, err := parseID(e.Name()); err == nil {
			inside = append(inside, name)
		}
	}
	return inside, nil
}

// isJournal reports whether a file of that name is part of a journal. A "~" at the end
// means that it was not closed properly, and that nobody writes to it any more.
func isJournal(name string) bool {
	return strings.HasSuffix(name, ".journal") || strings.HasSuffix(name, ".journal~")
}

// standard returns the folder where systemd keeps the journal of this machine. Where the
// machine's ID cannot be read, or has no files, as in a container, those of all are read.
func standard() folder {
	text, _ := os.ReadFile("/etc/machine-id")
	return newSystemFolder("/", strings.TrimSpace(string(text)))
}

// newSystemFolder returns the persistent and the runtime journal of the file system at root.
func newSystemFolder(root, machine string) folder {
	runtime := filepath.Join(root, "run/log/journal")
	return folder{roots: []string{filepath.Join(root, "var/log/journal"), runtime}, runtime: runtime, machine: machine}
}
