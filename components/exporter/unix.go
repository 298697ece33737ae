package exporter

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors/version"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/exporters/node"
	"github.com/divvy-collector/divvy/metrics/textfile"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Unix is the kind prometheus.exporter.unix: the machine, as node_exporter tells it.
func Unix() component.Kind {
	return component.Of[unixArguments, Exports]("prometheus.exporter.unix", newUnix)
}

// A unix serves what node_exporter knows about the machine as a target. It has
// a collector textfile of its own, which takes files as people save them.
type unix struct {
	component.Condition // of the text files at the last scrape

	env    component.Env
	own    *prometheus.Registry // metrics about the exporter
	source atomic.Pointer[unixSource]
	odd    sync.Map // text files that were logged because node_exporter would refuse them
}

// A unixSource is what there is to serve.
type unixSource struct {
	node  *node.Node
	files textfile.Directory // "": none
	about bool               // whether scrapes of the exporter are counted
}

func newUnix(env component.Env, a unixArguments) (component.Instance[unixArguments], error) {
	e := &unix{env: env, own: prometheus.NewRegistry()}
	e.own.MustRegister(version.NewCollector("node_exporter"))
	e.Set(component.Healthy, "started")
	if err := e.Update(a); err != nil {
		return nil, err
	}
	export(env, "unix", "", nil)
	return e, nil
}

// Run has nothing to do: everything is read when it is asked for.
func (e *unix) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update serves with other settings from now on.
func (e *unix) Update(a unixArguments) error {
	s := a.settings()
	next := &unixSource{about: a.IncludeExporterMetrics}
	if i := slices.Index(s.Collectors, "textfile"); i >= 0 && a.Textfile.Directory != "" {
		next.files = textfile.Directory(a.Textfile.Directory)
		s.Collectors = slices.Delete(s.Collectors, i, i+1)
	}
	var err error
	if next.node, err = node.New(s, e.env.Log); err != nil {
		return err
	}
	e.source.Store(next)
	e.warn(a)
	return nil
}

// warn logs what has no effect, or not the one that was meant.
func (e *unix) warn(a unixArguments) {
	on := a.collectors()
	for _, name := range slices.Concat(a.Collectors.Set, a.Collectors.Enable, a.Collectors.Disable) {
		if !node.Has(name) {
			e.env.Log.Warn("there is no such collector on this system", "collector", name)
		}
	}
	var normal unixArguments
	normal.SetToDefault()
	now, before := reflect.ValueOf(a), reflect.ValueOf(normal)
	for i := range now.NumField() {
		name := now.Type().Field(i).Tag.Get("collector")
		if name != "" && !slices.Contains(on, name) && !reflect.DeepEqual(now.Field(i).Interface(), before.Field(i).Interface()) {
			e.env.Log.Warn("settings have no effect: the collector is off; add it to enable_collectors", "collector", name)
		}
	}
	if a.ProcFSPath != normal.ProcFSPath && a.RootFSPath == normal.RootFSPath && slices.Contains(on, "filesystem") {
		e.env.Log.Warn("procfs_path is set and rootfs_path is not: the host's file systems are looked for in this container")
	}
}

// Handler answers under /metrics.
func (e *unix) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, r *http.Request) {
		source := e.source.Load()
		machine := prometheus.NewRegistry()
		machine.MustRegister(guardedCollector{source.node.Within(timeToAnswer(r) * 4 / 5)})
		all := prometheus.Gatherers{e.own, machine}
		if source.files != "" {
			all = append(all, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return e.read(source.files) }))
		}
		h := promhttp.HandlerFor(reportPanics(r.Context(), all), promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, Registry: e.own})
		if source.about {
			h = promhttp.InstrumentMetricHandler(e.own, h)
		}
		h.ServeHTTP(w, r)
	})
	return mux
}

// read returns what is in the text files, and logs what is wrong with them, once.
func (e *unix) read(files textfile.Directory) ([]*dto.MetricFamily, error) {
	began := time.Now()
	families, err := files.Gather(func(file, why string) {
		if _, told := e.odd.LoadOrStore(file, why); !told {
			e.env.Log.Info("read a file that node_exporter would refuse", "file", file, "because", why)
		}
	})
	switch {
	case err == nil:
		e.Set(component.Healthy, "all files were read")
	case e.Fail(fmt.Errorf("some metrics are left out: %w", err)):
		e.env.Log.Warn("some metrics are left out", "err", err)
	}
	how := prometheus.NewRegistry()
	how.MustRegister(node.Took{Name: "textfile", Duration: time.Since(began), Failed: err != nil})
	more, err := how.Gather()
	return append(families, more...), err
}
