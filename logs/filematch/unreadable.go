package filematch

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// normalErrors mean that a path leads to no file, or that its file has just been removed.
var normalErrors = []error{fs.ErrNotExist, fs.ErrInvalid, syscall.ENOTDIR, syscall.ELOOP, syscall.ESRCH}

// recordError records a path that the current pattern cannot search, unless its files are not wanted.
func (l *searchLog) recordError(path string, err error) {
	if err == nil || slices.ContainsFunc(normalErrors, func(e error) bool { return errors.Is(err, e) }) {
		return
	}

	// The files of the directory are unknown, so the last part of the pattern stands for them.
	files := filepath.Join(path, filepath.Base(l.pattern))
	isExcluded := doublestar.PathMatchUnvalidated(l.exclude, path) || doublestar.PathMatchUnvalidated(l.exclude, files)
	// Each ext4 volume has this directory, which only root may read.
	if isExcluded || strings.Contains(path, "/lost+found") {
		return
	}

	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	reason := err.Error()
	if errors.Is(err, fs.ErrPermission) {
		reason += ": let the user that divvy runs as read it, for instance by its group, or exclude it"
	}

	if l.unreadable == nil {
		l.unreadable = map[string]string{}
	}
	l.unreadable[telemetry.Text(path)] = reason
}

// listLastingFaults returns the unreadable paths to report. A new directory may get its permissions
// just after a scan, so a path must fail twice, unless there is no file to read at all.
func (c Config) listLastingFaults(previous, current Found) []condition.Condition {
	switch {
	case len(current.Targets) > 0:
		return accounting.ConvertFaults(accounting.IntersectFaults(previous.Unreadable, current.Unreadable))
	case c.CallerReportsDenial && len(current.Denied) > 0:
		return nil
	}
	return accounting.ConvertFaults(current.Unreadable)
}

// describeUnmatched returns the source for a target whose pattern matches no file.
func describeUnmatched(t telemetry.Target) status.Source {
	return status.Source{
		Name:      telemetry.Text(t.Get(Path)),
		Skipped:   "the pattern matches no file",
		Labels:    t.MatchLabels(true, model.JobLabel),
		IsFile:    true,
		IsMissing: true,
	}
}

// FailingSources returns a source for each path that the last scan could not search.
func (f *Finder) FailingSources() (list []status.Source) {
	for path, reason := range f.Found().Unreadable {
		list = append(list, status.Source{Name: path, Err: reason})
	}
	return list
}
