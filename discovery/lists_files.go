package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/discovery/sdguard"
)

// Files configures a discoverer for target lists in files.
type Files struct {
	Paths []string      // paths or patterns, as in package filepath
	Every time.Duration // interval at which all files are read, even if unchanged
}

// pollInterval is how often files are checked for changes that raise no notification, as on network
// file systems or when the kernel has no inotify instance left. A poll costs one system call per
// file.
const pollInterval = 5 * time.Second

// Name returns the name of the mechanism.
func (*Files) Name() string { return "file" }

// NewDiscovererMetrics returns the metrics of Prometheus' file discovery.
func (*Files) NewDiscovererMetrics(r prometheus.Registerer, _ sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return newFileMetrics(r)
}

// NewDiscoverer returns a discoverer without reading any file.
func (f *Files) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	m, ok := opts.Metrics.(*fileMetrics)
	if !ok {
		panic(fmt.Sprintf("BUG: metrics of %T are not those of files", opts.Metrics))
	}
	return &fileDiscoverer{conf: *f, log: opts.Logger, metrics: m, files: map[string]*fileState{}}, nil
}

// A fileDiscoverer watches the files. Only Run accesses its fields.
type fileDiscoverer struct {
	conf         Files
	log          *slog.Logger
	metrics      *fileMetrics
	files        map[string]*fileState // files found by the last scan, by path
	lastFullRead time.Time
}

// A fileState is the result of the last read of a file.
type fileState struct {
	size     int64
	modified time.Time
	digest   uint64   // hash of the content whose groups were sent; 0 if none were
	groups   int      // number of groups in that content
	skipped  []string // its entries that were left out
	err      error    // error of the last read
}

// Run sends the groups of all files, then those of changed files, until ctx is done.
func (d *fileDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	defer d.metrics.resetModTimes()

	scan := func() { d.scanFiles(ctx, up) }
	scan()
	filewatch.Watch(ctx, filewatch.Config{
		Patterns: d.conf.Paths,
		Every:    min(d.conf.Every, pollInterval),
		Log:      d.log,
		Fault:    func(error) { d.metrics.watchErrors.Inc() },
	}, scan)
}

// scanFiles reads the changed files, sends their groups and logs all errors. It sends even an empty
// batch, because that marks the end of the attempt.
func (d *fileDiscoverer) scanFiles(ctx context.Context, up chan<- []*targetgroup.Group) {
	start := time.Now()
	force := d.lastFullRead.IsZero() || start.Sub(d.lastFullRead) >= d.conf.Every
	if force {
		d.lastFullRead = start
	}

	groups := []*targetgroup.Group{}
	present := map[string]bool{}
	var empty []string // patterns without a match
	for _, pattern := range d.conf.Paths {
		paths, err := filepath.Glob(pattern)
		switch {
		case err != nil:
			d.log.Error("cannot search for target lists", "err", fmt.Errorf("pattern %s: %w", pattern, err))
		case len(paths) == 0:
			empty = append(empty, pattern)
		}
		for _, path := range paths {
			if !present[path] {
				present[path] = true
				groups = append(groups, d.readFile(path, force)...)
				sdguard.LogSkipped(d.log, slog.LevelError, charset.Printable(path), d.files[path].skipped)
			}
		}
	}

	for _, pattern := range empty {
		if err := findDeniedPath(pattern); err != nil {
			d.log.Error("cannot search for target lists", "err", fmt.Errorf("pattern %s: %w", pattern, err))
			continue
		}

		// A wildcard may match nothing because the lists all have another extension.
		if len(present) == 0 || !strings.ContainsAny(pattern, `*?[`) {
			d.log.Error("cannot find target list", "err", fmt.Errorf("no file matches %s", pattern))
		}
	}

	for _, path := range slices.Sorted(maps.Keys(d.files)) {
		if !present[path] {
			groups = append(groups, makeEmptyGroups(path, 0, d.files[path].groups)...)
			delete(d.files, path)
			d.metrics.setModTime(path, time.Time{})
		}
	}

	d.metrics.scans.Observe(time.Since(start).Seconds())
	select {
	case up <- groups:
	case <-ctx.Done():
	}
}

// findDeniedPath returns the permission error that keeps a pattern from matching, or nil.
// filepath.Glob ignores such errors.
func findDeniedPath(pattern string) error {
	if _, err := os.Lstat(pattern); errors.Is(err, os.ErrPermission) {
		return err
	}
	if !strings.ContainsAny(pattern, `*?[`) {
		return nil
	}

	parent := filepath.Dir(pattern)
	dirs, _ := filepath.Glob(parent) // the caller has reported a malformed pattern
	if len(dirs) == 0 && parent != pattern {
		return findDeniedPath(parent)
	}

	for _, dir := range dirs {
		if _, err := os.ReadDir(dir); errors.Is(err, os.ErrPermission) {
			return err
		}
	}
	return nil
}

// readFile returns the groups of a file whose content has changed, plus an empty group for each
// removed one. Unless force is set, it skips a file with unchanged size and modification time.
func (d *fileDiscoverer) readFile(path string, force bool) []*targetgroup.Group {
	f := d.files[path]
	if f == nil {
		f = &fileState{}
		d.files[path] = f
	}

	info, err := os.Stat(path)
	isUnchanged := err == nil && f.size == info.Size() && f.modified.Equal(info.ModTime())
	if isUnchanged && !force {
		d.logReadError(path, f.err)
		return nil
	}

	var list parsedList
	var content []byte
	if err == nil {
		f.size = info.Size()
		f.modified = info.ModTime()
		content, err = charset.ReadFile(path)
	}

	digest := xxhash.Sum64(content)
	if err == nil && digest != f.digest {
		isYAML := !strings.EqualFold(filepath.Ext(path), ".json")
		list, err = parseList(content, isYAML, model.MetaLabelPrefix+"filepath", charset.Printable(path))
	}

	f.err = err
	if err != nil {
		d.metrics.readErrors.Inc()
		d.logReadError(path, err)
		return nil
	}

	d.metrics.setModTime(path, info.ModTime())
	if digest == f.digest {
		return nil
	}

	before := f.groups
	f.groups = list.length
	f.skipped = list.skipped
	f.digest = digest
	return append(list.groups, makeEmptyGroups(path, list.length, before)...)
}

// logReadError logs err unless it is nil.
func (d *fileDiscoverer) logReadError(path string, err error) {
	if err == nil {
		return
	}

	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		err = pathErr.Err // the message already includes the path
	}
	err = fmt.Errorf("read %s: %w", charset.Printable(path), err)
	d.log.Error("cannot read target list; its last targets are kept", "err", err)
}

// makeEmptyGroups returns empty groups that remove the file's groups with indexes in [from, to).
func makeEmptyGroups(path string, from, to int) (list []*targetgroup.Group) {
	for i := from; i < to; i++ {
		list = append(list, &targetgroup.Group{Source: formatSource(charset.Printable(path), i)})
	}
	return list
}

// fileMetrics are the metrics of one discovery component.
type fileMetrics struct {
	sd.MetricRegisterer
	readErrors, watchErrors prometheus.Counter
	scans                   prometheus.Summary
	modTimes                *prometheus.GaugeVec
}

func newFileMetrics(r prometheus.Registerer) *fileMetrics {
	m := &fileMetrics{
		readErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "prometheus_sd_file_read_errors_total",
			Help: "The number of File-SD read errors.",
		}),
		watchErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "prometheus_sd_file_watcher_errors_total",
			Help: "The number of File-SD errors caused by filesystem watch failures.",
		}),
		scans: prometheus.NewSummary(prometheus.SummaryOpts{
			Name:       "prometheus_sd_file_scan_duration_seconds",
			Help:       "The duration of the File-SD scan in seconds.",
			Objectives: map[float64]float64{0.5: 0.05, 0.9: 0.01, 0.99: 0.001},
		}),
		modTimes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "prometheus_sd_file_mtime_seconds",
			Help: "Timestamp (mtime) of files read by FileSD. Timestamp is set at read time.",
		}, []string{"filename"}),
	}

	collectors := []prometheus.Collector{m.readErrors, m.watchErrors, m.scans, m.modTimes}
	m.MetricRegisterer = sd.NewMetricRegisterer(r, collectors)
	return m
}

// Register registers the metrics.
func (m *fileMetrics) Register() error { return m.RegisterMetrics() }

// Unregister unregisters the metrics.
func (m *fileMetrics) Unregister() { m.UnregisterMetrics() }

// setModTime exports the modification time of a file. A zero time deletes the series.
func (m *fileMetrics) setModTime(path string, at time.Time) {
	path = charset.Printable(path)
	if at.IsZero() {
		m.modTimes.DeleteLabelValues(path)
		return
	}
	m.modTimes.WithLabelValues(path).Set(float64(at.Unix()))
}

func (m *fileMetrics) resetModTimes() { m.modTimes.Reset() }
