package exporter

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// The target has an in-memory address and the labels that dashboards expect.
func TestExporterExportsOneTarget(t *testing.T) {
	t.Setenv("HOSTNAME", "here")
	want := map[string]string{
		"__address__":           "divvy.internal:12345",
		"__scheme__":            "http",
		"__metrics_path__":      "/api/v0/component/prometheus.exporter.self.a/metrics",
		"__meta_component_name": "prometheus.exporter.self",
		"__meta_component_id":   "prometheus.exporter.self.a",
		"job":                   "integrations/self",
		"instance":              "here",
	}
	if diff := cmp.Diff([]map[string]string{want}, startExporter(t, Self(), ``).targets); diff != "" {
		t.Error(diff)
	}
}

// The user's labels do not override the exporter's.
func TestExporterExportsSeveralTargets(t *testing.T) {
	e := startExporter(t, exportercore.NewKind("many", func(env component.Env, _ component.None) (*exportercore.Source, error) {
		return &exportercore.Source{Instance: env.ID, Targets: []exportercore.Target{{
			Name:   "one",
			Labels: map[string]string{"job": "mine", "team": "a"},
			Params: map[string]string{"target": "x:1", "module": ""},
		}}}, nil
	}), ``)
	got := e.targets[0]
	for name, want := range map[string]string{
		"job": "integrations/many/one", "instance": "prometheus.exporter.many.a", "team": "a", "__param_target": "x:1", "__param_module": "",
	} {
		if got[name] != want {
			t.Errorf("%s is %q; want %q", name, got[name], want)
		}
	}
}

type numberedArguments struct {
	N int `alloy:"n,attr"`
}

// A source runs only after the previous one has finished its scrapes and stopped.
func TestSourcesRunOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var events []string
		record := func(format string, a ...any) {
			mu.Lock()
			defer mu.Unlock()
			events = append(events, fmt.Sprintf(format, a...))
		}
		release := make(chan struct{})
		e := startExporter(t, exportercore.NewKind("test", func(_ component.Env, a numberedArguments) (*exportercore.Source, error) {
			return &exportercore.Source{
				Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
					if a.N == 1 {
						<-release
					}
					record("%d answers", a.N)
				}),
				Run: func(ctx context.Context) {
					record("%d starts", a.N)
					<-ctx.Done()
					record("%d ends", a.N)
				},
			}, nil
		}), `n = 1`)
		synctest.Wait()
		go e.get("")
		synctest.Wait()
		e.update(`n = 2`)
		e.update(`n = 3`)
		e.get("")
		synctest.Wait()
		close(release)
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		want := []string{"1 starts", "3 answers", "1 answers", "1 ends", "2 starts", "2 ends", "3 starts"}
		if !slices.Equal(events, want) {
			t.Errorf("got %q\nwant %q", events, want)
		}
	})
}

func TestHungSourceTimesOutAndBoundsGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		release := make(chan struct{})
		e := startExporter(t, exportercore.NewKind("test", func(component.Env, component.None) (*exportercore.Source, error) {
			return &exportercore.Source{Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				calls.Add(1)
				<-release
			})}, nil
		}), ``)
		for range 10 {
			if w := e.get(""); w.Code != http.StatusServiceUnavailable {
				t.Errorf("status %d", w.Code)
			}
		}
		if calls.Load() != exportercore.MaxInFlightScrapes {
			t.Errorf("%d goroutines hang; want %d", calls.Load(), exportercore.MaxInFlightScrapes)
		}
		close(release)
	})
}

func TestStopAbandonsHungSource(t *testing.T) {
	f := func(name string, hangsInScrape, isReloaded bool) {
		synctest.Test(t, func(t *testing.T) {
			release := make(chan struct{})
			defer close(release)
			kind := exportercore.NewKind("test", func(component.Env, component.None) (*exportercore.Source, error) {
				s := &exportercore.Source{Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release })}
				if !hangsInScrape {
					s.Run = func(context.Context) { <-release }
				}
				return s, nil
			})
			running, err := kind.Build(newTestEnv(t), component.None{})
			if err != nil {
				t.Fatal(err)
			}

			e := &testExporter{Running: running, t: t, kind: kind}
			if hangsInScrape {
				go e.get("")
				synctest.Wait()
			}
			if isReloaded {
				e.update("")
			}

			const runTime = 5 * time.Second
			ctx, cancel := context.WithTimeout(t.Context(), runTime)
			defer cancel()
			start := time.Now()
			err = e.Run(ctx)
			if took := time.Since(start) - runTime; err != nil || took != exportercore.StopTimeout {
				t.Errorf("%s: the stop took %v, with error %v; want %v", name, took, err, exportercore.StopTimeout)
			}
		})
	}
	f("scrape", true, false)
	f("scrape of a replaced source", true, true)
	f("close", false, false)
}

func TestUnixServesTextFiles(t *testing.T) {
	testenv.RequireLinux(t, "the collectors of node_exporter")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.prom"), []byte("backup_done 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	e := startExporter(t, Unix(), fmt.Sprintf("set_collectors = [\"textfile\"]\ntextfile {\n directory = %q\n}", dir))
	if job := e.targets[0]["job"]; job != "integrations/unix" {
		t.Errorf("job %q", job)
	}
	e.scrape("", "backup_done 1", "node_exporter_build_info")
}

func TestUnixCountsProcessesByDefault(t *testing.T) {
	testenv.RequireLinux(t, "the collectors of node_exporter")
	startExporter(t, Unix(), "").scrape("", "node_processes_pids ", "node_processes_threads ", "node_processes_state{")
}

func TestReplacedSourcesAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sources []weak.Pointer[exportercore.Source]
		e := startExporter(t, exportercore.NewKind("test", func(component.Env, struct{}) (*exportercore.Source, error) {
			s := &exportercore.Source{}
			sources = append(sources, weak.Make(s))
			return s, nil
		}), "")
		e.update("")
		e.update("")
		synctest.Wait()
		runtime.GC()
		if sources[0].Value() != nil || sources[1].Value() != nil || sources[2].Value() == nil {
			t.Error("want only the latest source to survive garbage collection")
		}
	})
}
