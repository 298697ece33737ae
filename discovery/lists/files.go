package lists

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

	"github.com/divvy-collector/divvy/local"
	"github.com/divvy-collector/divvy/local/text"
)

// Files is the set-up of a discoverer for lists in files.
type Files struct {
	Paths []string      // or patterns, as in package filepath
	Every time.Duration // read all files this often in any case
}

// pollInterval is how often files are looked at for changes that nobody tells of:
// those on network file systems, and all where the kernel has no inotify instance
// left. It costs a call to the system for each file.
const pollInterval = 5 * time.Second

// Name returns the name of the mechanism.
func (*Files) Name() string { return "file" }

// NewDiscovererMetrics returns the metrics that Prometheus has for such files.
func (*Files) NewDiscovererMetrics(r prometheus.Registerer, _ sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return newFileMetrics(r)
}

// NewDiscoverer returns a discoverer that has not read anything yet.
func (f *Files) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	m, ok := opts.Metrics.(*fileMetrics)
	if !ok {
		panic(fmt.Sprintf("BUG: metrics of %T are not those of files", opts.Metrics))
	}
	return &fileDiscoverer{conf: *f, log: opts.Logger, metrics: m, files: map[string]*fileState{}}, nil
}

// A fileDiscoverer follows the files. Its fields are Run's own.
type fileDiscoverer struct {
	conf         Files
	log          *slog.Logger
	metrics      *fileMetrics
	files        map[string]*fileState // that were there at the last look, by path
	lastFullRead time.Time             // when all were read last
}

// A fileState is what is remembered of one.
type fileState struct {
	size     int64
	modified time.Time
	digest   uint64 // of the content whose groups were sent; 0: none were
	groups   int    // that were sent
	err      error  // why it could not be read; nil: it was
}

// Run sends the groups of all files, and those that change, until ctx is done.
func (r *fileDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	defer r.metrics.resetModTimes()
	scan := func() { r.scanFiles(ctx, up) }
	scan()
	local.Watch(ctx, local.Config{
		Patterns: r.conf.Paths, Every: min(r.conf.Every, pollInterval), Log: r.log,
		Fault: func(error) { r.metrics.watchErrors.Inc() },
	}, scan)
}

// scanFiles reads the files that have changed, sends their groups, and logs all that
// is wrong. It sends even if there is nothing to send: that ends the look.
func (r *fileDiscoverer) scanFiles(ctx context.Context, up chan<- []*targetgroup.Group) {
	start := time.Now()
	force := r.lastFullRead.IsZero() || start.Sub(r.lastFullRead) >= r.conf.Every
	if force {
		r.lastFullRead = start
	}
	groups := []*targetgroup.Group{}
	present := map[string]bool{}
	var empty []string // patterns that match nothing
	for _, pattern := range r.conf.Paths {
		paths, err := filepath.Glob(pattern)
		switch {
		case err != nil:
			r.log.Error("cannot look for target lists", "err", fmt.Errorf("pattern %s: %w", pattern, err))
		case len(paths) == 0:
			empty = append(empty, pattern)
		}
		for _, path := range paths {
			if !present[path] {
				present[path] = true
				groups = append(groups, r.readFile(path, force)...)
			}
		}
	}
	for _, pattern := range empty {
		if len(present) == 0 || !strings.ContainsAny(pattern, `*?[`) { // else the lists may all be of another kind
			r.log.Error("cannot find target list", "err", fmt.Errorf("no file matches %s", pattern))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(r.files)) {
		if !present[path] {
			groups = append(groups, makeEmptyGroups(path, 0, r.files[path].groups)...)
			delete(r.files, path)
			r.metrics.setModTime(path, time.Time{})
		}
	}
	r.metrics.scans.Observe(time.Since(start).Seconds())
	select {
	case up <- groups:
	case <-ctx.Done():
	}
}

// readFile returns the groups of a file whose content has changed, and empty ones for those that it has
// no more. Without again it reads only a file with another size or time.
func (r *fileDiscoverer) readFile(path string, force bool) []*targetgroup.Group {
	f := r.files[path]
	if f == nil {
		f = &fileState{}
		r.files[path] = f
	}
	info, err := os.Stat(path)
	if err == nil && !force && f.size == info.Size() && f.modified.Equal(info.ModTime()) {
		r.logReadError(path, f.err)
		return nil
	}
	var groups []*targetgroup.Group
	var content []byte
	if err == nil {
		f.size, f.modified = info.Size(), info.ModTime()
		content, err = text.ReadFile(path)
	}
	digest := xxhash.Sum64(content)
	if err == nil && digest != f.digest {
		isYAML := !strings.EqualFold(filepath.Ext(path), ".json")
		groups, err = parseGroups(content, isYAML, model.MetaLabelPrefix+"filepath", text.Printable(path))
	}
	f.err = err
	if err != nil {
		r.metrics.readErrors.Inc()
		r.logReadError(path, err)
		return nil
	}
	r.metrics.setModTime(path, info.ModTime())
	if digest == f.digest {
		return nil
	}
	before := f.groups
	f.groups, f.digest = len(groups), digest
	return append(groups, makeEmptyGroups(path, len(groups), before)...)
}

// logReadError logs why a file could not be read, if it could not.
func (r *fileDiscoverer) logReadError(path string, err error) {
	if err != nil {
		var pathErr *os.PathError
		if errors.As(err, &pathErr) {
			err = pathErr.Err // the path is named already
		}
		r.log.Error("cannot read target list; its last targets are kept", "err", fmt.Errorf("read %s: %w", text.Printable(path), err))
	}
}

// makeEmptyGroups returns empty groups in place of the from-th up to the to-th.
func makeEmptyGroups(path string, from, to int) (list []*targetgroup.Group) {
	for i := from; i < to; i++ {
		list = append(list, &targetgroup.Group{Source: formatSource(text.Printable(path), i)})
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
		readErrors:  prometheus.NewCounter(prometheus.CounterOpts{Name: "prometheus_sd_file_read_errors_total", Help: "The number of File-SD read errors."}),
		watchErrors: prometheus.NewCounter(prometheus.CounterOpts{Name: "prometheus_sd_file_watcher_errors_total", Help: "The number of File-SD errors caused by filesystem watch failures."}),
		scans: prometheus.NewSummary(prometheus.SummaryOpts{
			Name: "prometheus_sd_file_scan_duration_seconds", Help: "The duration of the File-SD scan in seconds.",
			Objectives: map[float64]float64{0.5: 0.05, 0.9: 0.01, 0.99: 0.001},
		}),
		modTimes: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "prometheus_sd_file_mtime_seconds", Help: "Timestamp (mtime) of files read by FileSD. Timestamp is set at read time.",
		}, []string{"filename"}),
	}
	m.MetricRegisterer = sd.NewMetricRegisterer(r, []prometheus.Collector{m.readErrors, m.watchErrors, m.scans, m.modTimes})
	return m
}

// Register registers the metrics.
func (m *fileMetrics) Register() error { return m.RegisterMetrics() }

// Unregister removes them.
func (m *fileMetrics) Unregister() { m.UnregisterMetrics() }

// setModTime notes when a file was written; zero: it is gone.
func (m *fileMetrics) setModTime(path string, at time.Time) {
	if path = text.Printable(path); at.IsZero() {
		m.modTimes.DeleteLabelValues(path)
		return
	}
	m.modTimes.WithLabelValues(path).Set(float64(at.Unix()))
}

// resetModTimes removes the times of all files.
func (m *fileMetrics) resetModTimes() { m.modTimes.Reset() }
