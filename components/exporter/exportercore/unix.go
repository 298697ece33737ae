package exportercore

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors/version"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/exporters/node"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Unix returns the component type prometheus.exporter.unix, which exposes the host metrics of
// node_exporter.
func Unix() component.Kind {
	return component.Of[UnixArguments, Exports]("prometheus.exporter.unix", newUnix).
		As(accounting.RoleExporter, component.OnlyReads)
}

// A unixExporter serves the metrics of node_exporter. It has its own textfile collector, which is
// more tolerant of hand-edited files.
type unixExporter struct {
	component.Condition // the state of the text files at the last scrape

	env         component.Env
	selfMetrics *prometheus.Registry // metrics about the exporter
	source      atomic.Pointer[unixSource]
	loggedFiles sync.Map // text files already logged because node_exporter would reject them
}

// A unixSource holds the collectors for one set of arguments.
type unixSource struct {
	node         *node.Node
	files        node.TextfileDirectory // "": none
	countScrapes bool                   // whether scrapes of the exporter are counted
}

func newUnix(env component.Env, a UnixArguments) (component.Instance[UnixArguments], error) {
	e := &unixExporter{env: env, selfMetrics: prometheus.NewRegistry()}
	e.selfMetrics.MustRegister(version.NewCollector("node_exporter"))
	e.Set(component.Healthy, "started")
	if err := e.Update(a); err != nil {
		return nil, err
	}
	ExportTargets(env, "unix", "", nil)
	return e, nil
}

// Run only waits for ctx, because metrics are collected during scrapes.
func (e *unixExporter) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update applies new settings to later scrapes.
func (e *unixExporter) Update(a UnixArguments) error {
	// Many hosts have no udev, which node_exporter logs as an error. Any directory without udev's
	// files gives the same metrics.
	if _, err := os.Stat(a.UdevDataPath); err != nil && slices.Contains(a.listCollectors(), "diskstats") {
		e.env.Log.Info("disks lack the labels from udev", "err", err)
		a.UdevDataPath = a.SysFSPath
	}

	s := a.BuildSettings()
	next := &unixSource{countScrapes: a.IncludeExporterMetrics}
	if i := slices.Index(s.Collectors, "textfile"); i >= 0 && a.Textfile.Directory != "" {
		next.files = node.TextfileDirectory(a.Textfile.Directory)
		s.Collectors = slices.Delete(s.Collectors, i, i+1)
	}

	var err error
	if next.node, err = node.New(s, e.env.Log); err != nil {
		return err
	}

	e.watchCollectors(next.node, a.Collectors)
	e.source.Store(next)
	e.warnAboutArguments(a)
	return nil
}

// watchCollectors reports the collectors that the arguments name, and that are unknown or fail. The
// default collectors are left out, because some of them fail on most machines.
func (e *unixExporter) watchCollectors(n *node.Node, lists CollectorLists) {
	named := lists.ListEnabled("")
	unknown := map[string]string{}
	for _, name := range named {
		if !node.Has(name) {
			unknown["collector "+name] = "there is no such collector on this system"
		}
	}

	conditions := e.env.Flow.Ledger().Conditions()
	conditions.Replace(condition.InputInvalid, accounting.ConvertFaults(unknown))
	conditions.Replace(condition.InputUnreadable, nil)

	n.OnResult = func(name string, err error) {
		switch {
		case !slices.Contains(named, name):
		case err == nil:
			conditions.Clear(condition.InputUnreadable, "collector "+name)
		default: // it expires, because the scrapes may move to another node
			conditions.Record(condition.Condition{Code: condition.InputUnreadable, Endpoint: "collector " + name, Detail: err.Error()})
		}
	}
}

// warnAboutArguments logs arguments that have no effect or probably an unintended one.
func (e *unixExporter) warnAboutArguments(a UnixArguments) {
	enabled := a.listCollectors()
	for _, name := range slices.Concat(a.Collectors.Set, a.Collectors.Enable, a.Collectors.Disable) {
		if !node.Has(name) {
			e.env.Log.Warn("there is no such collector on this system", "collector", name)
		}
	}

	var defaults UnixArguments
	defaults.SetToDefault()
	actualFields := reflect.ValueOf(a)
	defaultFields := reflect.ValueOf(defaults)
	for i := range actualFields.NumField() {
		name := actualFields.Type().Field(i).Tag.Get("collector")
		isOff := name != "" && !slices.Contains(enabled, name)
		if isOff && !reflect.DeepEqual(actualFields.Field(i).Interface(), defaultFields.Field(i).Interface()) {
			e.env.Log.Warn("settings have no effect: the collector is off; add it to enable_collectors", "collector", name)
		}
	}

	if a.ProcFSPath != defaults.ProcFSPath && a.RootFSPath == defaults.RootFSPath && slices.Contains(enabled, "filesystem") {
		e.env.Log.Warn("procfs_path is set and rootfs_path is not: the host's file systems are looked for in this container")
	}
}

// Handler serves /metrics.
func (e *unixExporter) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, r *http.Request) {
		source := e.source.Load()
		machine := prometheus.NewRegistry()
		machine.MustRegister(guardedCollector{source.node.Within(ParseScrapeTimeout(r) * 4 / 5)})
		all := prometheus.Gatherers{e.selfMetrics, machine}
		if source.files != "" {
			all = append(all, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return e.readTextFiles(source.files) }))
		}

		h := promhttp.HandlerFor(reportPanics(r.Context(), all), promhttp.HandlerOpts{
			ErrorHandling: promhttp.ContinueOnError,
			Registry:      e.selfMetrics,
		})
		if source.countScrapes {
			h = promhttp.InstrumentMetricHandler(e.selfMetrics, h)
		}
		h.ServeHTTP(w, r)
	})
	return mux
}

// readTextFiles returns the metrics in the text files, and logs each problem once.
func (e *unixExporter) readTextFiles(files node.TextfileDirectory) ([]*dto.MetricFamily, error) {
	started := time.Now()
	families, err := files.Gather(func(file, reason string) {
		if _, logged := e.loggedFiles.LoadOrStore(file, reason); !logged {
			e.env.Log.Info("read a file that node_exporter would reject", "file", file, "because", reason)
		}
	})

	switch {
	case err == nil:
		e.Set(component.Healthy, "all files were read")
	case e.Fail(fmt.Errorf("some metrics are left out: %w", err)):
		e.env.Log.Warn("some metrics are left out", "err", err)
	}

	stats := prometheus.NewRegistry()
	stats.MustRegister(node.Took{Name: "textfile", Duration: time.Since(started), Failed: err != nil})
	statsFamilies, err := stats.Gather()
	return append(families, statsFamilies...), err
}
