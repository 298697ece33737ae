package tail

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/telemetry"
)

// metrics collects the metrics of a Tailer. The first four descriptors below have Alloy's names and
// types, so that its dashboards work.
type metrics struct {
	logs         *logSet
	now          func() time.Time
	cutLines     prometheus.Counter
	rejections   prometheus.Counter
	droppedBytes prometheus.Counter
	deletedBytes prometheus.Gauge
}

const prefix = "loki_source_file_"

var (
	readBytes   = prometheus.NewDesc(prefix+"read_bytes_total", "Number of bytes read.", []string{"path"}, nil)
	fileBytes   = prometheus.NewDesc(prefix+"file_bytes_total", "Number of bytes total.", []string{"path"}, nil)
	readLines   = prometheus.NewDesc(prefix+"read_lines_total", "Number of lines read.", []string{"path"}, nil)
	filesActive = prometheus.NewDesc(prefix+"files_active_total", "Number of active files.", nil, nil)
	behindBytes = prometheus.NewDesc(prefix+"behind_bytes",
		"Bytes in files of the log that are not delivered yet.", []string{"path"}, nil)
	behindSeconds = prometheus.NewDesc(prefix+"behind_seconds",
		"How long the log has had undelivered bytes.", []string{"path"}, nil)
)

func newMetrics(set *logSet, now func() time.Time) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: prefix + name, Help: help})
	}

	return &metrics{
		logs:       set,
		now:        now,
		cutLines:   counter("cut_lines_total", "Pieces of lines that were longer than a mebibyte."),
		rejections: counter("refused_appends_total", "Number of batches that a receiver rejected. They are retried."),
		droppedBytes: counter("given_up_bytes_total",
			"Bytes of deleted files that were not read, because the files used too much disk space."),
		deletedBytes: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "deleted_bytes",
			Help: "Disk space used by deleted files that are still being read.",
		}),
	}
}

func (m *metrics) listCollectors() []prometheus.Collector {
	return []prometheus.Collector{m.cutLines, m.rejections, m.droppedBytes, m.deletedBytes}
}

// Losses returns the counter of bytes that were never read, by reason.
func (t *Tailer) Losses() map[string]prometheus.Collector {
	return map[string]prometheus.Collector{"deleted_files": t.metrics.droppedBytes}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{readBytes, fileBytes, readLines, filesActive, behindBytes, behindSeconds} {
		out <- d
	}
	for _, c := range m.listCollectors() {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector. It does not block on file I/O.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	active := 0
	for _, s := range m.logs.listStatus(m.now()) {
		path := telemetry.Text(s.Path)
		if s.Running {
			active++
		}
		if !s.Running && s.Lines == 0 {
			continue
		}

		gauge := func(d *prometheus.Desc, v float64) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, path)
		}
		gauge(readBytes, float64(s.Offset))
		gauge(fileBytes, float64(s.Size))
		gauge(behindBytes, float64(s.Behind))
		gauge(behindSeconds, s.BehindFor.Seconds())
		out <- prometheus.MustNewConstMetric(readLines, prometheus.CounterValue, float64(s.Lines), path)
	}

	out <- prometheus.MustNewConstMetric(filesActive, prometheus.GaugeValue, float64(active))
	for _, c := range m.listCollectors() {
		c.Collect(out)
	}
}

// A Status is the read progress of a log.
type Status struct {
	Path      string
	Labels    telemetry.Labels // of the first target that selects the path
	Running   bool             // a file is open
	Offset    int64            // in the latest file, up to which lines were delivered
	Size      int64            // of the latest file
	Lines     int64            // delivered since the start
	Behind    int64            // bytes not delivered yet, in all files
	BehindFor time.Duration    // how long Behind has been above zero
	Problem   string           // why the log is not read; empty if it is read or has no file
	OnPurpose bool             // Problem is intended and needs no action
	Missing   bool             // the path has no file
}

// Status returns the progress of each log, sorted by path. It does not block on file I/O.
func (t *Tailer) Status() []Status { return t.logs.listStatus(t.now()) }

// ListProblems returns the unintended problems of files, each prefixed with its path, and the
// number of all files. Unlike Status it does not allocate for healthy files.
func (t *Tailer) ListProblems() (problems []string, files int) { return t.logs.listProblems() }

// Fault returns the problem of all files: the sink rejects lines, or positions cannot be
// written. It is empty if there is none.
func (t *Tailer) Fault() string {
	if text := t.policy.awaited.Load(); text != nil {
		return *text
	}
	if text := t.reader.saveError.Load(); text != nil && t.forwarder.Problem() == "" {
		return "positions cannot be written, so lines may be sent twice after a restart: " + *text
	}
	return t.forwarder.Problem()
}
