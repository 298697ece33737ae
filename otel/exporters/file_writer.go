package exporters

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// A fileWriter appends frames to files. It keeps no file open, so other processes may move or
// delete them.
type fileWriter struct {
	rotation *rotationConfig // may be nil
}

// appendFrame writes a frame whole or not at all.
func (w fileWriter) appendFrame(name string, frame []byte) error {
	f, info, err := openLocked(name)
	if err != nil {
		return err
	}
	defer f.Close()

	size := info.Size()
	canRotate := w.rotation != nil && size > 0 && info.Mode().IsRegular()
	if canRotate && w.rotation.exceedsLimit(size+int64(len(frame))) {
		if err := w.rotation.rotateFile(name, time.Now()); err != nil {
			return fmt.Errorf("rotate %s: %w", name, err)
		}
		return w.appendFrame(name, frame)
	}

	if _, err := f.Write(frame); err != nil {
		_ = f.Truncate(size)
		return err
	}
	return f.Close()
}

// openLocked opens a file for appending. The lock excludes the exporters of other signals, and
// the one that a reload replaces.
func openLocked(name string) (*os.File, fs.FileInfo, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return nil, nil, err
	}

	for {
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o644)
		if err != nil {
			return nil, nil, err
		}
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX) // not every file system has locks

		opened, err := f.Stat()
		if err != nil {
			return nil, nil, errors.Join(err, f.Close())
		}
		if current, _ := os.Stat(name); !opened.Mode().IsRegular() || os.SameFile(opened, current) {
			return f, opened, nil
		}
		_ = f.Close() // it was rotated meanwhile
	}
}

// exceedsLimit reports whether a file of size bytes is larger than max_megabytes allows.
func (r *rotationConfig) exceedsLimit(size int64) bool {
	return (size-1)>>20 >= int64(cmp.Or(r.MaxMegabytes, defaultMegabytes))
}

// backupLayout is the part of a backup's name before the extension.
const backupLayout = "-2006-01-02T15-04-05.000-size"

// rotateFile renames a file to a backup, and deletes the backups beyond the limits.
func (r *rotationConfig) rotateFile(name string, now time.Time) error {
	if !r.LocalTime {
		now = now.UTC()
	}

	extension := filepath.Ext(name)
	nameBackup := func(t time.Time) string {
		return strings.TrimSuffix(name, extension) + t.Format(backupLayout) + extension
	}

	// The name of the new backup must be unique, and must sort last.
	backups, err := listBackups(name, now.Location())
	if err != nil {
		return err
	}
	if n := len(backups); n > 0 && now.Sub(backups[n-1]) < time.Millisecond {
		now = backups[n-1].Add(time.Millisecond)
	}

	if err := os.Rename(name, nameBackup(now)); err != nil {
		return err
	}

	for i, t := range backups {
		isSurplus := r.MaxBackups > 0 && len(backups)-i >= r.MaxBackups
		isExpired := r.MaxDays > 0 && now.Sub(t).Hours()/24 > float64(r.MaxDays)
		if isSurplus || isExpired {
			_ = os.Remove(nameBackup(t)) // the next rotation retries
		}
	}
	return nil
}

// listBackups returns the times in the names of a file's backups, the oldest first.
func listBackups(name string, zone *time.Location) (times []time.Time, err error) {
	extension := filepath.Ext(name)
	entries, err := os.ReadDir(filepath.Dir(name))
	for _, e := range entries {
		rest, hasStem := strings.CutPrefix(e.Name(), strings.TrimSuffix(filepath.Base(name), extension))
		stamp, hasExtension := strings.CutSuffix(rest, extension)
		if t, err := time.ParseInLocation(backupLayout, stamp, zone); hasStem && hasExtension && err == nil {
			times = append(times, t)
		}
	}
	return times, err
}
