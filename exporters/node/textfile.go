package node

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/charset"
)

// The code in textfile*.go reads metrics from files, like the textfile collector of the Prometheus
// node_exporter: a batch job writes its metrics to a file, and the next scrape reads them.
//
// An invalid file is skipped and reported; the other files are not affected.

// A TextfileDirectory gathers the metrics of its *.prom files. It may be a filepath.Glob pattern that
// matches several directories. It is safe for concurrent use.
type TextfileDirectory string

// Gather returns the metrics in the files, along with metrics for their modification times and for
// whether any file was invalid. The error describes the invalid files. warn is called, with the
// reason, for each file that is read although node_exporter would reject it.
func (d TextfileDirectory) Gather(warn func(file, why string)) ([]*dto.MetricFamily, error) {
	paths, err := filepath.Glob(filepath.Join(string(d), "*.prom"))
	errs := []error{err}
	if dirs, _ := filepath.Glob(string(d)); len(dirs) == 0 {
		errs = append(errs, fmt.Errorf("there is no directory %s", charset.Printable(string(d))))
	}

	registry := prometheus.NewRegistry()
	times := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "node_textfile_mtime_seconds",
		Help: "When the file was written, Unix seconds.",
	}, []string{"file"})
	failed := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "node_textfile_scrape_error",
		Help: "1 if a file could not be used, else 0.",
	})
	registry.MustRegister(times, failed)

	var files []parsedFile
	for _, path := range paths {
		name := charset.Printable(path)
		families, mtime, err := readFile(path, warn)
		if err != nil {
			errs = append(errs, fmt.Errorf("read metrics from %s: %w", name, err))
			continue
		}
		times.WithLabelValues(name).Set(mtime)
		files = append(files, parsedFile{name, families})
	}
	errs = append(errs, mergeFiles(files)...)

	var all prometheus.Gatherers
	for _, f := range files {
		all = append(all, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return f.families, nil }))
	}
	families, err := all.Gather() // a metric that has two types is an error
	errs = append(errs, err)

	if errors.Join(errs...) != nil {
		failed.Set(1)
	}
	own, err := registry.Gather()
	return slices.Concat(families, own), errors.Join(append(errs, err)...)
}

// trailingBlanks matches blanks at the ends of lines, which the parser rejects.
var trailingBlanks = regexp.MustCompile(`(?m)[ \t]+$`)

// readFile returns the metrics of a file, and when it was written. It reads files as
// scripts and Windows write them: without a newline at the end, with CR LF, with a
// byte-order mark or in UTF-16.
func readFile(name string, warn func(file, why string)) (families []*dto.MetricFamily, mtime float64, err error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, 0, err
	}
	content, err := charset.ReadFile(name)
	if err != nil {
		return nil, 0, err
	}

	if why := charset.Odd(content); why != "" {
		warn(name, why)
	}
	content, err = charset.Decode(content)
	if err != nil {
		return nil, 0, err
	}

	parser := expfmt.NewTextParser(model.UTF8Validation)
	content = trailingBlanks.ReplaceAll(charset.Lines(content), nil)
	byName, err := parser.TextToMetricFamilies(bytes.NewReader(content))
	if err != nil {
		return nil, 0, err
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		family := byName[name]
		if slices.ContainsFunc(family.Metric, func(m *dto.Metric) bool { return m.TimestampMs != nil }) {
			return nil, 0, fmt.Errorf("%s has a timestamp: remove it, because samples get the time of the scrape",
				family.GetName())
		}
		families = append(families, family)
	}
	return families, float64(info.ModTime().UnixMilli()) / 1000, nil
}
